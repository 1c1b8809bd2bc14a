/**
 * One submission and what is known about its outcome.
 *
 * Invariants: `done` is called exactly once, unless the caller abandons the submission.
 * `mayBeOrdered` is never reset: once an attempt may have reached a block, only a receipt or an id
 * conflict can settle the submission.
 *
 * A submission that ends without a receipt or a final rejection gets its outcome from `outcomeOfFailure`:
 *
 *   id source    last known state                        outcome
 *   -----------  --------------------------------------  -------------------------------
 *   any          an attempt may be in a block            OUTCOME_UNKNOWN with a `cause`
 *   generated    anything else                           that rejection (not in a block)
 *   application  the leader rejected this id             that rejection (not in a block)
 *   application  other, e.g. no leader or a full queue   OUTCOME_UNKNOWN with a `cause`
 *
 * An id chosen by the application may have been submitted before, even by another process, and that
 * submission may still be ordered. `Submitter.#rejectUsage` has the two exceptions.
 */
import type { Transaction, TxId } from '@cairn/ledger';
import { encodedTransactionBytes, TRANSACTION_PREFIX_BYTES } from '@cairn/ledger';
import {
  BATCH_HEAD_BYTES,
  CairnError,
  causeOf,
  type ErrorCode,
  type HeaderRecord,
  isErrorCode,
  libraryAdvice,
  type Receipt,
  type Rejection,
  rejection,
  unknownBecauseOf,
} from '@cairn/transport';
import { withBlockTime } from './timed-receipt.ts';
import type { ForwardedTrace } from './traces.ts';

/** A receipt or a rejection. With `OUTCOME_UNKNOWN`, the transaction may still be in a block. */
export type Outcome = Receipt | Rejection;

export interface AtomicBatch {
  readonly ids: readonly string[];
  readonly frame: Uint8Array;
}

/** Submissions that are never reordered, because they always share a frame (`sequence.ts`). */
export interface Group {
  readonly count: number;
  readonly bytes: number;
  /** The group must lie within this many leading positions of a frame. */
  readonly positionsMax: number;
  /** Once this is set, the group's other submissions must not be sent again. */
  failure: Rejection | null;
}

export interface Pending {
  readonly id: TxId;
  /** Whether the id was generated for this submission, so that no earlier one can share it. */
  readonly hasNewId: boolean;
  readonly transaction: Transaction;
  /** The encoded size, including the length and 0x00 prefix. */
  readonly bodyBytes: number;
  /** The `atMs` of the call's deadline. A bulk load needs no `Deadline` for each transaction. */
  readonly deadlineMs: number;
  /** When the submission was queued. Null for an item of a bulk load, which is never skipped. */
  readonly queuedAtMs: number | null;
  /** Whether the submission is a call of the application, and not a part or a batch of calls. */
  readonly isCall: boolean;
  /** Extra request headers. Submissions share a frame only if this is the same object, or null. */
  readonly headers: HeaderRecord | null;
  readonly trace: ForwardedTrace | null;
  /** Set if this submission stands for an atomic batch, whose first item is `transaction`. */
  readonly batch: AtomicBatch | null;
  readonly group: Group | null;
  readonly done: (outcome: Outcome) => void;
  outcome: Outcome | null;
  settled: boolean;
  /** Set while the submission is open and waits for its first frame. */
  isQueued: boolean;
  inFlight: boolean;
  mayBeOrdered: boolean;
  lastRejection: Rejection | null;
  /** Whether `lastRejection` applies to the id itself, rather than to a single attempt. */
  isRejectionOfId: boolean;
  /** When the first attempt was sent, or null if it has not been sent. */
  firstSentMs: number | null;
  /** The channel height that was known when the first attempt was sent. */
  heightThen: number;
}

/** The facts that decide an outcome. A submission that was never queued has only its id. */
export type SubmissionState = Partial<Omit<Pending, 'id'>> & { readonly id: string | undefined };

