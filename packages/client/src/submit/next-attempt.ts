/**
 * When and where a frame is sent again, as pure functions. `verdict.ts` says which of its
 * submissions are.
 *
 *   event         what has happened                     the next attempt goes to   after the pause
 *   ------------  ------------------------------------  -------------------------  ---------------
 *   reply         there is an answer to each            the same orderer           asked
 *   reply         the whole frame is refused            whichever orderer leads    asked
 *   tooLarge      it has too many transactions          the same, in halves        none
 *   unanswered    no reply came, or another one leads   the leader, by its name    none
 *   newLeader     another one leads during a pause      the leader, by its name    none
 *   disconnected  the connection was lost               the same orderer           jitter
 *   noResponders  nobody listens on the subject         whichever orderer leads    leader
 *
 * A leader is addressed by its name because the one before may only be paused, and still be in the
 * queue group.
 */
import type { Random } from '@cairn/platform';
import { backoffMs } from '../backoff.ts';
import { ATTEMPT_TIMEOUT_MS } from '../limits.ts';

/** After an attempt without an answer the next timeout is twice as long, up to this. */
const ATTEMPT_TIMEOUT_MS_MAX = 4_000;
/** Share of the slowest reply's time that still counts at the next reply. */
const REMEMBERED_PER_REPLY = 0.95;
const UNLIMITED = Number.POSITIVE_INFINITY;

/** What earlier attempts have shown, which holds for all frames of the channel. */
export interface Route {
  /** Null: requests go to the present leader, whichever orderer that is. */
  readonly orderer: string | null;
  /** Set after a frame was refused as too large, until the leader or the connection is lost. */
  readonly transactionsMax: number;
  /** The longest time that a recent reply took; older ones count less and less. */
  readonly slowestMs: number;
}

export const FIRST_ROUTE: Route = { orderer: null, transactionsMax: UNLIMITED, slowestMs: 0 };

export type FrameEvent =
  | { readonly kind: 'reply'; readonly tookMs: number; readonly isRefused: boolean }
  | { readonly kind: 'tooLarge'; readonly transactions: number }
  /** `orderer` is where the attempt went. `leader` is null if none is known. */
  | { readonly kind: 'unanswered'; readonly orderer: string | null; readonly leader: string | null }
  | { readonly kind: 'newLeader'; readonly leader: string }
  | { readonly kind: 'disconnected' | 'noResponders' };

/**
 * `jitter` grows with the number of attempts. `asked` is as long as a refusal asks for, and
 * otherwise like `jitter`. `leader` is like `jitter`, but ends as soon as the channel has a new
 * leader.
 */
export type PauseKind = 'none' | 'jitter' | 'asked' | 'leader';

export interface NextAttempt {
  readonly route: Route;
  /** Successive attempts of the frame that the same orderer has left without an answer. */
  readonly timeouts: number;
  readonly pause: PauseKind;
}

export function nextAttempt(event: FrameEvent, route: Route, timeouts: number): NextAttempt {
  switch (event.kind) {
    case 'reply': {
      const orderer = event.isRefused ? null : route.orderer;
      const slowestMs = Math.max(event.tookMs, route.slowestMs * REMEMBERED_PER_REPLY);
      return { route: { ...route, orderer, slowestMs }, timeouts: 0, pause: 'asked' };
    }
    case 'tooLarge': {
      const half = Math.max(1, Math.floor(event.transactions / 2));
      // The refusal of an earlier and larger frame may come later.
      const transactionsMax = Math.min(half, route.transactionsMax);
      return { route: { ...route, transactionsMax }, timeouts, pause: 'none' };
    }
    case 'unanswered': {
      const successive = event.leader === event.orderer ? timeouts + 1 : 0;
      return { route: { ...route, orderer: event.leader }, timeouts: successive, pause: 'none' };
    }
    case 'newLeader':
      return { route: { ...route, orderer: event.leader }, timeouts, pause: 'none' };
    case 'disconnected':
      return { route: { ...route, transactionsMax: UNLIMITED }, timeouts, pause: 'jitter' };
    case 'noResponders':
      return { route: { ...FIRST_ROUTE, slowestMs: route.slowestMs }, timeouts, pause: 'leader' };
  }
}

/** `retryAfterMs` is the longest delay that a refusal has asked for, or null. */
export function pauseMs(
  random: Random,
  pause: PauseKind,
  attempts: number,
  retryAfterMs: number | null,
): number {
  if (pause === 'none') return 0;
  return backoffMs(random, attempts, pause === 'asked' ? retryAfterMs : null);
}

/**
 * An attempt waits longer than recent replies took, because a repeated frame would only add to the
 * queue. It waits longer after each missing reply, because an orderer that is only slow would have
 * to do everything again. It waits no longer than the most patient submission (`remainingMs`),
 * because the frame keeps its place in the window until then.
 */
export function attemptTimeoutMs(route: Route, timeouts: number, remainingMs: number): number {
  const firstMs = Math.max(ATTEMPT_TIMEOUT_MS, 3 * route.slowestMs);
  const patienceMs = Math.min(firstMs * 2 ** timeouts, ATTEMPT_TIMEOUT_MS_MAX);
  return Math.max(ATTEMPT_TIMEOUT_MS, Math.min(patienceMs, remainingMs));
}
