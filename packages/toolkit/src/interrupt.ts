/** Ctrl-C as a promise, for work that cannot look at a signal itself. */
import { setTimeout as delay } from 'node:timers/promises';
import { interrupted } from './errors.ts';

/** The work's result, or a rejection with exit code 130 at once when the signal is aborted. */
export async function unlessInterrupted<T>(signal: AbortSignal, work: Promise<T>): Promise<T> {
  if (signal.aborted) {
    work.catch(() => {});
    throw interrupted();
  }
  let onAbort = (): void => {};
  const aborted = new Promise<never>((_resolve, reject) => {
    onAbort = () => reject(interrupted());
    signal.addEventListener('abort', onAbort, { once: true });
  });
  try {
    return await Promise.race([work, aborted]);
  } finally {
    signal.removeEventListener('abort', onAbort);
  }
}

/** Keeps the process alive until the signal is aborted. */
export async function untilInterrupted(signal: AbortSignal): Promise<void> {
  while (!signal.aborted) await delay(60_000, undefined, { signal }).catch(() => {});
}