export type PendingDetails = Partial<
  Pick<Pending, 'headers' | 'trace' | 'hasNewId' | 'batch' | 'group' | 'queuedAtMs' | 'isCall'>
>;

export const bodyBytesOf = (transaction: Transaction): number =>
  TRANSACTION_PREFIX_BYTES + encodedTransactionBytes(transaction);

export function pendingOf(
  transaction: Transaction,
  deadlineMs: number,
  done: (outcome: Outcome) => void,
  {
    headers = null,
    trace = null,
    hasNewId = false,
    batch = null,
    group = null,
    queuedAtMs = null,
    isCall = false,
  }: PendingDetails = {},
): Pending {
  return {
    id: transaction.id,
    hasNewId,
    transaction,
    bodyBytes: batch === null ? bodyBytesOf(transaction) : batch.frame.length - BATCH_HEAD_BYTES,
    deadlineMs,
    queuedAtMs,
    isCall,
    headers,
    trace,
    batch,
    group,
    done,
    outcome: null,
    settled: false,
    isQueued: false,
    inFlight: false,
    mayBeOrdered: false,
    lastRejection: null,
    isRejectionOfId: false,
    firstSentMs: null,
    heightThen: 0,
  };
}

export const idsOf = ({ id, batch }: Pending): readonly string[] => batch?.ids ?? [id];

/** Whether the submission is from `untilCommitted`, which no outage ends. */
export const isUnlimited = ({ deadlineMs }: SubmissionState): boolean =>
  deadlineMs === Number.POSITIVE_INFINITY;

/** Records that an attempt was sent. `height` is the channel height known at that time. */
export function markSent(pending: Pending, nowMs: number, height: number): void {
  pending.inFlight = true;
  if (pending.firstSentMs !== null) return;
  pending.firstSentMs = nowMs;
  pending.heightThen = height;
}

/**
 * Returns true if the transaction is committed, and false for a rejection or an unknown outcome.
 */
export function isReceipt(outcome: Outcome): outcome is Receipt {
  return outcome.status === 200;
}

export const isNewReceipt = (outcome: Outcome): boolean => isReceipt(outcome) && !outcome.duplicate;

/**
 * Returns the outcome to report to the application. `channelId` identifies the ledger that the
 * transaction was submitted to.
 */
export function toReportedOutcome(
  pending: Pending,
  outcome: Outcome,
  channelId: string | null,
): Outcome {
  if (!isReceipt(outcome)) return { ...outcome, id: pending.id };
  // After a lost reply, the leader cannot tell whether the id was ordered by this submission's
  // first attempt or by an earlier submission. The client can: if the block existed before the
  // first attempt was sent, an earlier submission ordered the id.
  const isHere = outcome.channelId === channelId;
  const isEarlier = pending.mayBeOrdered && isHere && outcome.block < pending.heightThen;
  return withBlockTime(isEarlier && !outcome.duplicate ? { ...outcome, duplicate: true } : outcome);
}

/**
 * Creates the error for a submission that has no receipt. If the last attempt explains an unknown
 * outcome, the error's `cause` has the details of that attempt.
 */
export function errorOf(rejected: Rejection, { lastRejection }: Pending): CairnError {
  const { code, cause } = rejected.error;
  const last = lastRejection ?? NO_REPLY;
  if (code !== 'OUTCOME_UNKNOWN' || cause !== causeOf(last)) return new CairnError(rejected);
  const isSilence = last.error.code === 'OUTCOME_UNKNOWN' && last.error.cause === undefined;
  const why = isSilence ? rejection(cause, { message: last.error.message }) : last;
  return new CairnError(rejected, { cause: new CairnError(why) });
}

const NO_REPLY = rejection('NO_ANSWER', { message: 'No reply arrived in time.' });

/** Whether, despite this error, an earlier call with the same id may have been committed. */
export const isOutage = (error: unknown): error is CairnError =>
  error instanceof CairnError &&
  (error.retryable ||
    // A rejection with an id comes from a leader that has looked the id up.
    (error.code === 'CHANNEL_REMOVED' && error.refusal.id === undefined) ||
    ['OUTCOME_UNKNOWN', 'CHANNEL_NOT_FOUND', 'CLIENT_CLOSED'].includes(error.code));

