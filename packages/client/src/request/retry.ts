/**
 * The retry loop for all requests to a channel, other than submissions and streams.
 *
 *   event                                 | reaction
 *   ------------------------------------- | ----------------------------------------------------
 *   a valid reply to any attempt          | resolve
 *   silence                               | send another attempt, and keep the earlier ones open
 *   a retryable error, or an outage       | back off, and send another attempt
 *   a reply that does not match           | retry immediately, a limited number of times
 *   any failure of an attempt on a detour | retry immediately on any orderer
 *   any other error, or the deadline      | reject with the latest failure
 *
 * NATS could pick the same faulty member for every attempt, so the retry after silence or a sign of
 * lag is addressed to the leader.
 *
 * Retries after silence or a backoff wait for the connection's budget. Attempts are never shared
 * between calls, so a reply about the latest state is always newer than the call that receives it.
 */
import { concatBytes } from '@cairn/ledger';
import type { Cancellable, Clock, Random } from '@cairn/platform/clock';
import {
  type Bus,
  type BusMessage,
  CairnError,
  type ErrorCode,
  type HeaderRecord,
  matchesRequest,
  type Rejection,
  type RequestOutcome,
  rejection,
  rejectionIn,
} from '@cairn/transport';
import type { Connection } from '../connect/connection.ts';
import { MISMATCHED_REPLIES_MAX } from '../limits.ts';
import type { ChannelPin } from '../pin.ts';
import { backoffMs } from './backoff.ts';
import type { RetryBudget } from './budget.ts';
import type { Deadline } from './deadline.ts';
import { explainAbsence, noReply } from './presence.ts';
import type { ReadKind, ReadRoute } from './read-route.ts';
import type { ReadWindow, WindowSlot } from './read-window.ts';
import { reasonOf, whenClosed, withManyListeners } from './signals.ts';

/** The bounds of the silence after which a prompt request is sent again. */
const HEDGE_MS_MIN = 500;
const HEDGE_MS_MAX = 2_000;
/** Bounds the open attempts of a call that has no deadline. */
const ATTEMPT_LIFETIME_MS = 120_000;
/** If two ledgers share a name, NATS picks one at random for each attempt. */
const OTHER_LEDGER_REPLIES_MAX = 20;

const OUTDATED_CODES: readonly (ErrorCode | undefined)[] = ['DISCONNECTED', 'BLOCK_NOT_FOUND'];
/** Errors that may describe only the member that replied. */
const LAG_CODES: readonly ErrorCode[] = [
  'NO_LEADER',
  'NO_ANSWER',
  'NOT_CERTIFIED',
  'BLOCK_NOT_FOUND',
];

export interface ChannelRequest<T> {
  readonly pin: ChannelPin;
  readonly id?: string;
  readonly subject: string;
  readonly payload: Uint8Array;
  readonly headers?: HeaderRecord;
  /** The silence after which to resend. Omit it if any orderer can reply immediately. */
  readonly resendMs?: number | undefined;
  /** No attempt starts after this time, but a reply that is in transit still counts. */
  readonly retryForMs?: number | undefined;
  readonly window?: ReadWindow | undefined;
  /** Set if the leader can serve the request by name, to avoid a slow member. */
  readonly detour?: DetourOption | undefined;
  /** Parses the reply. Throws a `CairnError` if it does not match the request. */
  readonly read: (message: BusMessage, isDetour: boolean) => T;
  readonly unserved: () => Rejection;
  readonly onRetry?: (() => void) | undefined;
  /** Set if the request is for one specific orderer's copy, so `DATA_DAMAGED` is not retried. */
  readonly isNamed?: boolean;
  /** An error code that is not retried, even if it is normally retryable. */
  readonly finalCode?: ErrorCode | undefined;
  /**
   * Set if the block is known to exist. An orderer that does not have the block is then lagging, so
   * the request is retried.
   */
  readonly isKnown?: boolean | undefined;
}

export interface DetourOption {
  readonly route: ReadRoute;
  /** Null if only retries may go to the leader. */
  readonly kind: ReadKind | null;
  readonly subjectOf: (orderer: string) => string;
  /** Precedes the payload of a request by name. */
  readonly prefix: Uint8Array | undefined;
}

export interface RequestPorts {
  readonly bus: Bus;
  readonly connection: Connection;
  readonly budget: RetryBudget;
  readonly clock: Clock;
  readonly random: Random;
  /** Aborted when the client is closed, which cancels all requests. */
  readonly closed: AbortSignal;
  /** The default timeout for requests. */
  readonly timeoutMs?: number | undefined;
}

