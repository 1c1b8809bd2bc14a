/**
 * The retry policy, as a pure function from an attempt's result to a decision for one submission.
 *
 *   result                                   ambiguous  decision
 *   ---------------------------------------  ---------  ---------------------------------------
 *   receipt, including a duplicate           any        settled: committed
 *   rejection ID_CONFLICT, CHANNEL_MISMATCH  any        settled: rejected
 *   rejection BATCH_CONFLICT                 any        settled: rejected
 *   rejection CHANNEL_REMOVED                any        settled: rejected
 *   other rejection, not retryable           no         settled: rejected
 *   other rejection, not retryable           yes        settled: OUTCOME_UNKNOWN
 *   rejection, retryable                     any        retry; ambiguity is unchanged
 *   obstacle                                 any        like a rejection of this attempt only
 *   timeout, lost connection, invalid reply  any        retry; ambiguous from now on
 *
 * An "obstacle" means that this attempt was not ordered, for example because there is no leader,
 * and says nothing about earlier submissions of the id.
 *
 * A submission is ambiguous if one of its earlier attempts may be in a block. `pending.ts` decides
 * the outcome of a submission whose deadline has passed.
 */
import {
  isPermanentCode,
  type PermanentCode,
  type Receipt,
  type Rejection,
} from '@cairn/transport';

export type AttemptResult =
  | { readonly kind: 'receipt'; readonly receipt: Receipt }
  /** The leader has looked up the id, so no earlier submission with it will be ordered either. */
  | { readonly kind: 'rejection'; readonly rejection: Rejection }
  /**
   * This attempt was not ordered, but an earlier submission with the same id might still be
   * ordered.
   */
  | { readonly kind: 'obstacle'; readonly rejection: Rejection }
  /** No valid reply arrived. `rejection` describes what happened instead. */
  | { readonly kind: 'silence'; readonly rejection: Rejection };

export type RetryDecision =
  | { readonly kind: 'settled'; readonly outcome: Receipt | Rejection }
  | { readonly kind: 'unknown'; readonly rejection: Rejection }
  | {
      readonly kind: 'again';
      readonly rejection: Rejection;
      readonly isAmbiguous: boolean;
      readonly isOfId: boolean;
    };

export function decideRetry(result: AttemptResult, isAmbiguous: boolean): RetryDecision {
  if (result.kind === 'receipt') return { kind: 'settled', outcome: result.receipt };
  const { kind, rejection } = result;
  if (kind === 'silence') return { kind: 'again', rejection, isAmbiguous: true, isOfId: false };
  if (rejection.error.retryable) {
    return { kind: 'again', rejection, isAmbiguous, isOfId: kind === 'rejection' };
  }
  return isAmbiguous &&
    !(isPermanentCode(rejection.error.code) && isConclusive[rejection.error.code])
    ? { kind: 'unknown', rejection }
    : { kind: 'settled', outcome: rejection };
}

/** Classifies an orderer's rejection, following the table in the orderer's `outcomes.ts`. */
export function resultOfRejection(rejection: Rejection): AttemptResult {
  const { code, cause, proposed } = rejection.error;
  if (cause !== undefined) return { kind: 'obstacle', rejection };
  const isUnknown = rejection.status === 504 && proposed !== false;
  return { kind: isUnknown || code === 'OUTCOME_UNKNOWN' ? 'silence' : 'rejection', rejection };
}

/**
 * Whether a rejection proves that earlier attempts are not in a block either. Most do not, because
 * a leader with different settings or a different release may have accepted the transaction.
 */
const isConclusive: Readonly<Record<PermanentCode, boolean>> = {
  ID_CONFLICT: true,
  /**
   * One of the batch's ids was committed outside this batch, so no attempt can commit the whole
   * batch.
   */
  BATCH_CONFLICT: true,
  /** The missing version may be created before a delayed attempt arrives. */
  VERSION_CONFLICT: false,
  MALFORMED_BATCH: false,
  BATCH_EXCEEDS_BLOCK: false,
  CHANNEL_MISMATCH: true,
  /** The channel gets no more blocks, and its leader has searched all of them for the id. */
  CHANNEL_REMOVED: true,
  MALFORMED_REQUEST: false,
  MALFORMED_TRANSACTION: false,
  EMPTY_TRANSACTION: false,
  BAD_ID: false,
  RESERVED_ID: false,
  BAD_HEADER: false,
  NOT_SIGNED: false,
  NOT_A_WRITER: false,
  TRANSACTION_TOO_LARGE: false,
  BATCH_TOO_LARGE: false,
};
