/**
 * Read requests (fetch, info, transaction), retried until the caller's deadline.
 *
 * A final refusal ends the request at once. So does a subject without responders, unless orderers are
 * still starting. After a reply that does not match the request, another orderer is asked at once; the
 * third such reply ends the request.
 */
import type { Clock, Random } from '@cairn/platform';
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
import { backoffMs } from '../backoff.ts';
import type { Connection } from '../connect/connection.ts';
import {
  READ_ATTEMPT_TIMEOUT_MS,
  READ_PROMPT_MS,
  STRANGE_REPLIES_MAX,
  TIMEOUT_MS_DEFAULT,
} from '../limits.ts';
import type { ChannelPin } from '../pin.ts';
import { eitherSignal, untilDoneOrAborted } from '../signals.ts';
import { whyAbsent } from './presence.ts';

export interface Question<T> {
  readonly pin: ChannelPin;
  readonly id?: string;
  readonly subject: string;
  readonly payload: Uint8Array;
  readonly headers?: HeaderRecord;
  readonly timeoutMs?: number | undefined;
  readonly attemptTimeoutMs?: number;
  /** Every orderer can answer at once, so the first attempts are shorter: the one asked may hang. */
  readonly isPrompt?: boolean;
  /** Reads the reply. Throws a `CairnError` if it does not match the request. */
  readonly read: (message: BusMessage) => T;
  readonly unserved: Refusal;
  /** The request is for one orderer's own copy, so `DATA_DAMAGED` is final. */
  readonly isNamed?: boolean;
  /** A refusal with this code ends the request at once, although it is retryable. */
  readonly finalCode?: ErrorCode | undefined;
  /** The block exists: an orderer without it is behind, and another one is asked. */
  readonly isKnown?: boolean | undefined;
  readonly signal: AbortSignal;
}

export interface AskingPorts {
  readonly bus: Bus;
  readonly connection: Connection;
  readonly clock: Clock;
  readonly random: Random;
  /** Aborted when the client is closed, which ends all questions. */
  readonly closed: AbortSignal;
  /** For questions that name no other time. */
  readonly timeoutMs?: number | undefined;
}

type Attempt<T> =
  | { readonly kind: 'answer'; readonly value: T }
  | { readonly kind: 'refused'; readonly refusal: Refusal }
  | { readonly kind: 'strange'; readonly refusal: Refusal };

/** Rejects with a `CairnError`: the refusal, or why the last attempt failed. */
export async function ask<T>(
  ports: AskingPorts,
  question: Omit<Question<T>, 'signal'>,
  ofCaller: AbortSignal | undefined,
): Promise<T> {
  const { signal, release } = eitherSignal(ports.closed, ofCaller);
  try {
    return await answerTo(ports, { ...question, signal });
  } finally {
    release();
  }
}

async function answerTo<T>(ports: AskingPorts, question: Question<T>): Promise<T> {
  const { clock, random, timeoutMs = TIMEOUT_MS_DEFAULT } = ports;
  const deadlineMs = clock.monotonicMs() + (question.timeoutMs ?? timeoutMs);
  let strangeReplies = 0;
  for (let attempt = 1; ; attempt++) {
    const remainingMs = deadlineMs - clock.monotonicMs();
    const longestMs = attemptTimeoutMs(question, attempt);
    const result = await attemptOnce(ports, question, Math.max(1, remainingMs), longestMs);
    question.signal.throwIfAborted();
    if (result.kind === 'answer') return result.value;
    if (result.kind === 'strange' && ++strangeReplies < STRANGE_REPLIES_MAX) continue;
    const { error } = result.refusal;
    const pauseMs = backoffMs(random, attempt, error.retryAfterMs ?? null);
    const isLast = clock.monotonicMs() + pauseMs >= deadlineMs;
    const isFinal = question.isNamed === true && error.code === 'DATA_DAMAGED';
    const isBehind = question.isKnown === true && error.code === 'BLOCK_NOT_FOUND';
    const isWanted = error.code !== question.finalCode;
    const isRetried = isBehind || (error.retryable && !isFinal && isWanted);
    if (!isRetried || isLast) {
      if (error.code === 'CHANNEL_MISMATCH') question.pin.giveUpFor(result.refusal.channelId);
      throw new CairnError(result.refusal);
    }
    await untilDoneOrAborted(question.signal, (done) => clock.after(pauseMs, done));
    question.signal.throwIfAborted();
  }
}

