/**
 * Encodes submissions as one request: a batch frame, or a `submit` request for a transaction that
 * is too large for any frame.
 *
 * These functions are pure and assume that the submissions fit. The waiting queue decides which
 * submissions share a frame.
 */
import { encodeKey, type Transaction, toHex } from '@cairn/ledger';
import {
  BATCH_BYTES_MAX,
  BATCH_HEAD_BYTES,
  BATCH_TRANSACTIONS_MAX,
  contentTypes,
  encodeBatch,
  type HeaderRecord,
  headerNames,
  resultsMax,
  type Subjects,
  TIMEOUT_MS_MAX,
  VERIFY_BATCH_SIZE,
} from '@cairn/transport';
import { ENVELOPE_BYTES } from '../limits.ts';
import { type ChannelPin, pinHeaders } from '../pin.ts';
import type { Pending } from './pending.ts';
import { chooseTrace } from './traces.ts';

export interface FrameRequest {
  readonly subject: string;
  readonly payload: Uint8Array;
  readonly headers: HeaderRecord;
}

export interface FrameLimits {
  readonly bodyBytesMax: number;
  readonly transactionsMax: number;
}

/** Returns limits under which both the frame and its reply fit in `max_payload`. */
export function frameLimits(payloadBytesMax: number): FrameLimits {
  const bytesMax = Math.min(BATCH_BYTES_MAX, payloadBytesMax - ENVELOPE_BYTES);
  return {
    bodyBytesMax: bytesMax - BATCH_HEAD_BYTES,
    transactionsMax: Math.min(BATCH_TRANSACTIONS_MAX, resultsMax(payloadBytesMax, 'range')),
  };
}

type SizedTransaction = Pick<Pending, 'transaction' | 'bodyBytes'>;

/**
 * Returns the number of leading positions in a frame at which a leader keeps this transaction in
 * order. It admits each part of a frame separately, as soon as the part's signatures are verified.
 */
export const orderedPositionsMax = ({ transaction }: SizedTransaction): number =>
  transaction.signature === undefined ? BATCH_TRANSACTIONS_MAX : VERIFY_BATCH_SIZE;

/** Returns the oldest members that one frame can keep in order, and always at least one. */
export function prefixThatFits<T extends SizedTransaction>(
  members: readonly T[],
  limits: FrameLimits,
): T[] {
  let [bytes, countMax] = [0, limits.transactionsMax];
  const end = members.findIndex((member, at) => {
    bytes += member.bodyBytes;
    countMax = Math.min(countMax, orderedPositionsMax(member));
    return at > 0 && (at >= countMax || bytes > limits.bodyBytesMax);
  });
  return members.slice(0, end < 0 ? members.length : end);
}

export function bytesOf(members: readonly SizedTransaction[]): number {
  return members.reduce((total, { bodyBytes }) => total + bodyBytes, 0);
}

export function deadlinesOf(open: readonly Pending[]) {
  let earliestMs = Number.POSITIVE_INFINITY;
  let latestMs = 0;
  for (const { deadlineMs } of open) {
    earliestMs = Math.min(earliestMs, deadlineMs);
    latestMs = Math.max(latestMs, deadlineMs);
  }
  return { earliestMs, latestMs };
}

export interface RequestLimits {
  readonly bodyBytesMax: number;
  /** The time until the earliest deadline among the submissions. */
  readonly timeoutMs: number;
  /**
   * An upper bound on the time from the first attempt of these submissions until this request
   * reaches the leader, or null if no earlier attempt can have been ordered. If the leader finds an
   * id already ordered, this bound helps it tell whether the first attempt or an earlier submission
   * ordered the id.
   */
  readonly sentWithinMs: number | null;
}

export function requestLimits(
  members: readonly Pending[],
  payloadBytesMax: number,
  nowMs: number,
  transitMsMax: number,
): RequestLimits {
  const { bodyBytesMax } = frameLimits(payloadBytesMax);
  const timeoutMs = deadlinesOf(members).earliestMs - nowMs;
  const isAmbiguous = members.some(({ mayBeOrdered }) => mayBeOrdered);
  if (!isAmbiguous) return { bodyBytesMax, timeoutMs, sentWithinMs: null };
  const firstMs = Math.min(...members.map(({ firstSentMs }) => firstSentMs ?? nowMs));
  return { bodyBytesMax, timeoutMs, sentWithinMs: Math.ceil(nowMs - firstMs + transitMsMax) };
}

/** The target channel. The leader rejects the request if its channel has a different id. */
type TargetChannel = Pick<ChannelPin, 'channel' | 'channelId'>;

/** Builds the request for `orderer`, or for the current leader if `orderer` is null. */
export function requestOf(
  { subjects, pin }: { readonly subjects: Subjects; readonly pin: TargetChannel },
  members: readonly Pending[],
  { bodyBytesMax, timeoutMs, sentWithinMs }: RequestLimits,
  orderer: string | null,
): FrameRequest {
  const { channel } = pin;
  const [first] = members;
  const common = {
    [headerNames.timeoutMs]: String(Math.min(TIMEOUT_MS_MAX, Math.max(1, Math.ceil(timeoutMs)))),
    ...pinHeaders(pin),
    ...(sentWithinMs !== null && { [headerNames.sentWithinMs]: String(sentWithinMs) }),
    ...first?.headers,
    ...chooseTrace(members)?.headers,
  };
  if (first !== undefined && first.batch === null && first.bodyBytes > bodyBytesMax) {
    return {
      subject: orderer === null ? subjects.submit(channel) : subjects.submitTo(channel, orderer),
      // The socket may still hold the bytes after an abort, when the caller can reuse its buffer.
      payload: new Uint8Array(first.transaction.payload),
      headers: { ...common, ...headersOf(first.transaction) },
    };
  }
  const subject = orderer === null ? subjects.batch(channel) : subjects.batchTo(channel, orderer);
  const headers = { [headerNames.accept]: contentTypes.ranges, ...common };
  return { subject, payload: first?.batch?.frame ?? encodeBatch(members), headers };
}

function headersOf({ id, author, signature }: Transaction): HeaderRecord {
  const headers = { [headerNames.transactionId]: id };
  if (author === undefined || signature === undefined) return headers;
  return {
    ...headers,
    [headerNames.author]: encodeKey(author),
    [headerNames.signature]: toHex(signature),
  };
}
