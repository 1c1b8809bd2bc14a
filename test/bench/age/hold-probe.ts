/**
 * Preloaded into an orderer. Logs the CPU time that the main thread spends between two runs of a
 * short timer. Unlike the delay of the timer, this does not depend on the machine's other load.
 */
import { openSync, readSync, writeSync } from 'node:fs';
import { isMainThread } from 'node:worker_threads';

const INTERVAL_MS = 5;

if (isMainThread) {
  const file = openSync('/proc/thread-self/schedstat', 'r');
  const buffer = Buffer.alloc(64);
  const readCpuMs = (): number => {
    const length = readSync(file, buffer, 0, buffer.length, 0);
    return Number.parseInt(buffer.toString('latin1', 0, length), 10) / 1e6;
  };
  let previousMs = readCpuMs();
  setInterval(() => {
    const nowMs = readCpuMs();
    if (nowMs - previousMs > 1) writeSync(2, `hold-ms ${Math.ceil(nowMs - previousMs)}\n`);
    previousMs = nowMs;
  }, INTERVAL_MS).unref();
}
