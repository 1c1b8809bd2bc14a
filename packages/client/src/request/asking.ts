/**
 * Sends read requests (fetch, info, transaction) and retries them until the caller's deadline.
 *
 * A non-retryable error fails the request immediately. A "no responders" error also does, unless
 * the orderers are still starting. A reply that does not match the request is retried immediately,
 * possibly on another orderer, and the third such reply fails the request.
 */
import type { Cancellable, Clock, Random } from '@cairn/platform/clock';
import {
  type Bus,
  type BusMessage,
  CairnError,
  type ErrorCode,
  type HeaderRecord,
  isAbout,
  type Refusal,
  type RequestOutcome,
  refusal,
  refusalIn,
} from '@cairn/transport';
import type { Connection } from '../connect/connection.ts';
import {
  READ_ATTEMPT_TIMEOUT_MS,
  READ_PROMPT_MS,
  STRANGE_REPLIES_MAX,
  TIMEOUT_MS_DEFAULT,
} from '../limits.ts';
import type { ChannelPin } from '../pin.ts';
import { backoffMs } from './backoff.ts';
import type { RetryBudget } from './budget.ts';
import { explainAbsence, noAnswer } from './presence.ts';
import { throwIfAborted, untilDoneOrAborted } from './signals.ts';

export interface Question<T> {
  readonly pin: ChannelPin;
  readonly id?: string;
  readonly subject: string;
  readonly payload: Uint8Array;
  readonly headers?: HeaderRecord;
  readonly timeoutMs?: number | undefined;
  readonly attemptTimeoutMs?: number;
  /**
   * Set if any orderer can reply immediately. Early attempts then time out sooner, in case the
   * orderer hangs.
   */
  readonly isPrompt?: boolean;
  /** Parses the reply. Throws a `CairnError` if it does not match the request. */
  readonly read: (message: BusMessage) => T;
  readonly unserved: () => Refusal;
  /** Set if the request is for one specific orderer's copy, so `DATA_DAMAGED` is not retried. */
  readonly isNamed?: boolean;
  /** An error code that is not retried, even if it is normally retryable. */
  readonly finalCode?: ErrorCode | undefined;
  /**
   * Set if the block is known to exist. An orderer that does not have the block is then lagging, so
   * the request is retried.
   */
  readonly isKnown?: boolean | undefined;
  /** Any of these cancels the request. Combining them would cost an `AbortSignal` per request. */
  readonly signals: readonly AbortSignal[];
}

