/**
 * Streams blocks in order, exactly once, across interruptions. Implements `blocks` and `follow`.
 *
 * If a stream ends early, fails, skips a block or goes silent, a new stream starts at the next
 * block number on any orderer. Invariant: yields from, from + 1, from + 2, ... without gaps or
 * duplicates.
 */
import type { HeaderJson } from '@cairn/ledger';
import type { Cancellable } from '@cairn/platform/clock';
import { CairnError, type Rejection } from '@cairn/transport';
import { Deadline } from '../call/deadline.ts';
import { onAbort, untilDoneOrAborted } from '../call/signals.ts';
import { MISMATCHED_REPLIES_MAX } from '../limits.ts';
import type { FollowOptions, Place } from '../options.ts';
import { isMismatch } from '../pin.ts';
import { backoffMs } from '../retry/backoff.ts';
import { HeightCheck } from '../retry/height-check.ts';
import type { RequestPorts } from '../retry/retry.ts';
import { interrupted, noReply } from './delivery.ts';
import { Cursor, type LiveStream } from './live-stream.ts';
import { OutageReporter } from './outage-reporter.ts';

export interface StreamRange
  extends Pick<FollowOptions, 'kind' | 'onConnectionChange' | 'waitForOrderers'> {
  /** Also aborted when the client is closed. */
  readonly signal: AbortSignal;
  readonly from: NonNullable<FollowOptions['from']>;
  /** The last block, or null to follow the channel indefinitely. */
  readonly to: number | 'newest' | null;
  /** The last error is thrown if no block arrives for this long. Null disables the timeout. */
  readonly stallTimeoutMs: number | null;
  /** Receives the position before the first block. */
  readonly onStart?: ((position: Place) => void) | undefined;
}

interface StreamOptions extends StreamRange {
  readonly from: number;
  readonly to: number | null;
}

/**
 * Verifies a block. Returns null if it is not the expected block, which restarts the stream. After
 * a retryable error, it is called again for the same block. If `isShared`, other consumers read the
 * same bytes, so the result must not expose them. Returns a promise only if it needs a request.
 */
export type Check<T> = (
  bytes: Uint8Array,
  number: number,
  isShared: boolean,
) => T | null | Promise<T | null>;

/** The bus has no event for a failed reconnection, so a waiting stream polls for the reason. */
const LOGIN_CHECK_INTERVAL_MS = 1_000;
/** For a stream that waits for new blocks, NATS may pick a cut-off member several times in a row. */
const PROMPT_RETRIES_MAX = 8;

interface Progress {
  next: number;
  atMs: number;
  /** The number of streams that have failed since the last block. */
  failures: number;
  /** The orderer that was addressed by name for the previous stream. */
  previousTarget: string | null;
  /** Whether the previous stream ended because its orderer had no leader. */
  wasLeaderless: boolean;
  readonly outage: OutageReporter;
}

export async function* streamBlocks<T extends Pick<HeaderJson, 'kind'>>(
  shared: LiveStream,
  options: StreamOptions,
  check: Check<T>,
): AsyncGenerator<T, void, undefined> {
  const { ports, pin } = shared;
  const { budget, clock, connection, random } = ports;
  const { from, to, stallTimeoutMs, signal, onConnectionChange } = options;
  const outage = new OutageReporter(onConnectionChange);
  const atMs = clock.monotonicMs();
  const progress: Progress = {
    next: from,
    atMs,
    failures: 0,
    previousTarget: null,
    wasLeaderless: false,
    outage,
  };
  let mismatches = 0;
  while (to === null || progress.next <= to) {
    await waitForConnection(ports, options, progress);
    signal.throwIfAborted();
    const why = yield* readStream(shared, options, progress, check);
    progress.wasLeaderless = why?.error.code === 'NO_LEADER';
    if (why === null) continue;
    const { code, retryable, retryAfterMs = null } = why.error;
    connection.noteFailure(pin, code);
    // A single orderer with a different ledger may just have old data, so others are tried first.
    mismatches = code === 'CHANNEL_MISMATCH' ? mismatches + 1 : 0;
    // An orderer that does not have the block may lag behind the one that served the last block.
    const isTransient = retryable || code === 'BLOCK_NOT_FOUND' || mismatches > 0;
    const hasStalled = clock.monotonicMs() - progress.atMs >= (stallTimeoutMs ?? Infinity);
    if (!isTransient || mismatches >= MISMATCHED_REPLIES_MAX || hasStalled)
      throw new CairnError(why);
    outage.report(why);
    ports.calls.retries++;
    // Retry the first interruption immediately, because another orderer can take over.
    if (++progress.failures === 1) continue;
    const mayBeOneMember = code === 'NO_LEADER' && progress.failures <= PROMPT_RETRIES_MAX;
    const delayMs = mayBeOneMember ? 0 : backoffMs(random, progress.failures, retryAfterMs);
    await untilDoneOrAborted([signal], (done) => budget.after(pin.channel, delayMs, done));
  }
}

