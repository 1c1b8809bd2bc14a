/** Turns the options of `blocks`, `follow` and `firstBlockSince` into streams and searches. */
import type { HeaderJson } from '@cairn/ledger';
import {
  blocksChecks,
  checkOptions,
  checkRange,
  followChecks,
  isSignal,
  malformed,
  searchChecks,
  time,
} from '../checks.ts';
import type { BlocksOptions, FollowOptions, SearchOptions, Time } from '../options.ts';
import type { ChannelReader } from '../read/reader.ts';
import type { VerifiedBlock } from '../read/verified-block.ts';
import { endingOnReturn, endingWith } from '../request/signals.ts';
import type { StreamRange } from './stream.ts';
import { findFirstSince, streamTimeRange, type TimeRange } from './time-range.ts';

/** Reading a range of blocks fails if no block arrives for this long. */
const STALL_TIMEOUT_MS_DEFAULT = 30_000;

export interface BlockRange extends AsyncIterableIterator<VerifiedBlock> {
  /**
   * True once the iteration has reached block `to`, or a block at or after `until`. If it is false
   * after the iteration, blocks can still be added to the range, even if `until` is in the past.
   */
  readonly complete: boolean;
}

export function readBlocks(reader: ChannelReader, options: BlocksOptions): BlockRange {
  checkOptions('blocks', options, blocksChecks);
  checkRange(options);
  const { from = 'oldest', to = 'newest', stallTimeoutMs = STALL_TIMEOUT_MS_DEFAULT } = options;
  const onComplete = () => void Object.assign(blocks, { complete: true });
  const range = { from, to, stallTimeoutMs, kind: options.kind, onComplete };
  const blocks = openStream(reader, range, options, (each) => reader.stream(each));
  return Object.assign(blocks, { complete: false });
}

export async function firstBlockSince(reader: ChannelReader, since: Time, options: SearchOptions) {
  checkOptions('firstBlockSince', options, searchChecks);
  checkRange({ from: options.from, to: options.to });
  const expected = time(since);
  if (expected !== null) throw malformed(`The argument of firstBlockSince must be ${expected}.`);
  let found = await findFirstSince(reader, since, options);
  if (found.first === found.end && !found.isComplete) {
    // Once the leader has reported its height, every search covers at least that many blocks.
    await reader.height({ timeoutMs: options.timeoutMs, signal: options.signal });
    found = await findFirstSince(reader, since, { ...options, from: found.end });
  }
  const { first, end } = found;
  return first < end ? first : null;
}

export function followBlocks(
  reader: ChannelReader,
  options: FollowOptions,
  onStart?: StreamRange['onStart'],
) {
  checkOptions('follow', options, followChecks);
  return openStream(reader, followRange(options), options, (range) =>
    reader.stream({ ...range, onStart }),
  );
}

export function followHeaders(reader: ChannelReader, options: FollowOptions) {
  checkOptions('followHeaders', options, followChecks);
  return openStream(reader, followRange(options), options, (range) => reader.headers(range));
}

function followRange({ from, since, kind, onConnectionChange }: FollowOptions): StreamRange {
  const start = from ?? (since === undefined ? 'next' : 'oldest');
  return { from: start, to: null, stallTimeoutMs: null, kind, onConnectionChange };
}

/** Opens a range of blocks, narrowed by the application's times and ended by its signals. */
function openStream<T extends HeaderJson>(
  reader: ChannelReader,
  range: StreamRange & Pick<TimeRange, 'onComplete'>,
  { since, until, signal, stallTimeoutMs: timeoutMs }: Omit<BlocksOptions, 'from'>,
  open: (range: StreamRange) => AsyncGenerator<T, void, undefined>,
): AsyncGenerator<T, void, undefined> {
  const start = (end: Time | undefined, signal: AbortSignal | undefined) =>
    since === undefined && end === undefined && typeof range.to !== 'number'
      ? open({ ...range, signal })
      : streamTimeRange(reader, { ...range, since, until: end, timeoutMs, signal }, open);
  return endingOnReturn(signal, (ended) =>
    isSignal(until)
      ? endingWith(until, ended, (either) => start(undefined, either))
      : start(until, ended),
  );
}
