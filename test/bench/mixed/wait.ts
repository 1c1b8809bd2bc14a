/** Waits for a condition on a machine that may be overloaded. */
import { setTimeout as sleep } from 'node:timers/promises';

/** Only ends a run that is stuck. */
const TIMEOUT_MS = 600_000;
const POLL_MS = 250;

export async function waitUntil(goal: string, isMet: () => Promise<boolean>): Promise<void> {
  const deadlineMs = performance.now() + TIMEOUT_MS;
  while (!(await isMet())) {
    if (performance.now() > deadlineMs) throw new Error(`Timed out waiting until ${goal}.`);
    await sleep(POLL_MS);
  }
}
