/**
 * Selects blocks by time. Block timestamps never decrease, so a time range is a range of block
 * numbers, and its start can be found by searching. `since` is inclusive and `until` is exclusive.
 */
import type { HeaderJson } from '@cairn/ledger';
import type { ReadOptions, Time } from '../options.ts';
import { findLast } from '../search.ts';
import type { ChannelReader, StreamRange } from './reader.ts';

/**
 * Finds the first block with a timestamp at or after `since`. If there is none yet, `first` equals
 * `height`. The search starts at the newest block, so recent times do not depend on an archive.
 */
export async function findFirstSince(
  reader: Pick<ChannelReader, 'block' | 'knownBlock'>,
  since: Time,
  options: ReadOptions,
): Promise<{ readonly first: number; readonly height: number }> {
  const newest = await reader.block('newest', options);
  const height = newest.number + 1;
  const count = await findLast(height, async (back) => {
    const block = back === 1 ? newest : await reader.knownBlock(height - back, options);
    return block.timestampMs >= Number(since);
  });
  return { first: height - count, height };
}

export interface TimeRange extends StreamRange {
  readonly since: Time | undefined;
  readonly until: Time | undefined;
}

/** Yields the blocks that are in both the range of numbers and the range of times. */
export async function* streamTimeRange<T extends Pick<HeaderJson, 'kind' | 'timestampMs'>>(
  reader: ChannelReader,
  { since, until, kind, ...range }: TimeRange,
  open: (range: StreamRange) => AsyncIterable<T>,
): AsyncGenerator<T, void, undefined> {
  let from = range.from === 'oldest' ? 0 : range.from;
  if (since !== undefined && typeof from === 'number') {
    from = Math.max(from, (await findFirstSince(reader, since, { signal: range.signal })).first);
  }
  // Blocks are filtered by kind here, so that a block of either kind can end the range.
  for await (const block of open({ ...range, from })) {
    if (until !== undefined && block.timestampMs >= Number(until)) return;
    const isEarly = since !== undefined && block.timestampMs < Number(since);
    if (!isEarly && (kind === undefined || block.kind === kind)) yield block;
  }
}