/** Twice as long after each attempt, because an orderer that is only slow would be asked in vain. */
function attemptTimeoutMs(question: Question<unknown>, attempt: number): number {
  const { attemptTimeoutMs: longestMs = READ_ATTEMPT_TIMEOUT_MS, isPrompt, isNamed } = question;
  if (isPrompt !== true || isNamed === true) return longestMs;
  return Math.min(longestMs, READ_PROMPT_MS * 2 ** (attempt - 1));
}

async function attemptOnce<T>(
  ports: AskingPorts,
  question: Question<T>,
  remainingMs: number,
  longestMs: number,
): Promise<Attempt<T>> {
  await connectedWithin(ports, remainingMs, question.signal);
  if (!ports.connection.connected) return refused(notConnected(ports.connection));
  const outcome = await requestOnce(ports.bus, question, Math.min(longestMs, remainingMs));
  switch (outcome.kind) {
    case 'reply':
      return judge(question, outcome.message);
    case 'noResponders':
      return refused(await whyUnserved(ports, question));
    case 'timeout':
      return refused(noAnswer(question.subject));
    case 'disconnected':
      return refused(notConnected(ports.connection));
  }
}

/** While orderers start, nothing is known about a channel. */
async function whyUnserved(ports: AskingPorts, question: Question<unknown>): Promise<Refusal> {
  const { unserved, signal, pin } = question;
  if (unserved.error.code !== 'CHANNEL_NOT_FOUND') return unserved;
  let why = unserved;
  await untilDoneOrAborted(signal, (done) =>
    whyAbsent(ports, pin.channel, (answer) => {
      why = answer;
      done();
    }),
  );
  return why;
}

async function requestOnce(
  bus: Bus,
  question: Question<unknown>,
  timeoutMs: number,
): Promise<RequestOutcome> {
  const { subject, payload, headers = {}, signal } = question;
  let outcome: RequestOutcome = { kind: 'disconnected' };
  await untilDoneOrAborted(signal, (done) => {
    const request = bus.request(subject, payload, { timeoutMs, headers }, (received) => {
      outcome = received;
      done();
    });
    flushSoon(bus);
    return request;
  });
  return outcome;
}

function connectedWithin(
  { clock, connection }: AskingPorts,
  timeoutMs: number,
  signal: AbortSignal,
): Promise<void> {
  return untilDoneOrAborted(signal, (done) => {
    const timer = clock.after(timeoutMs, () => {
      waiting.cancel();
      done();
    });
    const waiting = connection.whenConnected(() => {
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

function judge<T>({ pin, id, read }: Question<T>, message: BusMessage): Attempt<T> {
  const found = refusalIn(message);
  if (found !== null) {
    const { channel, channelId } = pin;
    const asked = { channel, channelId, ...(id !== undefined && { id }) };
    if (isAbout(found, asked) && found.error.code !== 'BAD_REPLY') return refused(found);
    return { kind: 'strange', refusal: whyStrange(pin, found) };
  }
  try {
    return { kind: 'answer', value: read(message) };
  } catch (error) {
    if (!(error instanceof CairnError)) throw error;
    return { kind: 'strange', refusal: error.refusal };
  }
}

function whyStrange(pin: ChannelPin, found: Refusal): Refusal {
  const { channel, channelId, error } = found;
  if (error.code === 'BAD_REPLY') return found;
  const isOtherLedger = channelId !== undefined && !isAbout({ channelId }, pin);
  return isOtherLedger && channel === pin.channel
    ? pin.mismatch(channelId).refusal
    : refusal('BAD_REPLY', { channel: pin.channel });
}

function refused(why: Refusal): { readonly kind: 'refused'; readonly refusal: Refusal } {
  return { kind: 'refused', refusal: why };
}

export const notConnected = ({ whyNot }: Connection): Refusal =>
  refusal('DISCONNECTED', { message: whyNot });

function noAnswer(subject: string): Refusal {
  return refusal('NO_ANSWER', {
    message: `No reply arrived on ${subject} in time. Retry; if it persists, see \`cairn status\`.`,
  });
}

const flushing = new WeakSet<Bus>();

/** Sends requests of the same turn in one write: a system call each would dominate the cost of a long chain. */
export function flushSoon(bus: Bus): void {
  if (flushing.has(bus)) return;
  flushing.add(bus);
  queueMicrotask(() => {
    flushing.delete(bus);
    bus.flush();
  });
}
