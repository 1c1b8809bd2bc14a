/** Polls for a condition that another process will make true. */
import { setTimeout as sleep } from 'node:timers/promises';

/** The interval grows, because polling takes CPU time away from the other process. */
const FIRST_WAIT_MS = 10;
const LONGEST_WAIT_MS = 100;

/** Polls `look` until it returns a value other than null, undefined or false, or times out. */
export async function until<T>(
  what: string,
  look: () => Promise<T | null | undefined | false> | T | null | undefined | false,
  timeoutMs = 15_000,
): Promise<T> {
  const deadlineMs = performance.now() + timeoutMs;
  for (let waitMs = FIRST_WAIT_MS; ; waitMs = Math.min(waitMs * 1.5, LONGEST_WAIT_MS)) {
    const found = await look();
    if (found !== null && found !== undefined && found !== false) return found;
    if (performance.now() > deadlineMs) throw new Error(`Waited ${timeoutMs} ms in vain: ${what}`);
    await sleep(waitMs);
  }
}