export interface AskingPorts {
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
type Attempt<T> = { readonly value: T } | { readonly why: Refusal; readonly isUnexpected?: true };

/** Returns the signals that cancel a request: the client's, and the caller's if it has one. */
export const signalsOf = (
  { closed }: AskingPorts,
  signal: AbortSignal | undefined,
): AbortSignal[] => (signal === undefined ? [closed] : [closed, signal]);

/** Rejects with a `CairnError`: either the orderer's error or the failure of the last attempt. */
export async function ask<T>(ports: AskingPorts, question: Question<T>): Promise<T> {
  const { clock, random, timeoutMs = TIMEOUT_MS_DEFAULT } = ports;
  const deadlineMs = clock.monotonicMs() + (question.timeoutMs ?? timeoutMs);
  const remainingMs = () => Math.max(1, deadlineMs - clock.monotonicMs());
  let unexpectedReplies = 0;
  for (let attempt = 1; ; attempt++) {
    const longestMs = attemptTimeoutMs(question, attempt);
    const result = await attemptOnce(ports, question, remainingMs, longestMs);
    question.signals.forEach(throwIfAborted);
    if ('value' in result) return result.value;
    ports.connection.noteFailure(question.pin, result.why.error.code);
    if (result.isUnexpected && ++unexpectedReplies < STRANGE_REPLIES_MAX) continue;
    const { error } = result.why;
    const pauseMs = backoffMs(random, attempt, error.retryAfterMs ?? null);
    const isLast = clock.monotonicMs() + pauseMs >= deadlineMs;
    const isFinal = question.isNamed === true && error.code === 'DATA_DAMAGED';
    const isBehind = question.isKnown === true && error.code === 'BLOCK_NOT_FOUND';
    const isWanted = error.code !== question.finalCode;
    const isRetried = isBehind || (error.retryable && !isFinal && isWanted);
    if (!isRetried || isLast) {
      if (error.code === 'CHANNEL_MISMATCH') question.pin.giveUpFor(result.why.channelId);
      throw new CairnError(result.why);
    }
    await untilDoneOrAborted(question.signals, (done) => clock.after(pauseMs, done));
    question.signals.forEach(throwIfAborted);
  }
}

/** Doubles the timeout on each attempt, so that an orderer that is merely slow can still reply. */
function attemptTimeoutMs(question: Question<unknown>, attempt: number): number {
  const { attemptTimeoutMs: longestMs = READ_ATTEMPT_TIMEOUT_MS, isPrompt, isNamed } = question;
  if (isPrompt !== true || isNamed === true) return longestMs;
  return Math.min(longestMs, READ_PROMPT_MS * 2 ** (attempt - 1));
}

async function attemptOnce<T>(
  ports: AskingPorts,
  question: Question<T>,
  remainingMs: () => number,
  longestMs: number,
): Promise<Attempt<T>> {
  const { bus, connection } = ports;
  if (!connection.connected) await waitForConnection(ports, remainingMs(), question.signals);
  if (!connection.connected) return { why: notConnected(connection) };

  const { subject, payload, headers = {}, signals } = question;
  const options = { timeoutMs: Math.min(longestMs, remainingMs()), headers };
  let outcome = { kind: 'disconnected' } as RequestOutcome;
  await untilDoneOrAborted(signals, (done) => {
    flushSoon(bus);
    return bus.request(subject, payload, options, (received) => {
      outcome = received;
      done();
    });
  });
  if (outcome.kind === 'reply') return classifyReply(question, outcome.message);
  if (outcome.kind === 'disconnected') return { why: notConnected(connection) };
  if (outcome.kind === 'noResponders') {
    return { why: await explainNoResponders(ports, question, remainingMs()) };
  }
  const message = `No reply arrived on ${subject} in time. Retry; if it persists, see \`cairn status\`.`;
  return { why: refusal('NO_ANSWER', { message }) };
}

/**
 * Explains a subject without responders. A channel is not reported missing while orderers are
 * starting.
 */
async function explainNoResponders(
  ports: AskingPorts,
  question: Question<unknown>,
  timeoutMs: number,
): Promise<Refusal> {
  const { signals, pin } = question;
  const unserved = question.unserved();
  if (unserved.error.code !== 'CHANNEL_NOT_FOUND') return unserved;
  let why = noAnswer(pin.channel);
  await waitAtMost(ports.clock, timeoutMs, signals, (done) =>
    explainAbsence(ports, pin.channel, (answer) => {
      why = answer;
      done();
    }),
  );
  return why;
}

export function waitForConnection(
  { clock, connection }: AskingPorts,
  timeoutMs: number | null,
  signals: readonly AbortSignal[],
): Promise<void> {
  return waitAtMost(clock, timeoutMs, signals, (done) => connection.whenConnected(done));
}

/** Resolves when `begin` calls `done`, or cancels it at a signal or the optional timeout. */
function waitAtMost(
  clock: Clock,
  timeoutMs: number | null,
  signals: readonly AbortSignal[],
  begin: (done: () => void) => Cancellable,
): Promise<void> {
  if (timeoutMs === null) return untilDoneOrAborted(signals, begin);
  return untilDoneOrAborted(signals, (done) => {
    const timer = clock.after(timeoutMs, () => {
      waiting.cancel();
      done();
    });
    const waiting = begin(() => {
      timer.cancel();
      done();
    });
    return {
      cancel: () => {
        timer.cancel();
        waiting.cancel();
      },
    };
  });
}

function classifyReply<T>({ pin, id, read }: Question<T>, message: BusMessage): Attempt<T> {
  const found = refusalIn(message);
  if (found !== null) {
    const { channel, channelId } = pin;
    const asked = { channel, channelId, ...(id !== undefined && { id }) };
    if (isAbout(found, asked) && found.error.code !== 'BAD_REPLY') return { why: found };
    return { why: explainUnexpectedReply(pin, found), isUnexpected: true };
  }
  try {
    return { value: read(message) };
  } catch (error) {
    if (!(error instanceof CairnError)) throw error;
    return { why: error.refusal, isUnexpected: true };
  }
}

function explainUnexpectedReply(pin: ChannelPin, found: Refusal): Refusal {
  const { channel, channelId, error } = found;
  if (error.code === 'BAD_REPLY') return found;
  const isOtherLedger = channelId !== undefined && !isAbout({ channelId }, pin);
  return isOtherLedger && channel === pin.channel
    ? pin.mismatch(channelId).refusal
    : refusal('BAD_REPLY', { channel: pin.channel });
}

export const notConnected = ({ whyNot }: Connection): Refusal =>
  refusal('DISCONNECTED', { message: whyNot });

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
