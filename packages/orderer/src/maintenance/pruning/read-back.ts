/**
 * Reads consecutive blocks from one archive file and verifies each of them.
 *
 * A file holds up to 160 MiB, so it is read in small pieces, one at a time. Pruning never ends and is
 * never urgent, so it stays far below the pacer's limit: each piece is followed by a pause twenty times as long as the piece took, up to 400 ms.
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
import { archivedFileOf, isFileFailure } from '../../blocks/archive/archives.ts';
import type { Archive, ArchiveRead, ArchiveResponse, Clock } from '../../ports.ts';
import { resultOf, sleep, type Task } from '../../resources/task.ts';

export interface ReadBackDependencies {
  readonly archive: Archive;
  readonly clock: Pick<Clock, 'after' | 'monotonicMs'>;
}

export interface BlocksToRead {
  readonly address: string;
  /** The channel id in hex. */
  readonly channelId: string;
  /** The range [from, to) must be non-empty and lie within one file. */
  readonly from: number;
  readonly to: number;
  /** The cache-busting token (see `ArchiveRead`). */
  readonly nonce: string | null;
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
 * Maximum size of a piece, unless a single block is larger. Larger buffers would live long enough to
 * need a full garbage collection, which costs more than all the other work.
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
const ATTEMPTS_MAX = 3;
const RETRY_DELAY_MS = 1_000;

export const readArchive = (archive: Archive, request: ArchiveRead): Task<ArchiveResponse> =>
  resultOf((done) => archive.read(request, done));

export function* readBack(
  { archive, clock }: ReadBackDependencies,
  { address, channelId, from, to, nonce, isBlock }: BlocksToRead,
): Task<ReadOutcome> {
  const path = archivedFileOf(channelId, from);
  const damagedAt = (lacks: number) => ({ lacks, failure: networkFailure('damaged') });
  /** Reads a range that starts with block `number`, or with the file's table of lengths. */
  function* read({ start, end }: ByteRange, number: number): Task<Uint8Array | ReadOutcome> {
    for (let tries = 1; ; tries += 1) {
      const response = yield* readArchive(archive, { address, path, from: start, to: end, nonce });
      if (!('cause' in response))
        return response.length >= end - start ? response : damagedAt(number);
      if (response.cause === 'missing') return { lacks: number, failure: response };
      if (isFileFailure(response) || tries === ATTEMPTS_MAX) return { failure: response };
      yield sleep(clock, RETRY_DELAY_MS);
    }
  }
  const lengths = yield* read({ start: 0, end: BLOCK_LENGTHS_BYTES }, from);
  if (!('length' in lengths)) return lengths;
  const ranges = blockRangesIn(lengths, TILE_WIDTH);
  if (ranges instanceof LedgerError) return damagedAt(from);
  const rangeOf = (number: number): ByteRange => ranges[number % TILE_WIDTH]!;
  for (let number = from; number < to;) {
    const { start } = rangeOf(number);
    const beganAtMs = clock.monotonicMs();
    let next = number + 1;
    while (next < to && rangeOf(next).end - start <= PIECE_BYTES_MAX) next += 1;
    const piece = yield* read({ start, end: rangeOf(next - 1).end }, number);
    if (!('length' in piece)) return piece;
    for (; number < next; number += 1) {
      const range = rangeOf(number);
      const bytes = piece.subarray(range.start - start, range.end - start);
      if (!isBlock(number, bytes)) return damagedAt(number);
      yield;
    }
    yield sleep(clock, Math.min(PAUSE_MS_MAX, PAUSE_FACTOR * (clock.monotonicMs() - beganAtMs)));
  }
  return { bytes: rangeOf(to - 1).end - rangeOf(from).start };
}