/** Implements the table at the top of this file. `failure` is the reason why the client gives up. */
export function outcomeOfFailure(
  channel: string,
  state: SubmissionState,
  failure: Rejection,
): Rejection {
  const { id, hasNewId, isRejectionOfId } = state;
  const isAmbiguous = state.inFlight || state.mayBeOrdered;
  // The errors of earlier attempts are retryable, so they must not end an unlimited submission.
  if (isAmbiguous && !isUnlimited(state)) return outcomeUnknown(channel, state);
  const last = isUnlimited(state) ? failure : (state.lastRejection ?? failure);
  if (isAmbiguous || !(hasNewId || isRejectionOfId)) return unknownBecauseOf(last, channel, id);
  // An orderer reports `OUTCOME_UNKNOWN` if an earlier submission might have the same id. It cannot
  // know that the client generated the id, so the client reports the underlying cause instead.
  const { code, cause, message } = last.error;
  return code === 'OUTCOME_UNKNOWN' && cause ? rejection(cause, { channel, id, message }) : last;
}

/** Returns the error of a call that failed in a read, before it could submit anything. */
export function errorOfPreparation(
  channel: string,
  state: SubmissionState,
  error: unknown,
): unknown {
  if (!isOutage(error)) return error;
  const outcome = outcomeOfFailure(channel, state, error.refusal);
  if (outcome === error.refusal) return error;
  return new CairnError(outcome, { cause: error });
}

/** Returns the outcome of a submission that is given up because one before it has failed. */
export function abandonedOutcome(channel: string, pending: Pending, failure: Rejection): Rejection {
  const cause = causeOf(failure);
  const code = isErrorCode(cause) ? cause : 'NO_ANSWER';
  const message = `The transaction was held back to keep the order, because ${failure.id} failed with ${code}.`;
  return outcomeOfFailure(channel, pending, rejection(code, { channel, id: pending.id, message }));
}

export function outcomeUnknown(channel: string, pending: SubmissionState): Rejection {
  // Omit a timeout error from the message. It describes only one attempt, and would contradict the
  // rest of the message.
  const isLate = pending.lastRejection?.status === 504;
  const last = isLate ? undefined : pending.lastRejection?.error.message;
  const { id, batch = null } = pending;
  const advice =
    batch === null
      ? `Transaction ${id} may or may not be in a block: an attempt received no reply. Submit it again under the same id, which is always safe.`
      : `The atomic batch that starts with ${id} may or may not be in a block. Submit the same batch again, which is always safe.`;
  let message = last ? `${advice} Last error: ${last}` : advice;
  // Retrying cannot succeed before the upgrade, so that advice comes first.
  if (pending.lastRejection?.error.code === 'ORDERER_TOO_OLD') message = `${last} ${advice}`;
  const cause = causeOf(pending.lastRejection ?? NO_REPLY);
  return rejection('OUTCOME_UNKNOWN', { channel, id, cause, message });
}

/** Rejections that the client generates itself. */
export type ClientRejectionCode = keyof typeof messages;

const messages = {
  CLIENT_CLOSED:
    'The client was closed before the transaction was sent. Submit it with a new client.',
  OVERLOADED: `Too many transactions are waiting in ${libraryAdvice.overloaded}`,
  TRANSACTION_TOO_LARGE:
    'The transaction exceeds the max_payload of this NATS server. Submit its hash instead.',
  DEADLINE_PASSED:
    'The timeout expired before the transaction was sent: it will never be in a block. Submit it again.',
} as const;

export function ownRejection(
  code: ClientRejectionCode,
  channel: string,
  { id }: Pending,
  reason = '',
  cause?: ErrorCode,
): Rejection {
  const message = `${reason} ${messages[code]}`.trimStart();
  return rejection(code, { channel, id, cause, message });
}
