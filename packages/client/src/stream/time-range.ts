/**
 * Selects blocks by time. Block timestamps never decrease, so a time range is a range of block
 * numbers, and its start can be found by searching. `since` is inclusive and `until` is exclusive.
 *
 * A time range is complete only once a block at or after `until` is committed. No clock can tell,
 * because a block gets its timestamp before it is committed, and the next leader may be behind.
 */
import type { HeaderJson } from '@cairn/ledger';
import { isCount } from '@cairn/transport';
import type { Deadline } from '../call/deadline.ts';
import type { SearchOptions, Time } from '../options.ts';
import { findLast } from '../search.ts';
import { hasCode } from '../verify/fork-error.ts';
import type { ChannelStreams } from './channel-streams.ts';
import type { StreamRange } from './stream.ts';

interface SearchedChannel {
  extent(deadline: Deadline): Promise<{ kept: number; height: number; isConfirmed: boolean }>;
  knownBlock(number: number, deadline: Deadline): Promise<Pick<HeaderJson, 'timestampMs'>>;
}

/**
 * Finds the first block from `from` to `to` with a timestamp at or after `since`. If there is none,
 * `first` equals `end`, the number after the last block searched. `isComplete` is false if the
 * range may have later blocks, because no leader has confirmed the height.
 *
 * The search runs backward, and reads pruned blocks only if the range may start among them. An
 * unreadable block fails the search only if the result depends on its timestamp.
 */
export async function findFirstSince(
  reader: SearchedChannel,
  since: Time,
  { from = 0, to = Number.POSITIVE_INFINITY }: Pick<SearchOptions, 'from' | 'to'>,
  deadline: Deadline,
): Promise<{ readonly first: number; readonly end: number; readonly isComplete: boolean }> {
  const { kept, height, isConfirmed } = await reader.extent(deadline);
  const end = Math.max(from, Math.min(height, to + 1));
  const unreadable = new Map<number, unknown>();
  const isInRange = async (number: number): Promise<boolean> => {
    try {
      return (await reader.knownBlock(number, deadline)).timestampMs >= Number(since);
    } catch (error) {
      if (!hasCode(error, 'ARCHIVE_UNREACHABLE', 'ARCHIVE_DAMAGED')) throw error;
      unreadable.set(number, error);
      return false;
    }
  };
  const search = async (low: number, high: number) =>
    high - (await findLast(high - low, (back) => isInRange(high - back)));
  const firstOnDisk = Math.min(end, Math.max(from, kept));
  let first = await search(firstOnDisk, end);
  if (first === firstOnDisk) first = await search(from, firstOnDisk);
  while (unreadable.has(first - 1)) {
    const error = unreadable.get(first - 1);
    if (!hasCode(error, 'ARCHIVE_DAMAGED')) throw error;
    // An archive file is lost. The range may still lie entirely before that file, so search the
    // older blocks before failing.
    const isLost = (back: number) =>
      isInRange(first - back).then(() => unreadable.has(first - back));
    const older = first - 1 - (await findLast(first - from, isLost));
    if (older < from || !(await isInRange(older))) throw error;
    first = await search(from, older);
  }
  return { first, end, isComplete: isConfirmed || to < height };
}

export interface TimeRange extends StreamRange {
  readonly since: Time | undefined;
  readonly until: Time | undefined;
  /** Limits each read of the search. */
  readonly deadline: Deadline;
  /** Called if the range ends at `until` or at a numbered block, so that it cannot grow. */
  readonly onComplete?: (() => void) | undefined;
}

/** Yields the blocks that are in both the range of numbers and the range of times. */
export async function* streamTimeRange<T extends Pick<HeaderJson, 'kind' | 'timestampMs'>>(
  streams: ChannelStreams,
  { since, until, kind, deadline, onComplete, ...range }: TimeRange,
  open: (range: StreamRange) => AsyncIterable<T>,
): AsyncGenerator<T, void, undefined> {
  let from = range.from === 'oldest' ? 0 : range.from;
  // The stream rejects invalid block numbers.
  const to = isCount(range.to) ? range.to : undefined;
  if (since !== undefined && isCount(from)) {
    const bounds = { from, to };
    const search = () => findFirstSince(streams.reader, since, bounds, deadline);
    from = (await streams.readForStart(range, search)).first;
  }
  // Blocks are filtered by kind here, so that a block of either kind can end the range.
  for await (const block of open({ ...range, from })) {
    if (until !== undefined && block.timestampMs >= Number(until)) return onComplete?.();
    const isEarly = since !== undefined && block.timestampMs < Number(since);
    if (!isEarly && (kind === undefined || block.kind === kind)) yield block;
  }
  if (to !== undefined) onComplete?.();
}
