/**
 * Pure functions that decide when and where a frame is resent. `retry-decision.ts` decides which of its
 * submissions are resent.
 *
 *   event         meaning                            next attempt goes to         pause
 *   ------------  ---------------------------------  ---------------------------  ------
 *   reply         every transaction has a result     the same orderer             requested
 *   reply         the entire frame was rejected      the current leader           requested
 *   tooLarge      too many transactions              the same orderer, in halves  none
 *   noReply       no reply, or the leader changed    the leader, by name          none
 *   newLeader     the leader changed during a pause  the leader, by name          none
 *   disconnected  the connection was lost            the same orderer, in parts   jitter
 *   noResponders  the subject has no subscriber      the current leader           leader
 *
 * The values in the last column are described at `PauseKind`.
 *
 * A leader is addressed by name because the previous leader may only be paused, and may still be in
 * the queue group.
 */
import type { Random } from '@cairn/platform/clock';
import { ATTEMPT_TIMEOUT_MS } from '../limits.ts';
import { backoffMs } from '../retry/backoff.ts';

/** The timeout doubles after each attempt without a reply, up to this limit. */
const ATTEMPT_TIMEOUT_MS_MAX = 4_000;
/** The decay factor that is applied to `slowestMs` on each reply. */
const LATENCY_DECAY = 0.95;
/** A lost connection divides the size of a frame by this factor, down to `FRAME_BYTES_MIN`. */
const FRAME_SHRINK_FACTOR = 4;
const FRAME_BYTES_MIN = 32 * 1024;
/** With Cairn's settings, NATS may drop a connection that takes two seconds to upload a message. */
const UPLOAD_MS_MAX = 1_500;
const UNLIMITED = Number.POSITIVE_INFINITY;

/** Routing information learned from earlier attempts, shared by all frames of the channel. */
export interface Route {
  /** The orderer to address by name, or null to address the current leader. */
  readonly orderer: string | null;
  /**
   * The maximum number of transactions per frame. It is lowered when a frame is rejected as too
   * large, and reset when the leader or the connection is lost.
   */
  readonly transactionsMax: number;
  /**
   * The maximum size of a frame. It is lowered when the connection is lost, because the frame may
   * be too large for a slow link, and raised when a reply proves that the link is fast enough.
   */
  readonly bodyBytesMax: number;
  /** The highest recent reply latency, with exponential decay. */
  readonly slowestMs: number;
}

export const FIRST_ROUTE: Route = {
  orderer: null,
  transactionsMax: UNLIMITED,
  bodyBytesMax: UNLIMITED,
  slowestMs: 0,
};

export type FrameEvent =
  | {
      readonly kind: 'reply';
      readonly bytes: number;
      readonly tookMs: number;
      readonly isRejected: boolean;
    }
  | { readonly kind: 'tooLarge'; readonly transactions: number }
  /** `orderer` is the target of the attempt. `leader` is null if no leader is known. */
  | { readonly kind: 'noReply'; readonly orderer: string | null; readonly leader: string | null }
  | { readonly kind: 'newLeader'; readonly leader: string }
  | { readonly kind: 'disconnected'; readonly bytes: number }
  | { readonly kind: 'noResponders' };

/**
 * `jitter` is a randomized backoff that grows with the number of attempts. `requested` uses the
 * delay in the rejection, and falls back to `jitter`. `leader` is like `jitter`, but ends as soon
 * as the channel has a new leader.
 */
export type PauseKind = 'none' | 'jitter' | 'requested' | 'leader';

export interface NextAttempt {
  readonly route: Route;
  /** The number of consecutive attempts of this frame that timed out on the same orderer. */
  readonly timeouts: number;
  readonly pause: PauseKind;
}

export function nextAttempt(event: FrameEvent, route: Route, timeouts: number): NextAttempt {
  switch (event.kind) {
    case 'reply': {
      const orderer = event.isRejected ? null : route.orderer;
      const slowestMs = Math.max(event.tookMs, route.slowestMs * LATENCY_DECAY);
      const provenBytes = Math.floor((event.bytes * UPLOAD_MS_MAX) / Math.max(1, event.tookMs));
      const bodyBytesMax = Math.max(route.bodyBytesMax, provenBytes);
      return {
        route: { ...route, orderer, bodyBytesMax, slowestMs },
        timeouts: 0,
        pause: 'requested',
      };
    }
    case 'tooLarge': {
      const half = Math.max(1, Math.floor(event.transactions / 2));
      // The rejection of an earlier, larger frame may arrive after that of a smaller one.
      const transactionsMax = Math.min(half, route.transactionsMax);
      return { route: { ...route, transactionsMax }, timeouts, pause: 'none' };
    }
    case 'noReply': {
      const successive = event.leader === event.orderer ? timeouts + 1 : 0;
      return { route: { ...route, orderer: event.leader }, timeouts: successive, pause: 'none' };
    }
    case 'newLeader':
      return { route: { ...route, orderer: event.leader }, timeouts, pause: 'none' };
    case 'disconnected': {
      const partBytes = Math.max(FRAME_BYTES_MIN, Math.ceil(event.bytes / FRAME_SHRINK_FACTOR));
      const bodyBytesMax = Math.min(
        route.bodyBytesMax,
        event.bytes > partBytes ? partBytes : UNLIMITED,
      );
      return {
        route: { ...route, transactionsMax: UNLIMITED, bodyBytesMax },
        timeouts,
        pause: 'jitter',
      };
    }
    case 'noResponders':
      return { route: { ...FIRST_ROUTE, slowestMs: route.slowestMs }, timeouts, pause: 'leader' };
  }
}

/** `retryAfterMs` is the longest delay that any rejection requested, or null. */
export function pauseMs(
  random: Random,
  pause: PauseKind,
  attempts: number,
  retryAfterMs: number | null,
): number {
  if (pause === 'none') return 0;
  return backoffMs(random, attempts, pause === 'requested' ? retryAfterMs : null);
}

/**
 * Returns the silence after which a frame is resent. It exceeds the recent latency, because a resend
 * would only lengthen the queue. It grows after each timeout, because an orderer that is merely
 * slow would have to repeat the work. It is capped by the latest deadline among the submissions
 * (`remainingMs`), because the frame occupies the window until the attempt ends.
 */
export function attemptTimeoutMs(route: Route, timeouts: number, remainingMs: number): number {
  const firstMs = Math.max(ATTEMPT_TIMEOUT_MS, 3 * route.slowestMs);
  const patienceMs = Math.min(firstMs * 2 ** timeouts, ATTEMPT_TIMEOUT_MS_MAX);
  return Math.max(ATTEMPT_TIMEOUT_MS, Math.min(patienceMs, remainingMs));
}
