/**
 * Computes the delay before a retry.
 *
 * Jitter spreads out the retries of clients whose channel has just lost its leader. A server's
 * `retryAfterMs` is extended by up to a quarter, and never shortened.
 */

import type { Random } from '@cairn/platform/clock';

const BACKOFF_MS_MIN = 50;
const BACKOFF_MS_MAX = 500;

/** `attempt` starts at 1. `retryAfterMs` is null if the rejection did not specify a delay. */
export function backoffMs(random: Random, attempt: number, retryAfterMs: number | null): number {
  if (retryAfterMs !== null) return retryAfterMs + random.below(Math.ceil(retryAfterMs / 4) + 1);
  const ceilingMs = Math.min(BACKOFF_MS_MAX, BACKOFF_MS_MIN * 2 ** Math.min(attempt, 10));
  return BACKOFF_MS_MIN + random.below(ceilingMs - BACKOFF_MS_MIN + 1);
}
