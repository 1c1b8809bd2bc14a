/**
 * The retry loop for all requests to a channel, other than submissions and streams.
 *
 *   event                                 | reaction
 *   ------------------------------------- | ----------------------------------------------------
 *   a valid reply to any attempt          | resolve
 *   silence                               | send another attempt, and keep the earlier ones open
 *   a retryable error, or an outage       | back off, and send another attempt
 *   a reply that does not match           | retry immediately, a limited number of times
 *   any failure of a named member         | retry immediately on any orderer
 *   a roll call ends (`roll-call.ts`)     | also ask the member that it has found
 *   any other error, or the deadline      | reject with the latest failure
 *   the window has no room in time        | reject with the cause `OVERLOADED`, and blame nobody
 *
 * NATS could pick the same faulty member for every attempt, so the retry after silence or a sign of
 * lag is addressed to the leader, or to the standby.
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
  cairnError,
  type ErrorCode,
  type HeaderRecord,
  headerNames,
  matchesRequest,
  type Rejection,
  type RequestOutcome,
  rejection,
  rejectionIn,
} from '@cairn/transport';
import type { Deadline } from '../call/deadline.ts';
import type { OpenCalls } from '../call/open-calls.ts';
import { shedError } from '../call/shed-error.ts';
import { onAbort, reasonOf } from '../call/signals.ts';
import type { RetryBudget } from '../flow-control/budget.ts';
import type { ReadWindow, WindowSlot } from '../flow-control/read-window.ts';
import {
  MISMATCHED_REPLIES_MAX,
  OPEN_CALLS_MAX,
  OVERLOADED_AFTER_MS,
  READ_SILENCE_MS,
} from '../limits.ts';
import type { ChannelPin } from '../pin.ts';
import type { Connection } from '../routing/connection.ts';
import { explainAbsence, noReply } from '../routing/presence.ts';
import type { ReadKind, ReadRoute, Target } from '../routing/read-route.ts';
import { backoffMs } from './backoff.ts';
import type { RetryPolicy } from './retry-policy.ts';

/** The longest silence after which a prompt request is sent again. */
const HEDGE_MS_MAX = 2_000;
/** Bounds the open attempts of a call that has no deadline. */
const ATTEMPT_LIFETIME_MS = 120_000;
/** If two ledgers share a name, NATS picks one at random for each attempt. */
const OTHER_LEDGER_REPLIES_MAX = 20;
/** The attempts after which a policy's final error is accepted without the leader's word. */
const UNCONFIRMED_ATTEMPTS_MAX = 5;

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
  readonly policy: RetryPolicy;
  readonly window?: ReadWindow | undefined;
  /** Set if a member can serve the request by name, to avoid a slow or silent one. */
  readonly detour?: DetourOption | undefined;
  /** Parses the reply. Throws a `CairnError` if it does not match the request. */
  readonly read: (message: BusMessage, isDetour: boolean) => T;
  readonly unserved: () => Rejection;
  readonly onRetry?: (() => void) | undefined;
  /**
   * Set if the block is known to exist. An orderer that does not have the block is then lagging, so
   * the request is retried.
   */
  readonly isKnown?: boolean | undefined;
}

export interface DetourOption {
  readonly route: ReadRoute;
  /** Null if a slow member is no reason to send first attempts to the leader. */
  readonly kind: ReadKind | null;
  readonly subjectOf: (orderer: string) => string;
  /** Prepended to the payload when the request is addressed to one orderer. */
  readonly prefix: Uint8Array | undefined;
  /** Set for a long poll whose data may already exist, so that silence is suspicious. */
  readonly mayBeStored?: boolean;
}

export interface RequestPorts {
  readonly bus: Bus;
  readonly connection: Connection;
  readonly budget: RetryBudget;
  readonly calls: OpenCalls;
  readonly clock: Clock;
  readonly random: Random;
  /** Aborted when the client is closed, which cancels all requests. */
  readonly closed: AbortSignal;
  /** The default timeout for requests. */
  readonly timeoutMs?: number | undefined;
  /** See `ClientPorts.localOrdererOf`. */
  readonly localOrdererOf?: ((channel: string, channelId: string) => string | null) | undefined;
}

/** Returns the ports for a new call. A draining client is already closed to such a call. */
export const portsForNewCall = (ports: RequestPorts): RequestPorts =>
  ports.calls.draining === null ? ports : { ...ports, closed: ports.calls.draining };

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
  readonly target: Target | null;
}

