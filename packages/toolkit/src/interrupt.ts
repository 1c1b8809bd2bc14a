/** Handles Ctrl-C for work that does not accept an abort signal. */

import { interrupted } from './errors.ts';
import { pause } from './until.ts';

/** Returns the result of `work`, or rejects with exit code 130 as soon as the signal is aborted. */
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
  while (!signal.aborted) await pause(60_000, signal);
}
