/** Finds out that a write has failed or stalled, with messages for the operator who has to free space or replace a disk. */

import { StoreError } from './errors.ts';

/** The library rejects with a general error, and gives the cause later as another promise. */
export async function causeOf(error: unknown): Promise<unknown> {
  const commitError = (error as { commitError?: Promise<unknown> }).commitError;
  const cause = commitError?.then(
    () => error,
    (cause: unknown) => cause,
  );
  const patience = new Promise((elapsed) => setTimeout(() => elapsed(error), 100));
  return cause === undefined ? error : Promise.race([cause, patience]);
}

export function rejected(cause: unknown): StoreError {
  const why = cause instanceof Error ? cause.message : String(cause);
  const hint = why.startsWith('Input/output')
    ? '; this often means a full disk'
    : /file too large/i.test(why)
      ? '; the data file has reached the largest size that its file system or ulimit -f allows'
      : '';
  return new StoreError(
    'WRITE_FAILED',
    `A disk write failed (${why}${hint}). ` +
      'No later write is acknowledged, and this process must exit.',
    {},
    cause,
  );
}

export function stalled(stallMs: number): StoreError {
  return new StoreError(
    'WRITE_STALLED',
    `A write did not reach the disk within ${stallMs} ms. No later write is acknowledged, and this process must exit.`,
  );
}

const TICKS = 10;

/**
 * Reports a commit that takes too long.
 *
 * The allowed time is counted in ten ticks, because a timer alone cannot tell a stalled disk from a
 * stalled process: one that was suspended for a minute wakes up with its timer due and the commit's
 * completion still unread. It loses one tick that way, not the whole allowance.
 */
export function watch(allowedMs: number, stalled: () => void): () => void {
  let remaining = TICKS;
  let timer: NodeJS.Timeout;
  const tick = (): void => {
    if (remaining === 0) return stalled();
    remaining -= 1;
    timer = setTimeout(tick, allowedMs / TICKS);
  };
  tick();
  return () => clearTimeout(timer);
}