/** `isUnexpected` is set if the reply did not match the request. */
type Result<T> = { readonly value: T } | { readonly why: Rejection; readonly isUnexpected?: true };

/** Rejects with the signal's reason or a `CairnError`. The request is one step of the deadline. */
export function requestWithRetries<T>(
  ports: RequestPorts,
  request: ChannelRequest<T>,
  deadline: Deadline,
): Promise<T> {
  return new Promise((resolve, reject) => {
    new PendingRequest(ports, request, deadline.step(), { resolve, reject }).start();
  });
}

interface Attempt {
  readonly atMs: number;
  /** The orderer that was addressed by name on a detour. */
  readonly target: string | null;
}

interface Caller<T> {
  resolve(value: T): void;
  reject(error: unknown): void;
}

class PendingRequest<T> {
  readonly #ports: RequestPorts;
  readonly #request: ChannelRequest<T>;
  readonly #deadline: Deadline;
  readonly #caller: Caller<T>;
  readonly #open = new Set<Cancellable>();
  readonly #slot: WindowSlot = { send: null, isInFlight: false };
  #closing: Cancellable | null = null;
  #expiry: Cancellable | null = null;
  /** The wait that leads to the next attempt. */
  #next: Cancellable | null = null;
  #first: Attempt | null = null;
  #latest: Attempt | null = null;
  #isLeaderNext = false;
  #attempts = 0;
  #unexpectedReplies = 0;
  /** The latest error, or null if there has been only silence. */
  #failure: Rejection | null = null;

  constructor(
    ports: RequestPorts,
    request: ChannelRequest<T>,
    deadline: Deadline,
    caller: Caller<T>,
  ) {
    this.#ports = ports;
    this.#request = request;
    this.#deadline = deadline;
    this.#caller = caller;
  }

