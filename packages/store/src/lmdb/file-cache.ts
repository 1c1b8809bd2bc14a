/**
 * Implements the `PageCache` port for a data file. Prefetching has its own worker threads, because
 * the write-ahead log and LMDB's commits must never wait for one of libuv's.
 *
 * Invariants:
 * - Every prefetch completes until `close`, even if its thread fails.
 * - No thread starts before the first prefetch, and idle threads exit.
 */
import { Worker } from 'node:worker_threads';
import { inlineWorkerOptions } from '@cairn/platform/system';
import type { CachedRange, PageCache } from '../disk.ts';
import { createWalk, type WalkRequest } from './prefetch-walk.ts';

/**
 * Each thread has one read in flight. At 1.3 ms per read, two threads use half of a volume with
 * 3,000 IOPS, and leave the rest for writes.
 */
const THREADS_MAX = 2;
const IDLE_EXIT_MS = 30_000;
/** A lasting fault would otherwise be reported for every cold read. */
const REPORT_INTERVAL_MS = 60_000;
/** A shorter read costs less than prefetching it. */
const SLOW_READ_MS = 0.25;

const PROGRAM = `
const { readSync } = require('node:fs');
const { parentPort, workerData: { file, pageBytes } } = require('node:worker_threads');
const readAt = (target, position) => readSync(file, target, 0, target.length, position);
const walk = (${createWalk})(readAt, pageBytes);
parentPort.on('message', (request) => {
  const startMs = performance.now();
  const { first, last } = walk(request);
  parentPort.postMessage({ first, last, wasCached: performance.now() - startMs < ${SLOW_READ_MS} });
});
`;

interface Prefetch {
  readonly key: string;
  readonly done: (range: CachedRange) => void;
}

interface Thread {
  readonly worker: Worker;
  /** In the order in which the thread replies. */
  readonly pending: Prefetch[];
}

const skip = ({ key, done }: Prefetch): void => done({ first: key, last: key });

export class FileCache implements PageCache {
  blockedMs = 0;
  readonly #workerData: { readonly file: number; readonly pageBytes: number };
  readonly #threads = new Set<Thread>();
  readonly #onError: (error: unknown) => void;
  #reportedAtMs = Number.NEGATIVE_INFINITY;
  #majorFaults = 0;
  #isClosed = false;

  constructor(file: number, pageBytes: number, onError: (error: unknown) => void = () => {}) {
    this.#onError = onError;
    this.#workerData = { file, pageBytes };
  }

  /** Counts a slow read only if a page fault explains it, because a busy CPU delays reads too. */
  noteRead(elapsedMs: number): void {
    if (elapsedMs < SLOW_READ_MS) return;
    const { majorPageFault } = process.resourceUsage();
    if (majorPageFault > this.#majorFaults) this.blockedMs += elapsedMs;
    this.#majorFaults = majorPageFault;
  }

  prefetch(key: string, recordsMax: number, done: Prefetch['done']): void {
    if (this.#isClosed) return;
    const thread = this.#leastBusyThread();
    if (thread === null) return void setImmediate(skip, { key, done });
    thread.pending.push({ key, done });
    thread.worker.postMessage({ key, recordsMax } satisfies WalkRequest);
  }

  /** Resolves once no thread uses the file descriptor. */
  async close(): Promise<void> {
    this.#isClosed = true;
    for (const { pending } of this.#threads) pending.length = 0;
    await Promise.all([...this.#threads].map(({ worker }) => worker.terminate()));
  }

  #leastBusyThread(): Thread | null {
    const [best = null] = [...this.#threads].sort((a, b) => a.pending.length - b.pending.length);
    if (best?.pending.length === 0 || this.#threads.size >= THREADS_MAX) return best;
    try {
      return this.#startThread();
    } catch (error) {
      // The process has reached its limit on threads or memory. Reads still work, but may block.
      this.#report(error);
      return best;
    }
  }

  #report(error: unknown): void {
    if (performance.now() - this.#reportedAtMs < REPORT_INTERVAL_MS) return;
    this.#reportedAtMs = performance.now();
    this.#onError(error);
  }

  #startThread(): Thread {
    const worker = new Worker(PROGRAM, { ...inlineWorkerOptions(), workerData: this.#workerData });
    const thread: Thread = { worker, pending: [] };
    const idleTimer = setInterval(() => {
      if (thread.pending.length > 0) return;
      this.#threads.delete(thread);
      void worker.terminate();
    }, IDLE_EXIT_MS).unref();
    worker.on('message', (range: CachedRange) => {
      idleTimer.refresh();
      thread.pending.shift()?.done(range);
    });
    // An error is followed by "exit".
    worker.on('error', (error) => this.#report(error));
    worker.on('exit', () => {
      clearInterval(idleTimer);
      this.#threads.delete(thread);
      for (const prefetch of thread.pending.splice(0)) skip(prefetch);
    });
    worker.unref();
    this.#threads.add(thread);
    return thread;
  }
}
