/**
 * Reads neighbouring blocks of one file in an archive, and has each judged.
 *
 * A file has up to 160 MiB. It comes in small pieces, one at a time. Ordering comes first: other work goes on alone for
 * twenty times as long as a piece has taken, up to 400 ms. A piece takes longer on a busy machine, so that one reads 2.5 MB
 * a second, and an idle one several times as much.
 */
import {
  BLOCK_LENGTHS_BYTES,
  type ByteRange,
  blockRangesIn,
  LedgerError,
  TILE_WIDTH,
} from '@cairn/ledger';
import { type Trouble, trouble } from '@cairn/platform';
import type { Archive, Clock } from '../../ports.ts';
import { archivedFileOf, isOfFile } from '../reading/archives.ts';

export interface ReadBackNeeds {
  readonly archive: Archive;
  readonly clock: Pick<Clock, 'after' | 'monotonicMs'>;
}

export interface BlocksToRead {
  readonly address: string;
  /** Hex. */
  readonly channelId: string;
  /** Of one file, and not empty. */
  readonly from: number;
  readonly to: number;
  /** As in `ArchiveRead`. */
  readonly question: string | null;
  /** Whether these are the bytes of the block. */
  isBlock(number: number, bytes: Uint8Array): boolean;
}

/**
 * `lacks`: the first block that the file does not have, or has with other bytes. `bytes`: of all blocks, which are there.
 * Only `trouble`: nobody can say what the file has.
 */
export type ReadOutcome =
  | { readonly lacks: number; readonly trouble: Trouble; readonly bytes?: never }
  | { readonly trouble: Trouble; readonly lacks?: never; readonly bytes?: never }
  | { readonly bytes: number; readonly lacks?: never; readonly trouble?: never };

/**
 * Unless a single block is larger. It is judged in one turn of the event loop. Buffers that are larger live longer, and old
 * ones are only freed when the whole heap is searched: that takes more time than all the rest.
 */
const PIECE_BYTES_MAX = 1024 * 1024;
/** After each piece, so many times as long as reading and judging it has taken. */
const PAUSE_FACTOR = 20;
/** A slow archive, or a process that stood still, does not keep old blocks here. */
const PAUSE_MS_MAX = 400;
/** One slow answer among hundreds does not make an archive count as away. */
const TRIES = 3;
const TRY_AGAIN_MS = 1_000;

/** Each part of the work runs on its own, so errors are for the caller's `isBlock` and `done` to catch. */
export function readBack(
  { archive, clock }: ReadBackNeeds,
  { address, channelId, from, to, question, isBlock }: BlocksToRead,
  done: (outcome: ReadOutcome) => void,
): void {
  const path = archivedFileOf(channelId, from);
  const first = from - (from % TILE_WIDTH);
  const read = (
    range: ByteRange,
    number: number,
    then: (bytes: Uint8Array) => void,
    tries = TRIES,
  ): void => {
    const { start, end } = range;
    archive.read({ address, path, from: start, to: end, question }, (answer) => {
      if (!('cause' in answer)) {
        if (answer.length >= end - start) then(answer);
        else done({ lacks: number, trouble: trouble('damaged') });
      } else if (answer.cause === 'missing') done({ lacks: number, trouble: answer });
      else if (isOfFile(answer) || tries === 1) done({ trouble: answer });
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
        if (!isThere) return done({ lacks: at, trouble: trouble('damaged') });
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
    if (ranges instanceof LedgerError) done({ lacks: from, trouble: trouble('damaged') });
    else readPiece(ranges, from);
  });
}
