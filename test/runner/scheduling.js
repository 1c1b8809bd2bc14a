/**
 * Linux may divide the CPU equally among sessions instead of threads (see "autogroup" in sched(7)).
 * Every server that a test starts has its own session, but all test files and their commands share
 * the runner's. On a saturated machine, they would together get no more time than a single orderer.
 */
import { readFileSync, writeFileSync } from 'node:fs';

const AUTOGROUP = '/proc/self/autogroup';
/** Twice the default weight, which is one share for each file that always runs (`FILES_MIN`). */
const SESSION_NICE = -3;

/** Raises the weight of this process's session until the process exits. Only root may do this. */
export function claimCpuShare() {
  try {
    const previousNice = Number(readFileSync(AUTOGROUP, 'utf8').split(' ').at(-1));
    if (!(previousNice > SESSION_NICE)) return;
    writeFileSync(AUTOGROUP, `${SESSION_NICE}`);
    process.on('exit', () => writeFileSync(AUTOGROUP, `${previousNice}`));
  } catch {
    // Without the feature or the privilege, the tests run with the share that they have.
  }
}