/**
 * A named member cannot confirm that a block does not exist, so the request would wait a second time
 * on another member. The header is never added, because on `info` it skips the quorum check.
 */
const withoutWait = (headers: HeaderRecord): HeaderRecord =>
  headerNames.waitMs in headers ? { ...headers, [headerNames.waitMs]: '0' } : headers;

interface Caller<T> {
  resolve(value: T): void;
  reject(error: unknown): void;
}

class PendingRequest<T> {
  readonly #ports: RequestPorts;
  readonly #request: ChannelRequest<T>;
  readonly #deadline: Deadline;
  readonly #caller: Caller<T>;
  readonly #open = new Map<Cancellable, Attempt>();
  readonly #slot: WindowSlot;
  /** An abandoned request has no caller, but keeps its slot in the window until its reply. */
  #state: 'inactive' | 'open' | 'abandoned' = 'inactive';
  #isQueued = false;
  #hasQueued = false;
  #aborting: Cancellable | null = null;
  #closing: Cancellable | null = null;
  #expiry: Cancellable | null = null;
  /** The wait that leads to the next attempt. */
  #next: Cancellable | null = null;
  /** The wait that leads to an extra attempt on the member that a roll call finds. */
  #search: Cancellable | null = null;
  #first: Attempt | null = null;
  #latest: Attempt | null = null;
  #isAlternativeNext = false;
  #hasTriedLeader = false;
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
    const startMs = ports.clock.monotonicMs();
    this.#slot = { deadline, startMs, send: this.#send, state: null, position: 0 };
  }

  start(): void {
    const { clock, closed } = this.#ports;
    const { window } = this.#request;
    const { signal, isEssential, call } = this.#deadline;
    if (this.#rejectIfAborted()) return;
    this.#closing = onAbort(closed, this.#rejectIfAborted);
    if (signal) this.#aborting = onAbort(signal, this.#rejectIfAborted);
    if ((window?.openReads ?? 0) >= OPEN_CALLS_MAX && !isEssential && !call.hasProgressed) {
      this.#expiry = clock.after(OVERLOADED_AFTER_MS, this.#shed);
      return;
    }
    this.#state = 'open';
    if (window !== undefined) window.openReads++;
    // Node.js keeps one list of timers per duration, so whole milliseconds are cheaper.
    const timeoutMs = Math.ceil(this.#deadline.remainingMs());
    if (Number.isFinite(timeoutMs)) this.#expiry = clock.after(timeoutMs, () => this.#expire());
    this.#enqueue();
  }

  #enqueue(): void {
    const { window, policy } = this.#request;
    if (window === undefined || !policy.isWindowed) return this.#send();
    this.#setQueued(!window.hasRoom);
    window.enter(this.#slot);
  }

  /** A call counts as queued once, however many of its requests are. */
  #setQueued(isQueued: boolean): void {
    if (isQueued === this.#isQueued) return;
    this.#isQueued = isQueued;
    this.#hasQueued = true;
    const { call } = this.#deadline;
    const others = isQueued ? call.queuedRequests++ : --call.queuedRequests;
    if (others === 0 && call.purpose === 'call') this.#ports.calls.queued += isQueued ? 1 : -1;
  }

  readonly #send = (): void => {
    const { connection } = this.#ports;
    this.#setQueued(false);
    // When a burst is aborted or expires, each read that leaves the window admits the next.
    if (this.#rejectIfAborted()) return;
    if (this.#deadline.hasExpired()) return this.#fail();
    if (connection.connected) return this.#guard(() => this.#transmit());
    this.#stopWaiting();
    this.#request.onRetry?.();
    this.#next = connection.whenConnected(() => this.#enqueue());
  };

  #transmit(): void {
    const { bus, calls, clock, connection } = this.#ports;
    const { payload, detour, policy, onRetry } = this.#request;
    // The bus would report this like any other request that it cannot send: as a lost connection.
    if (payload.length > bus.payloadBytesMax) throw requestTooLarge(payload, bus);
    if (++this.#attempts > 1) {
      calls.retries++;
      onRetry?.();
    }
    const target = this.#chooseTarget();
    const attempt = { atMs: clock.monotonicMs(), target };
    this.#first ??= attempt;
    this.#latest = attempt;
    this.#hasTriedLeader ||= target !== null && target.reason !== 'local';
    this.#isAlternativeNext = false;
    // These errors describe the last attempt, and would mislead if this one gets no reply.
    if (OUTDATED_CODES.includes(this.#failure?.error.code)) this.#failure = null;
    const isLongPoll = policy.resendMs !== undefined;
    const isFirstNamed = attempt === this.#first && target !== null;
    this.#openAttempt(attempt, isLongPoll && isFirstNamed);
    const usualMs = Math.max(
      READ_SILENCE_MS,
      detour?.kind ? 3 * detour.route.usualMs(detour.kind) : 0,
    );
    const hedgeMs = Math.min(HEDGE_MS_MAX, usualMs * 2 ** (this.#open.size - 1));
    const silenceMs = isFirstNamed ? hedgeMs : (policy.resendMs ?? hedgeMs);
    this.#next = connection.afterSilence(silenceMs, () => this.#hedge());
    if (isLongPoll && detour?.mayBeStored && attempt === this.#first && target === null)
      this.#search = connection.afterSilence(READ_SILENCE_MS, () => this.#checkLongPoll());
  }

  #openAttempt(attempt: Attempt, mustNotWait: boolean): void {
    const { bus, connection } = this.#ports;
    const { subject, payload, headers = {}, detour } = this.#request;
    const { target } = attempt;
    connection.flushSoon();
    const open = bus.request(
      target === null ? subject : detour!.subjectOf(target.name),
      target !== null && detour?.prefix ? concatBytes(detour.prefix, payload) : payload,
      {
        timeoutMs: ATTEMPT_LIFETIME_MS,
        headers:
          target === null
            ? headers
            : { ...(mustNotWait ? withoutWait(headers) : headers), [headerNames.detour]: 'true' },
      },
      (outcome) => {
        this.#open.delete(open);
        this.#guard(() => this.#received(outcome, attempt));
      },
    );
    this.#open.set(open, attempt);
  }

  #chooseTarget(): Target | null {
    const { detour } = this.#request;
    if (detour === undefined) return null;
    if (this.#isAlternativeNext) return detour.route.alternative;
    return this.#first === null ? detour.route.targetOf(detour.kind) : null;
  }

  /** A member that lags is no reason for a roll call, unless the leader is unknown or fails too. */
  #suspectLag(code: ErrorCode): void {
    const route = this.#request.detour?.route;
    this.#isAlternativeNext = this.#latest?.target === null;
    if (route === undefined || (route.alternative !== null && !this.#hasTriedLeader)) return;
    const hasLeaderFailed = code === 'NO_LEADER' && !route.rollCall.isLeaderless;
    this.#callRoll(hasLeaderFailed ? route.leaders.known : null);
  }

  /** `failed` is the member that was addressed by name in vain. */
  #callRoll(failed: string | null): void {
    const rollCall = this.#request.detour?.route.rollCall;
    this.#search?.cancel();
    this.#search = rollCall?.suspect(failed, () => this.#askStandby()) ?? null;
  }

  /** A long poll stays open, because its member may be waiting rather than hanging. */
  #checkLongPoll(): void {
    if (this.#request.detour!.route.rollCall.use() === null) this.#callRoll(null);
    else this.#askStandby();
  }

  /** The regular attempts continue, so only the success of this one counts. */
  #askStandby(): void {
    const { budget, clock } = this.#ports;
    const { detour, pin } = this.#request;
    const { standby: name, isLeaderless } = detour!.route.rollCall;
    const isAsked = [...this.#open.values()].some(({ target }) => (target?.name ?? null) === name);
    // Some logins may not address a member by name, but any member's reply is acceptable now.
    if (isAsked || (name === null && !isLeaderless)) return;
    const target: Target | null = name === null ? null : { name, reason: 'standby' };
    this.#search = budget.after(pin.channel, 0, () =>
      this.#guard(() => this.#openAttempt({ atMs: clock.monotonicMs(), target }, true)),
    );
  }

  #hedge(): void {
    const { pin } = this.#request;
    const target = this.#latest?.target;
    this.#isAlternativeNext = target === null;
    this.#callRoll(target?.name ?? null);
    this.#ports.connection.noteFailure(pin, 'NO_ANSWER');
    this.#deadline.call.failure = this.#failure ?? noReply(pin.channel);
    if (this.#mayRetryIn(0)) this.#retryIn(0);
    else this.#fail();
  }

  #received(outcome: RequestOutcome, attempt: Attempt): void {
    if (this.#state === 'abandoned') {
      if (outcome.kind === 'reply') this.#request.window?.noteReply(this.#slot, attempt.atMs);
      return this.#release();
    }
    const isDetour = attempt.target !== null;
    switch (outcome.kind) {
      case 'reply': {
        const result = classifyReply(this.#request, outcome.message, isDetour);
        if ('value' in result) return this.#succeed(result.value, attempt);
        if (isDetour && !this.#isLastWord(attempt, result.why)) return this.#leaveDetour(attempt);
        return this.#rejected(attempt, result.why, result.isUnexpected);
      }
      case 'noResponders':
        return isDetour ? this.#leaveDetour(attempt) : this.#explainNoResponders();
      case 'disconnected':
        return this.#failed(this.#ports.connection.disconnection);
      case 'timeout':
        return this.#open.size === 0 ? this.#hedge() : undefined;
      default:
        return outcome satisfies never;
    }
  }

  #succeed(value: T, attempt: Attempt): void {
    const { window, detour, policy } = this.#request;
    const first = this.#first!;
    const nowMs = this.#ports.clock.monotonicMs();
    this.#deadline.call.hasProgressed = true;
    this.#deadline.call.failure = null;
    if (policy.isWindowed) window?.noteReply(this.#slot, attempt.atMs);
    const tookMs = nowMs - first.atMs;
    // Reads are sent and answered in batches, so either count alone can be far too low.
    const concurrency = Math.max(1, this.#slot.position, window?.inFlight ?? 0);
    if (detour?.kind) detour.route.noteReply(detour.kind, first.target, tookMs, concurrency);
    if (attempt !== first) {
      this.#ports.budget.reward();
      // A member that takes this long to report its lag delays a read as much as a silent one.
      const wasDelayed = attempt.target !== null && attempt.atMs - first.atMs >= READ_SILENCE_MS;
      const hasOvertaken = this.#open.size > 0;
      if (first.target?.reason === 'leader' && detour?.kind) detour.route.leaveDetour(detour.kind);
      else if (hasOvertaken || wasDelayed) detour?.route.startDetour(tookMs, concurrency);
    }
    this.#release();
    this.#caller.resolve(value);
  }

  /** An orderer that is addressed by name speaks only for itself, so its errors decide nothing. */
  #leaveDetour(attempt: Attempt): void {
    const { route, kind } = this.#request.detour!;
    if (kind !== null && attempt.target?.reason === 'leader') route.leaveDetour(kind);
    if (attempt !== this.#latest) return;
    const { standby } = route.rollCall;
    this.#isAlternativeNext = standby !== null && standby !== attempt.target?.name;
    this.#retryNow();
  }

  /** Without a leader, no other member knows better, and the others may never reply. */
  #isLastWord(attempt: Attempt, { error: { code } }: Rejection): boolean {
    const { detour, policy } = this.#request;
    const needsQuorum = code === 'NO_LEADER' || code === policy.finalCode;
    return needsQuorum && attempt === this.#latest && detour!.route.rollCall.isLeaderless;
  }

  #rejected(attempt: Attempt, why: Rejection, isUnexpected = false): void {
    const { finalCode } = this.#request.policy;
    const { code } = why.error;
    const isTransient = isRetried(this.#request, why) || code === finalCode;
    // The late error of an earlier attempt must not postpone the next attempt.
    if (isTransient && attempt !== this.#latest && this.#open.size > 0) {
      this.#failure = why;
      return;
    }
    if (isTransient && LAG_CODES.includes(code)) this.#suspectLag(code);
    if (code === finalCode && this.#mayLeaderKnowBetter) return this.#retryNow();
    this.#failed(why, isUnexpected);
  }

  /** Until the lookup of the leader returns, the retries go to any member. */
  get #mayLeaderKnowBetter(): boolean {
    const hasOtherMembers = this.#request.detour?.route.leaders.isSoleMember === false;
    return hasOtherMembers && !this.#hasTriedLeader && this.#attempts < UNCONFIRMED_ATTEMPTS_MAX;
  }

  /** A channel is not reported missing while its orderers are starting. */
  #explainNoResponders(): void {
    const { pin, subject, unserved } = this.#request;
    const why = unserved();
    if (why.error.code !== 'CHANNEL_NOT_FOUND') return this.#failed(why);
    this.#stopWaiting();
    this.#failure = noReply(pin.channel);
    this.#next = explainAbsence(this.#ports, pin, subject, (rejection) => this.#failed(rejection));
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
    this.#deadline.call.failure = why;
    const pauseMs = backoffMs(random, this.#attempts, retryAfterMs);
    if (this.#mayRetryIn(pauseMs)) this.#retryIn(pauseMs);
    else if (this.#open.size === 0 || this.#request.policy.retryForMs !== undefined) this.#fail();
  }

  #mayRetryIn(pauseMs: number): boolean {
    const { policy, detour } = this.#request;
    // One faulty member can use up all the time that the policy allows, also by staying silent.
    const hasAlternative =
      detour?.route.leader != null ||
      this.#failure === null ||
      this.#failure.error.code === 'NO_LEADER';
    const retryForMs = hasAlternative && this.#mayLeaderKnowBetter ? undefined : policy.retryForMs;
    const lastAtMs = this.#first!.atMs + (retryForMs ?? Number.POSITIVE_INFINITY);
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

  #expire(): void {
    const { connection } = this.#ports;
    this.#request.window?.noteAbandoned(this.#slot);
    const mayBeInTransit = this.#open.size > 0 && this.#failure === null;
    // A more patient caller would have to request the same data again, at the end of a slow link.
    if (this.#deadline.isShared && mayBeInTransit) {
      this.#expiry = connection.afterSilence(0, () => this.#fail());
    } else this.#abandon(this.#explainFailure());
  }

  #fail(): void {
    this.#reject(this.#explainFailure());
  }

  readonly #shed = (): void => {
    if (!this.#rejectIfAborted()) this.#reject(this.#explainFailure(true));
  };

  /** Whether the read has spent more time in the queue than the orderers have had to reply. */
  get #wasStarved(): boolean {
    if (!this.#hasQueued || this.#attempts > 1) return false;
    const nowMs = this.#ports.clock.monotonicMs();
    const sentAtMs = this.#first?.atMs ?? nowMs;
    return sentAtMs - this.#slot.startMs > nowMs - sentAtMs;
  }

  #explainFailure(isShed = this.#wasStarved): CairnError {
    const { connection } = this.#ports;
    const { pin, subject } = this.#request;
    if (!connection.connected) return new CairnError(connection.disconnection);
    if (isShed && this.#failure === null) return shedError(pin.channel, 'reads');
    const message = `No reply arrived on ${subject} in time. Retry; if it persists, see \`cairn status\`.`;
    const why = this.#failure ?? rejection('NO_ANSWER', { message });
    if (!isShed) connection.noteFailure(pin, why.error.code);
    if (why.error.code === 'CHANNEL_MISMATCH') pin.giveUpFor(why.channelId);
    return new CairnError(why);
  }

  readonly #rejectIfAborted = (): boolean => {
    const { closed } = this.#ports;
    const { signal } = this.#deadline;
    if (closed.aborted) this.#reject(reasonOf(closed));
    else if (signal?.aborted) {
      this.#request.window?.noteAbandoned(this.#slot);
      this.#abandon(reasonOf(signal));
    } else return false;
    return true;
  };

  /** The reply still uses the link. If another read took its slot, the backlog there would grow. */
  #abandon(error: unknown): void {
    if (this.#slot.state !== 'inFlight' || this.#open.size === 0) return this.#reject(error);
    this.#state = 'abandoned';
    this.#aborting?.cancel();
    this.#expiry?.cancel();
    this.#search?.cancel();
    this.#next?.cancel();
    this.#next = this.#ports.connection.afterSilence(READ_SILENCE_MS, () => this.#release());
    this.#caller.reject(error);
  }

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

  /** Also frees the read's slot in the window, so that a pausing read delays no others. */
  #stopWaiting(): void {
    this.#next?.cancel();
    this.#setQueued(false);
    this.#request.window?.leave(this.#slot);
  }

  #release(): void {
    const { window } = this.#request;
    if (window !== undefined && this.#state !== 'inactive') window.openReads--;
    this.#state = 'inactive';
    this.#closing?.cancel();
    this.#aborting?.cancel();
    this.#search?.cancel();
    for (const attempt of this.#open.keys()) attempt.cancel();
    this.#expiry?.cancel();
    this.#stopWaiting();
  }
}

function isRetried({ isKnown, policy }: ChannelRequest<unknown>, { error }: Rejection): boolean {
  if (error.code === 'BLOCK_NOT_FOUND' && isKnown === true) return true;
  return error.retryable && error.code !== policy.finalCode;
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

function requestTooLarge({ length }: Uint8Array, { payloadBytesMax }: Bus): CairnError {
  const message = `The request has ${length} bytes, but the max_payload of this NATS server is ${payloadBytesMax}. Check the arguments of the call.`;
  return cairnError('MALFORMED_REQUEST', { message });
}
