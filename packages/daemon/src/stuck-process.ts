/**
 * Kills a process that has a thread blocked on an unresponsive disk.
 *
 * `process.exit` waits for the blocked thread, and even logging may block on the disk. The kill
 * therefore comes from a separate worker thread, which does not depend on the main thread.
 */
import { Worker } from 'node:worker_threads';
import { inlineWorkerOptions } from '@cairn/platform/system';

const KILL_DELAY_MS = 2_000;

/** Kills the process after `KILL_DELAY_MS`, which leaves enough time to disconnect from NATS. */
export function killSoon(): void {
  const program = `setTimeout(() => process.kill(process.pid, 'SIGKILL'), ${KILL_DELAY_MS});`;
  new Worker(program, inlineWorkerOptions()).unref();
}