  start(): void {
    if (this.#rejectIfAborted()) return;
    const { signal } = this.#deadline;
    this.#closing = whenClosed(this.#ports.closed, this.#rejectIfAborted);
    if (signal) withManyListeners(signal).addEventListener('abort', this.#rejectIfAborted);
    // Node.js keeps one list of timers per duration, so whole milliseconds are cheaper.
    const timeoutMs = Math.ceil(this.#deadline.remainingMs());
    if (Number.isFinite(timeoutMs))
      this.#expiry = this.#ports.clock.after(timeoutMs, () => this.#fail());
    this.#enqueue();
  }

  #enqueue(): void {
    const { window } = this.#request;
    if (window === undefined) this.#send();
    else window.enter(this.#slot, this.#send);
  }

  readonly #send = (): void => {
    const { connection } = this.#ports;
    // When a burst is aborted or expires, each read that leaves the window admits the next.
    if (this.#rejectIfAborted()) return;
    if (this.#deadline.hasExpired()) return this.#fail();
    if (connection.connected) return this.#guard(() => this.#transmit());
    this.#stopWaiting();
    this.#request.onRetry?.();
    this.#next = connection.whenConnected(() => this.#enqueue());
  };

  #transmit(): void {
    const { bus, clock, connection } = this.#ports;
    const { subject, payload, headers = {}, detour, resendMs, onRetry } = this.#request;
    if (++this.#attempts > 1) onRetry?.();
    const target = this.#chooseTarget();
    const attempt = { atMs: clock.monotonicMs(), target };
    this.#first ??= attempt;
    this.#latest = attempt;
    this.#isLeaderNext = false;
    // These errors describe the last attempt, and would mislead if this one gets no reply.
    if (OUTDATED_CODES.includes(this.#failure?.error.code)) this.#failure = null;
    flushSoon(bus);
    const open = bus.request(
      target === null ? subject : detour!.subjectOf(target),
      target !== null && detour?.prefix ? concatBytes(detour.prefix, payload) : payload,
      { timeoutMs: ATTEMPT_LIFETIME_MS, headers },
      (outcome) => {
        this.#open.delete(open);
        this.#guard(() => this.#received(outcome, attempt));
      },
    );
    this.#open.add(open);
    const usualMs = Math.max(
      HEDGE_MS_MIN,
      detour?.kind ? 3 * detour.route.usualMs(detour.kind) : 0,
    );
    const hedgeMs = Math.min(HEDGE_MS_MAX, usualMs * 2 ** (this.#open.size - 1));
    this.#next = connection.afterSilence(resendMs ?? hedgeMs, () => this.#hedge());
  }

  #chooseTarget(): string | null {
    const { detour } = this.#request;
    if (detour === undefined) return null;
    if (this.#isLeaderNext) return detour.route.leader;
    return this.#first === null && detour.kind !== null ? detour.route.targetOf(detour.kind) : null;
  }

  #suspectMember(): void {
    this.#isLeaderNext = this.#latest?.target === null;
    this.#request.detour?.route.refreshLeader();
  }

  #hedge(): void {
    const { pin } = this.#request;
    this.#suspectMember();
    this.#ports.connection.noteFailure(pin, 'NO_ANSWER');
    if (this.#mayRetryIn(0)) this.#retryIn(0);
    else this.#fail();
  }

  #received(outcome: RequestOutcome, attempt: Attempt): void {
    const isDetour = attempt.target !== null;
    switch (outcome.kind) {
      case 'reply': {
        const result = classifyReply(this.#request, outcome.message, isDetour);
        if ('value' in result) return this.#succeed(result.value, attempt);
        if (isDetour) return this.#leaveDetour(attempt);
        return this.#rejected(attempt, result.why, result.isUnexpected);
      }
      case 'noResponders':
        return isDetour ? this.#leaveDetour(attempt) : this.#explainNoResponders();
      case 'disconnected':
        return this.#failed(notConnected(this.#ports.connection));
      case 'timeout':
        return this.#open.size === 0 ? this.#hedge() : undefined;
      default:
        return outcome satisfies never;
    }
  }

  #succeed(value: T, attempt: Attempt): void {
    const { window, detour } = this.#request;
    const first = this.#first!;
    const nowMs = this.#ports.clock.monotonicMs();
    window?.noteReply(nowMs - attempt.atMs);
    if (detour?.kind) detour.route.noteReply(detour.kind, first.target, nowMs - first.atMs);
    if (attempt !== first) {
      this.#ports.budget.reward();
      const hasOvertaken = this.#open.size > 0;
      if (first.target !== null && detour?.kind) detour.route.leaveDetour(detour.kind);
      else if (hasOvertaken) detour?.route.startDetour(nowMs - first.atMs);
    }
    this.#release();
    this.#caller.resolve(value);
  }

  /** An orderer that is addressed by name speaks only for itself, so its errors decide nothing. */
  #leaveDetour(attempt: Attempt): void {
    const { route, kind } = this.#request.detour!;
    if (kind !== null) route.leaveDetour(kind);
    if (attempt === this.#latest) this.#retryNow();
  }

  #rejected(attempt: Attempt, why: Rejection, isUnexpected = false): void {
    const { finalCode, detour } = this.#request;
    const { code } = why.error;
    const isTransient = isRetried(this.#request, why) || code === finalCode;
    // The late error of an earlier attempt must not postpone the next attempt.
    if (isTransient && attempt !== this.#latest && this.#open.size > 0) {
      this.#failure = why;
      return;
    }
    if (isTransient && LAG_CODES.includes(code)) this.#suspectMember();
    if (code === finalCode && this.#attempts === 1 && detour?.route.leader) return this.#retryNow();
    this.#failed(why, isUnexpected);
  }

  /** A channel is not reported missing while its orderers are starting. */
  #explainNoResponders(): void {
    const { pin, unserved } = this.#request;
    const why = unserved();
    if (why.error.code !== 'CHANNEL_NOT_FOUND') return this.#failed(why);
    this.#stopWaiting();
    this.#failure = noReply(pin.channel);
    this.#next = explainAbsence(this.#ports, pin, (rejection) => this.#failed(rejection));
  }

  #failed(why: Rejection, isUnexpected = false): void {
    const { connection, random } = this.#ports;
    const { pin } = this.#request;
    const { code, retryAfterMs = null } = why.error;
    this.#stopWaiting();
    connection.noteFailure(pin, code);
    const isOtherLedger = code === 'CHANNEL_MISMATCH' && pin.isGiven;
    const repliesMax = isOtherLedger ? OTHER_LEDGER_REPLIES_MAX : MISMATCHED_REPLIES_MAX;
    if ((isUnexpected || isOtherLedger) && ++this.#unexpectedReplies < repliesMax) {
      return this.#enqueue();
    }
    this.#failure = why;
    if (!isRetried(this.#request, why)) return this.#fail();
    const pauseMs = backoffMs(random, this.#attempts, retryAfterMs);
    if (this.#mayRetryIn(pauseMs)) this.#retryIn(pauseMs);
    else if (this.#open.size === 0 || this.#request.retryForMs !== undefined) this.#fail();
  }

  #mayRetryIn(pauseMs: number): boolean {
    const lastAtMs = this.#first!.atMs + (this.#request.retryForMs ?? Number.POSITIVE_INFINITY);
    return this.#ports.clock.monotonicMs() + pauseMs < Math.min(lastAtMs, this.#deadline.atMs);
  }

  #retryNow(): void {
    this.#stopWaiting();
    this.#enqueue();
  }

  #retryIn(pauseMs: number): void {
    this.#stopWaiting();
    this.#next = this.#ports.budget.after(this.#request.pin.channel, pauseMs, () =>
      this.#enqueue(),
    );
  }

  #fail(): void {
    const { connection } = this.#ports;
    const { pin, subject } = this.#request;
    const message = `No reply arrived on ${subject} in time. Retry; if it persists, see \`cairn status\`.`;
    const why = connection.connected
      ? (this.#failure ?? rejection('NO_ANSWER', { message }))
      : notConnected(connection);
    connection.noteFailure(pin, why.error.code);
    if (why.error.code === 'CHANNEL_MISMATCH') pin.giveUpFor(why.channelId);
    this.#reject(new CairnError(why));
  }

  readonly #rejectIfAborted = (): boolean => {
    const { closed } = this.#ports;
    const signal = closed.aborted ? closed : this.#deadline.signal;
    if (!signal?.aborted) return false;
    this.#reject(reasonOf(signal));
    return true;
  };

  /** An exception must reach the caller, and not the timer or the bus that ran the step. */
  #guard(step: () => void): void {
    try {
      step();
    } catch (error) {
      this.#reject(error);
    }
  }

  #reject(error: unknown): void {
    this.#release();
    this.#caller.reject(error);
  }

  /** Also frees the read's place in the window, so that a pausing read delays no others. */
  #stopWaiting(): void {
    this.#next?.cancel();
    this.#request.window?.leave(this.#slot);
  }

  #release(): void {
    this.#closing?.cancel();
    this.#deadline.signal?.removeEventListener('abort', this.#rejectIfAborted);
    for (const attempt of this.#open) attempt.cancel();
    this.#expiry?.cancel();
    this.#stopWaiting();
  }
}

function isRetried(
  { isNamed, isKnown, finalCode }: ChannelRequest<unknown>,
  { error }: Rejection,
): boolean {
  if (error.code === 'BLOCK_NOT_FOUND' && isKnown === true) return true;
  if (error.code === 'DATA_DAMAGED' && isNamed === true) return false;
  return error.retryable && error.code !== finalCode;
}

function classifyReply<T>(
  { pin, id, read }: ChannelRequest<T>,
  message: BusMessage,
  isDetour: boolean,
): Result<T> {
  const found = rejectionIn(message);
  if (found !== null) {
    const { channel, channelId } = pin;
    const expected = { channel, channelId, ...(id !== undefined && { id }) };
    if (matchesRequest(found, expected) && found.error.code !== 'BAD_REPLY') return { why: found };
    return { why: explainUnexpectedReply(pin, found), isUnexpected: true };
  }
  try {
    return { value: read(message, isDetour) };
  } catch (error) {
    if (!(error instanceof CairnError)) throw error;
    return { why: error.refusal, isUnexpected: true };
  }
}

function explainUnexpectedReply(pin: ChannelPin, found: Rejection): Rejection {
  const { channel, channelId, error } = found;
  if (error.code === 'BAD_REPLY') return found;
  const isOtherLedger = channelId !== undefined && !matchesRequest({ channelId }, pin);
  return isOtherLedger && channel === pin.channel
    ? pin.mismatch(channelId).refusal
    : rejection('BAD_REPLY', { channel: pin.channel });
}

export const notConnected = ({ disconnectReason }: Connection): Rejection =>
  rejection('DISCONNECTED', { message: disconnectReason });

const flushing = new WeakSet<Bus>();

/**
 * Flushes all requests of the current event loop iteration in one write. With one write per
 * request, system calls would dominate the cost of reading a long chain.
 */
export function flushSoon(bus: Bus): void {
  if (flushing.has(bus)) return;
  flushing.add(bus);
  queueMicrotask(() => {
    flushing.delete(bus);
    bus.flush();
  });
}
