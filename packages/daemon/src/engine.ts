/**
 * Tunes V8 for a long-running process that has a small heap and handles many large buffers.
 *
 * Blocks and frames live outside the heap, but V8 counts them when it schedules an old-generation
 * collection. With about 20 MB of objects and 100 MB of buffers per second, an untuned leader marks
 * its whole heap three to four times a second, which takes a fifth of its CPU time. In addition,
 * most orderer functions run only once per frame or block, so by default V8 optimizes them only
 * after minutes of full load, or after hundreds of sequential transactions. `npm run bench --
 * peers` measures both effects.
 */
import { getHeapStatistics, setFlagsFromString } from 'node:v8';

/** The target growth of the old generation between collections. V8 takes it as a percentage. */
const HEAP_GROWTH_BYTES = 64 * 1024 * 1024;
const HEAP_GROWTH_PERCENT_MIN = 100;
const HEAP_GROWTH_PERCENT_MAX = 1_000;
/** The growth percentage that suits the heap of a newly started orderer. */
const HEAP_GROWTH_PERCENT_INITIAL = 200;
const HEAP_SAMPLE_INTERVAL_MS = 1_000;
/**
 * The number of heap size samples. Under load, at least one of them is taken just after a
 * collection, so the smallest sample approximates the live heap.
 */
const HEAP_SAMPLE_COUNT = 15;

/**
 * V8 uses the fast Maglev compiler before TurboFan. These are the number of calls before Maglev
 * compiles a function, and the number of calls during which its argument types must be stable. The
 * V8 defaults are 400 and 500.
 */
const CALLS_BEFORE_MAGLEV = 30;
const TYPE_STABLE_CALLS_BEFORE_MAGLEV = 50;
/**
 * The number of calls before TurboFan compiles a function. The V8 default is 3,000. A value as low
 * as 300 usually reduces throughput under full load.
 */
const CALLS_BEFORE_TURBOFAN = 1_000;

/**
 * Without this flag, every 64 MiB of new buffers triggers a collection regardless of the heap's
 * limit, and V8 runs it inside whichever call allocated the last buffer.
 */
const GLOBAL_LIMIT_FLAG = '--external-memory-accounted-in-global-limit';

/** V8 prints a warning for any flag that it does not know. */
export const engineFlags: readonly string[] = [
  `--heap-growing-percent=${HEAP_GROWTH_PERCENT_INITIAL}`,
  // Requests that wait for a commit survive a collection, so V8 would allocate later ones in the
  // old generation, where they keep everything they refer to alive until a full collection.
  // This helps only as long as the HTTP server also keeps no request in a `WeakMap`.
  '--no-allocation-site-pretenuring',
  // The young generation holds too little to be worth waking several threads.
  '--no-parallel-scavenge',
  GLOBAL_LIMIT_FLAG,
  '--no-lazy-feedback-allocation',
  `--invocation-count-for-maglev=${CALLS_BEFORE_MAGLEV}`,
  `--minimum-invocations-after-ic-update=${TYPE_STABLE_CALLS_BEFORE_MAGLEV}`,
  `--invocation-count-for-turbofan=${CALLS_BEFORE_TURBOFAN}`,
];

export function heapGrowthPercent(survivingBytes: number): number {
  const percent = Math.round((100 * HEAP_GROWTH_BYTES) / survivingBytes);
  return Math.min(HEAP_GROWTH_PERCENT_MAX, Math.max(HEAP_GROWTH_PERCENT_MIN, percent));
}

/**
 * After any flag has changed, V8 rejects the cached code of each module that loads, which can add
 * 100 ms to a command. By this time, a command has either finished or loaded its modules.
 */
export const WORKAROUND_DELAY_MS = 2_000;

/**
 * Works around a crash in Node.js 26. Built-in functions such as `Buffer.compare` and `zlib.crc32`
 * move a small typed array off the heap, which can trigger a collection. If that collection
 * discards the caller's optimized code, V8 aborts with "Lazy deopt after a fast API call with
 * return value is unsupported". With the flag, such a call can still start a collection, but
 * completes one only if memory use is far beyond its limit.
 */
export function deferBufferCollections(): void {
  setTimeout(() => setFlagsFromString(GLOBAL_LIMIT_FLAG), WORKAROUND_DELAY_MS).unref();
}

/** Call this once, before any load, in a process that runs only an orderer, gateway or adapter. */
export function tuneEngine(): void {
  for (const flag of engineFlags) setFlagsFromString(flag);
  const usedBytes: number[] = [];
  setInterval(() => {
    usedBytes.push(getHeapStatistics().used_heap_size);
    if (usedBytes.length < HEAP_SAMPLE_COUNT) return;
    const percent = heapGrowthPercent(Math.min(...usedBytes.splice(0)));
    setFlagsFromString(`--heap-growing-percent=${percent}`);
  }, HEAP_SAMPLE_INTERVAL_MS).unref();
}
