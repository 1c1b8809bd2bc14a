/** Detects failed and stalled writes, and describes them for the operator. */

import { StoreError } from '../errors.ts';

/**
 * Returns the cause of a failed commit. lmdb-js rejects with a generic error, and delivers the
 * cause later through a second promise.
 */
export async function causeOf(error: unknown): Promise<unknown> {
  const commitError = (error as { commitError?: Promise<unknown> }).commitError;
  if (commitError === undefined) return error;
  const timeout = new Promise((elapsed) => setTimeout(() => elapsed(error), 100));
  return Promise.race([commitError.then(() => error), timeout]).catch((cause: unknown) => cause);
}

export function writeFailedError(cause: unknown): StoreError {
  const why = cause instanceof Error ? cause.message : String(cause);
  let hint = '';
  if (why.startsWith('Input/output')) hint = '; this often means a full disk';
  else if (/file too large/i.test(why)) {
    hint = '; the data file has reached the largest size that its file system or ulimit -f allows';
  }
  const message = `A disk write failed (${why}${hint}). No later write is acknowledged, and this process must exit.`;
  return new StoreError('WRITE_FAILED', message, {}, cause);
}

export function writeStalledError(stallMs: number): StoreError {
  return new StoreError(
    'WRITE_STALLED',
    `A write did not reach the disk within ${stallMs} ms. No later write is acknowledged, and this process must exit.`,
  );
}

const TIMEOUT_TICKS = 10;

/**
 * Calls `onStall` if a commit takes longer than `allowedMs`. Returns a function that cancels the
 * timeout.
 *
 * The time is counted in ten ticks, because a single timer cannot distinguish a stalled disk from a
 * suspended process. A process that resumes after a minute finds its timer due before it has seen
 * that the commit completed. With ticks, the suspension costs one tick instead of the whole
 * timeout.
 */
export function startWriteTimeout(allowedMs: number, onStall: () => void): () => void {
  let remaining = TIMEOUT_TICKS;
  let timer: NodeJS.Timeout;
  const tick = (): void => {
    if (remaining === 0) return onStall();
    remaining -= 1;
    timer = setTimeout(tick, allowedMs / TIMEOUT_TICKS);
  };
  tick();
  return () => clearTimeout(timer);
}
