/**
 * The delay before the next attempt.
 *
 * Jitter spreads the retries of clients whose channel has just lost its leader. A refusal's
 * `retryAfterMs` is extended by up to a quarter, never shortened.
 */

import type { Random } from '@cairn/platform';

const BACKOFF_MS_MIN = 50;
const BACKOFF_MS_MAX = 500;

/** `attempt` counts from 1. `retryAfterMs` is null if the refusal names no delay. */
export function backoffMs(random: Random, attempt: number, retryAfterMs: number | null): number {
  if (retryAfterMs !== null) return retryAfterMs + random.below(Math.ceil(retryAfterMs / 4) + 1);
  const ceilingMs = Math.min(BACKOFF_MS_MAX, BACKOFF_MS_MIN * 2 ** Math.min(attempt, 10));
  return BACKOFF_MS_MIN + random.below(ceilingMs - BACKOFF_MS_MIN + 1);
}
