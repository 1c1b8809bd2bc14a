/** Turns the options of `blocks`, `follow` and `firstBlockSince` into streams and searches. */
import type { HeaderJson } from '@cairn/ledger';
import { Deadline } from '../call/deadline.ts';
import { catchRejections } from '../call/listeners.ts';
import type { OpenCalls } from '../call/open-calls.ts';
import { abortOnReturn } from '../call/signals.ts';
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
import type { VerifiedBlock } from '../read/verified-block.ts';
import type { ChannelStreams } from './channel-streams.ts';
import type { StreamRange } from './stream.ts';
import { findFirstSince, streamTimeRange, type TimeRange } from './time-range.ts';

/** Reading a range of blocks fails if no block arrives for this long. */
const STALL_TIMEOUT_MS_DEFAULT = 30_000;

/**
 * The result of `ChannelClient.blocks`: an iterator over verified blocks, which also reports
 * whether the range is complete.
 *
 * A time range can receive blocks after `until` has passed, because clocks differ and a block gets
 * its timestamp before it is committed. Such a range stays incomplete while the channel is idle.
 */
export interface BlockRange extends AsyncIterableIterator<VerifiedBlock> {
  /**
   * True once the iteration has reached block `to`, or a block at or after `until`. If it is false
   * after the iteration, blocks can still be added to the range, even if `until` is in the past.
   */
  readonly complete: boolean;
}

export function readBlocks(streams: ChannelStreams, options: BlocksOptions): BlockRange {
  checkOptions('blocks', options, blocksChecks);
  checkRange(options);
  const { from = 'oldest', to = 'newest', stallTimeoutMs = STALL_TIMEOUT_MS_DEFAULT } = options;
  const onComplete = () => void Object.assign(blocks, { complete: true });
  const { since, until, kind, stallTimeoutMs: timeoutMs } = options;
  const times = { since, until: isSignal(until) ? undefined : until, timeoutMs };
  const range = { from, to, ...times, stallTimeoutMs, kind, onComplete };
  const open = (signal: AbortSignal) => openBlocks(streams, range, signal);
  const blocks = withSignals(streams, options, open, streams.ports.calls);
  return Object.assign(blocks, { complete: false });
}

export async function firstBlockSince(
  { reader, ports }: ChannelStreams,
  since: Time,
  options: SearchOptions,
) {
  checkOptions('firstBlockSince', options, searchChecks);
  checkRange({ from: options.from, to: options.to });
  const expected = time(since);
  if (expected !== null) throw malformed(`The argument of firstBlockSince must be ${expected}.`);
  const deadline = Deadline.perStep(ports, options);
  let found = await findFirstSince(reader, since, options, deadline);
  if (found.first === found.end && !found.isComplete) {
    // Once the leader has reported its height, every search covers at least that many blocks.
    await reader.height(deadline);
    found = await findFirstSince(reader, since, { from: found.end, to: options.to }, deadline);
  }
  const { first, end } = found;
  return first < end ? first : null;
}

export function followBlocks(streams: ChannelStreams, options: FollowOptions) {
  checkOptions('follow', options, followChecks);
  const range = followRange(options);
  return withSignals(streams, options, (signal) => openBlocks(streams, range, signal));
}

export function followHeaders(streams: ChannelStreams, options: FollowOptions) {
  checkOptions('followHeaders', options, followChecks);
  const range = followRange(options);
  const open = (each: StreamRange) => streams.headers(each);
  return withSignals(streams, options, (signal) => narrowByTime(streams, range, signal, open));
}

/** `timeoutMs` applies to each read of a search by time. */
export type Selection = Omit<TimeRange, 'signal' | 'deadline'> & Pick<SearchOptions, 'timeoutMs'>;

export function followRange(options: FollowOptions): Selection {
  const { from, since, kind, waitForOrderers } = options;
  const onConnectionChange =
    options.onConnectionChange && catchRejections(options.onConnectionChange);
  const start = from ?? (since === undefined ? 'next' : 'oldest');
  const bounds = { from: start, to: null, since, until: undefined };
  return { ...bounds, stallTimeoutMs: null, kind, onConnectionChange, waitForOrderers };
}

/** Combines everything that can end a stream into the one signal that `open` receives. */
export function withSignals<T>(
  { ports: { closed } }: ChannelStreams,
  { signal, until }: Pick<BlocksOptions, 'signal' | 'until'>,
  open: (signal: AbortSignal) => AsyncIterable<T>,
  calls?: OpenCalls,
): AsyncGenerator<T, void, undefined> {
  return abortOnReturn(signal, open, { closed, calls, until: isSignal(until) ? until : undefined });
}

export const openBlocks = (streams: ChannelStreams, range: Selection, signal: AbortSignal) =>
  narrowByTime(streams, range, signal, (each) => streams.blocks(each));

function narrowByTime<T extends HeaderJson>(
  streams: ChannelStreams,
  range: Selection,
  signal: AbortSignal,
  open: (range: StreamRange) => AsyncGenerator<T, void, undefined>,
): AsyncGenerator<T, void, undefined> {
  const { since, until, to, timeoutMs } = range;
  const isUnbounded = since === undefined && until === undefined && typeof to !== 'number';
  if (isUnbounded) return open({ ...range, signal });
  const deadline = Deadline.perStep(streams.ports, { timeoutMs, signal }, 'stream');
  return streamTimeRange(streams, { ...range, signal, deadline }, open);
}
