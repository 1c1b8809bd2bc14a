/** The ways in which `retry.ts` repeats a request. */
import type { ErrorCode } from '@cairn/transport';

export interface RetryPolicy {
  /** Whether the request needs a slot in the channel's read window. */
  readonly isWindowed: boolean;
  /** The silence after which to resend. By default, it depends on the usual latency. */
  readonly resendMs?: number;
  /**
   * After this time, the request is repeated only to get past a member that is silent or lags. A reply
   * that is in transit still counts.
   */
  readonly retryForMs?: number;
  /** A normally retryable error that ends the request, unless the leader may know better. */
  readonly finalCode?: ErrorCode;
}

/** Any orderer can reply immediately. */
export const PROMPT: RetryPolicy = { isWindowed: true };

/** Reads the certified tree as it is, without waiting for a checkpoint. */
export const CURRENT_TREE: RetryPolicy = { isWindowed: true, finalCode: 'NOT_CERTIFIED' };

/**
 * Like `CURRENT_TREE`, for checkpoints and tiles that other reads are waiting for. If a recovery has
 * replaced the tree, no orderer has its tiles, and longer retries would only delay those reads.
 */
export const SHARED_TREE: RetryPolicy = { ...CURRENT_TREE, isWindowed: false, retryForMs: 1_500 };

/**
 * Waits for a checkpoint that is known to exist. A member that cannot reach the others can hold one
 * that even the leader lacks, until the voters sign again.
 */
export const CHECKPOINT_RETRY_POLICY: RetryPolicy = { isWindowed: false, retryForMs: 3_000 };

export const SINGLE_ATTEMPT: RetryPolicy = { isWindowed: false, retryForMs: 0 };

/** The orderer may wait before it replies, which would occupy the window for seconds. */
export const longPoll = (resendMs: number): RetryPolicy => ({ isWindowed: false, resendMs });

/** Reads the copy of one orderer, so no retry can find undamaged data elsewhere. */
export const namedOrderer = (policy: RetryPolicy, resendMs: number): RetryPolicy => ({
  resendMs,
  ...policy,
  isWindowed: false,
  finalCode: 'DATA_DAMAGED',
});