/**
 * A rejected login is reported, but does not end the stream, because an operator may restore the
 * login, and another server may accept it.
 */
async function waitForConnection(
  ports: RequestPorts,
  { stallTimeoutMs, signal }: StreamOptions,
  progress: Progress,
): Promise<void> {
  const { clock, connection } = ports;
  const stall = Deadline.perCall(ports, { timeoutMs: stallTimeoutMs ?? Number.POSITIVE_INFINITY });
  while (!connection.connected && !signal.aborted) {
    if (stall.hasExpired()) throw new CairnError(connection.disconnection);
    progress.outage.report(connection.disconnection);
    let timer: Cancellable | undefined;
    let waiting: Cancellable | undefined;
    await untilDoneOrAborted([signal], (done) => {
      timer = clock.after(Math.min(LOGIN_CHECK_INTERVAL_MS, stall.remainingMs()), done);
      waiting = connection.whenConnected(done);
      return waiting;
    });
    timer?.cancel();
    waiting?.cancel();
  }
}

/** Returns the reason for an interruption, or null if the range is complete or nothing has failed. */
async function* readStream<T extends Pick<HeaderJson, 'kind'>>(
  shared: LiveStream,
  { to, kind, stallTimeoutMs, signal }: StreamOptions,
  progress: Progress,
  check: Check<T>,
): AsyncGenerator<T, Rejection | null, undefined> {
  const { budget, clock } = shared.ports;
  const isRetry = progress.failures > 0;
  const target = chooseTarget(shared, progress);
  const { next: start, previousTarget } = progress;
  const cursor = new Cursor(shared, { start, stop: to, isRetry, target, previousTarget });
  const listener = onAbort(signal, () => cursor.close());
  try {
    while (to === null || progress.next <= to) {
      const arrival = await (stallTimeoutMs === null
        ? cursor.next(progress.next)
        : nextInTime(shared, cursor, progress.next, stallTimeoutMs));
      signal.throwIfAborted();
      if (arrival.kind === 'end') return arrival.why;
      if (progress.outage.isWaiting) budget.reward();
      progress.outage.end();
      if (arrival.kind === 'served') continue;
      for (const bytes of arrival.blocks.slice(progress.next - arrival.number)) {
        if (to !== null && progress.next > to) break;
        signal.throwIfAborted();
        let checked: T | null;
        try {
          checked = await check(bytes, progress.next, arrival.isShared);
          if (checked === null) {
            throw new CairnError(interrupted(`sent something other than block ${progress.next}`));
          }
        } catch (error) {
          signal.throwIfAborted();
          cursor.distrust();
          // Verification may need a tile or a config block, and that request can fail in an outage.
          if (isMismatch(error) || (error instanceof CairnError && error.retryable))
            return error.refusal;
          throw error;
        }
        if (kind === undefined || checked.kind === kind) yield checked;
        progress.next++;
        progress.failures = 0;
        progress.atMs = clock.monotonicMs();
      }
    }
    return null;
  } finally {
    progress.previousTarget = cursor.target;
    listener.cancel();
    cursor.close();
  }
}

/**
 * NATS chooses after every stream that had a target, so that any member can take over. It also
 * chooses for a stream that waits for new blocks, which would not notice soon that its target hangs.
 */
function chooseTarget({ route, pin }: LiveStream, progress: Progress): string | null {
  if (progress.previousTarget !== null) return null;
  const isStored = progress.next < pin.height;
  if (progress.failures === 0)
    return (isStored ? route.targetOf('block') : route.local)?.name ?? null;
  if (!isStored) return null;
  return route.rollCall.use() ?? (progress.wasLeaderless ? route.leader : null);
}

/** A stream on an idle channel never fails by itself, so a timeout ends the wait. */
async function nextInTime(shared: LiveStream, cursor: Cursor, number: number, timeoutMs: number) {
  const heightCheck = new HeightCheck(shared, number, timeoutMs);
  let pastEnd: Rejection | null = null;
  const timer = shared.ports.clock.after(timeoutMs, () => {
    pastEnd = heightCheck.explain();
    if (pastEnd === null) cursor.distrust();
    cursor.close(pastEnd ?? noReply(`No block arrived within ${timeoutMs} ms.`));
  });
  const arrival = await cursor.next(number);
  timer.cancel();
  heightCheck.cancel();
  // Nothing has failed, so there is no reason to try another orderer or NATS server.
  if (pastEnd !== null) throw new CairnError(pastEnd);
  return arrival;
}
