/**
 * Reads consecutive blocks from one archive file and verifies each of them.
 *
 * A file holds up to 160 MiB, so it is read in small pieces, one at a time. To give ordering
 * priority, each piece is followed by a pause twenty times as long as the piece took, up to 400 ms.
 * On a busy machine, pieces take longer and the rate drops to 2.5 MB/s. An idle machine reads
 * several times as much.
 */
import {
  BLOCK_LENGTHS_BYTES,
  type ByteRange,
  blockRangesIn,
  LedgerError,
  TILE_WIDTH,
} from '@cairn/ledger';
import { type NetworkFailure, networkFailure } from '@cairn/platform';
import { archivedFileOf, isOfFile } from '../archive/archives.ts';
import type { Archive, Clock } from '../ports.ts';

export interface ReadBackNeeds {
  readonly archive: Archive;
  readonly clock: Pick<Clock, 'after' | 'monotonicMs'>;
}

type OnBytes = (bytes: Uint8Array) => void;

export interface BlocksToRead {
  readonly address: string;
  /** The channel id in hex. */
  readonly channelId: string;
  /** The range [from, to) must be non-empty and lie within one file. */
  readonly from: number;
  readonly to: number;
  /** The cache-busting token (see `ArchiveRead`). */
  readonly question: string | null;
  /** Returns whether the bytes are the block with this number. */
  isBlock(number: number, bytes: Uint8Array): boolean;
}

/**
 * The result of reading blocks back from an archive. There are three cases:
 * - `lacks` and `failure`: block number `lacks` is the first that is missing or differs.
 * - Only `failure`: the read failed, so it is unknown whether the archive has the blocks.
 * - `bytes`: all blocks are intact, and this is their total size.
 */
export type ReadOutcome =
  | { readonly lacks: number; readonly failure: NetworkFailure; readonly bytes?: never }
  | { readonly failure: NetworkFailure; readonly lacks?: never; readonly bytes?: never }
  | { readonly bytes: number; readonly lacks?: never; readonly failure?: never };

/**
 * Maximum size of a piece, unless a single block is larger. A piece is verified in one event loop
 * iteration. Larger buffers would live long enough to need a full garbage collection, which costs
 * more than all the other work.
 */
const PIECE_BYTES_MAX = 1024 * 1024;
/**
 * After each piece, the reader pauses for this factor times the time that it spent reading and
 * verifying the piece.
 */
const PAUSE_FACTOR = 20;
/** Caps the pause, so that a slow archive or a paused process does not stall pruning. */
const PAUSE_MS_MAX = 400;
/**
 * Reads are retried so that one slow response among hundreds does not mark an archive as
 * unreachable.
 */
const TRIES = 3;
const TRY_AGAIN_MS = 1_000;

/**
 * Each step runs in its own callback, so the caller's `isBlock` and `done` must catch their own
 * errors.
 */
export function readBack(
  { archive, clock }: ReadBackNeeds,
  { address, channelId, from, to, question, isBlock }: BlocksToRead,
  done: (outcome: ReadOutcome) => void,
): void {
  const path = archivedFileOf(channelId, from);
  const first = from - (from % TILE_WIDTH);
  const read = (range: ByteRange, number: number, then: OnBytes, tries = TRIES): void => {
    const { start, end } = range;
    archive.read({ address, path, from: start, to: end, question }, (answer) => {
      if (!('cause' in answer)) {
        if (answer.length >= end - start) then(answer);
        else done({ lacks: number, failure: networkFailure('damaged') });
      } else if (answer.cause === 'missing') done({ lacks: number, failure: answer });
      else if (isOfFile(answer) || tries === 1) done({ failure: answer });
      else clock.after(TRY_AGAIN_MS, () => read(range, number, then, tries - 1));
    });
  };
  const readPiece = (ranges: readonly ByteRange[], number: number): void => {
    const { start } = ranges[number - first]!;
    const beganAtMs = clock.monotonicMs();
    let next = number + 1;
    while (next < to && ranges[next - first]!.end - start <= PIECE_BYTES_MAX) next += 1;
    read({ start, end: ranges[next - 1 - first]!.end }, number, (bytes) => {
      for (let at = number; at < next; at += 1) {
        const range = ranges[at - first]!;
        const isThere = isBlock(at, bytes.subarray(range.start - start, range.end - start));
        if (!isThere) return done({ lacks: at, failure: networkFailure('damaged') });
      }
      const pauseMs = PAUSE_FACTOR * (clock.monotonicMs() - beganAtMs);
      clock.after(Math.min(PAUSE_MS_MAX, pauseMs), () => {
        if (next < to) readPiece(ranges, next);
        else done({ bytes: ranges[to - 1 - first]!.end - ranges[from - first]!.start });
      });
    });
  };
  read({ start: 0, end: BLOCK_LENGTHS_BYTES }, from, (beginning) => {
    const ranges = blockRangesIn(beginning, TILE_WIDTH);
    if (ranges instanceof LedgerError) done({ lacks: from, failure: networkFailure('damaged') });
    else readPiece(ranges, from);
  });
}
