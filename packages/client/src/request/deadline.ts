/** Applies the caller's `timeoutMs` and `signal` to calls that take more than one request. */
import type { Clock } from '@cairn/platform/clock';
import { cairnError } from '@cairn/transport';
import type { ReadOptions } from '../options.ts';
import { reasonOf, withManyListeners } from './signals.ts';

/** Lets a request that has the same deadline fail first, because its error is more specific. */
const GRACE_MS = 100;

/** Returns options whose `timeoutMs` counts down, so that successive requests share a deadline. */
export function countDown(clock: Clock, { timeoutMs, signal }: ReadOptions): ReadOptions {
  if (timeoutMs === undefined) return { signal };
  const deadlineMs = clock.monotonicMs() + timeoutMs;
  return {
    signal,
    get timeoutMs() {
      return Math.max(1, deadlineMs - clock.monotonicMs());
    },
  };
}

/**
 * Waits for `work`, but rejects at the caller's signal or timeout. Use it for work that several
 * calls share, such as fetching the genesis block, which one caller must not cancel for the others.
 * The work continues, so it must not write anything.
 */
export function waitWithin<T>(clock: Clock, options: ReadOptions, work: Promise<T>): Promise<T> {
  const { timeoutMs, signal } = options;
  if (timeoutMs === undefined && signal === undefined) return work;
  return new Promise((resolve, reject) => {
    const release = () => {
      timer?.cancel();
      signal?.removeEventListener('abort', abort);
    };
    const fail = (error: unknown) => {
      release();
      reject(error);
    };
    const abort = () => fail(reasonOf(signal!));
    const expire = () => fail(cairnError('NO_ANSWER', { message: TIMED_OUT }));
    const timer = timeoutMs === undefined ? null : clock.after(timeoutMs + GRACE_MS, expire);
    work.then((value) => {
      release();
      resolve(value);
    }, fail);
    if (signal?.aborted) abort();
    else if (signal !== undefined) withManyListeners(signal).addEventListener('abort', abort);
  });
}

const TIMED_OUT =
  'The data could not be fetched and verified in time. Retry; if it persists, see `cairn status`.';
