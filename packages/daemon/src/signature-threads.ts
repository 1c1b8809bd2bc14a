/**
 * Verifies signatures in worker threads, because the event loop is busy ordering and the libuv pool
 * is busy with LMDB commits. The threads use libsodium if it is installed, and otherwise
 * `node:crypto`. They receive only keys and signatures on which both libraries agree.
 *
 * Invariants:
 * - Every call completes, in call order, because followers step Raft in the callback.
 * - If a thread exits, it is replaced and its messages are verified again.
 * - No thread starts before the first call, and all but one exit when they are idle.
 */
import type { KeyObject } from 'node:crypto';
import { availableParallelism } from 'node:os';
import { Worker } from 'node:worker_threads';
import {
  attempt,
  authorsOf,
  concatBytes,
  hasIdentityR,
  isCanonicalSignature,
  LedgerError,
  PUBLIC_KEY_BYTES,
  SIGNATURE_BYTES,
  type SignedMessage,
  toHex,
} from '@cairn/ledger';
import type { Signatures } from '@cairn/orderer/ports';
import { getOrCreate, keyObjectOf, nodeCrypto } from '@cairn/platform';
import { sodiumPath } from '@cairn/platform/sodium';
import { inlineWorkerOptions } from '@cairn/platform/system';

interface Call {
  readonly isValid: boolean[];
  left: number;
  readonly done: (isValid: readonly boolean[]) => void;
}

interface Task {
  readonly call: Call;
  readonly position: number;
  readonly signed: SignedMessage;
  readonly key: KeyObject;
}

interface Thread {
  readonly worker: Worker;
  /** Restarted whenever the thread finishes a batch. */
  readonly idleTimer: NodeJS.Timeout;
  tasks: readonly Task[];
}

/**
 * The number of signatures per batch, which is one or two milliseconds of work. That outweighs the
 * cost of messaging a thread, and adds little latency.
 */
const BATCH_SIZE = 32;
/**
 * With at least this many signatures queued, as during catch-up, throughput matters more than
 * latency. One more thread is used, and batches grow so that threads stay busy while the event loop
 * processes earlier results.
 */
const BACKLOG_THRESHOLD = 1_024;
const BACKLOG_BATCH_SIZE = 512;
/**
 * The event loop gets a turn after this many results. Their callbacks may process a block for each
 * result, and the threads can finish several batches in the meantime.
 */
const RESULTS_PER_TURN = 512;
const CACHED_KEYS_MAX = 1_000;
/** Each thread has its own heap, and a single event loop has to supply all of them with work. */
const THREADS_MAX = 8;
const IDLE_EXIT_MS = 30_000;

/** Inline JavaScript, so that the worker runs the same from sources, builds and bundles. */
const WORKER_SOURCE = `
const { parentPort, workerData: sodiumPath } = require('node:worker_threads');
const { verify } = require('node:crypto');
const sodium = sodiumPath === null ? null : require(sodiumPath);
parentPort.on('message', ({ keys, keyAt, ends, bytes }) => {
  let start = 0;
  parentPort.postMessage(ends.map((end, at) => {
    const author = bytes.subarray(start, (start += ${PUBLIC_KEY_BYTES}));
    const signature = bytes.subarray(start, (start += ${SIGNATURE_BYTES}));
    const message = bytes.subarray(start, end);
    start = end;
    return sodium === null
      ? verify(null, message, keys[keyAt[at]], signature)
      : sodium.crypto_sign_verify_detached(signature, message, author);
  }));
});`;

/** Packs all tasks into one buffer, because each object is copied to the thread separately. */
function packTasks(tasks: readonly Task[]) {
  const keys = [...new Set(tasks.map(({ key }) => key))];
  let end = 0;
  return {
    keys,
    keyAt: tasks.map(({ key }) => keys.indexOf(key)),
    ends: tasks.map(({ signed }) => {
      end += PUBLIC_KEY_BYTES + SIGNATURE_BYTES + signed.message.length;
      return end;
    }),
    bytes: concatBytes(
      ...tasks.flatMap(({ signed }) => [signed.author, signed.signature, signed.message]),
    ),
  };
}

/** Lets tests replace the code of the threads. */
interface ThreadCode {
  readonly program?: string;
  readonly findSodium?: () => string | null;
}

export class SignatureThreads implements Signatures {
  readonly #threadsMax: number;
  readonly #backlogThreadsMax: number;
  readonly #program: string;
  readonly #findSodium: () => string | null;
  readonly #threads = new Set<Thread>();
  /** Pending calls, oldest first. */
  readonly #calls: Call[] = [];
  readonly #waiting: Task[] = [];
  readonly #keys = new Map<string, KeyObject | null>();
  #deliveredCount = 0;
  #isClosed = false;

  /** By default, one core is left for the event loop unless there is a backlog. */
  constructor(
    threadsMax?: number,
    { program = WORKER_SOURCE, findSodium = sodiumPath }: ThreadCode = {},
  ) {
    this.#threadsMax = Math.min(THREADS_MAX, threadsMax ?? Math.max(1, availableParallelism() - 1));
    this.#backlogThreadsMax = Math.min(THREADS_MAX, threadsMax ?? availableParallelism());
    this.#program = program;
    this.#findSodium = findSodium;
  }

  get threadIds(): readonly number[] {
    return Array.from(this.#threads, ({ worker }) => worker.threadId);
  }

  verify(signed: readonly SignedMessage[], done: Call['done']): void {
    const call: Call = { isValid: signed.map(() => false), left: signed.length, done };
    this.#calls.push(call);
    for (const [position, each] of signed.entries()) {
      // A leader never admits a signature on which versions of Node.js disagree. A follower verifies
      // a failed signature again on the main thread, so it still accepts one in a valid block.
      const isPlain = isCanonicalSignature(each.signature) && !hasIdentityR(each.signature);
      const key = isPlain ? this.#keyOf(each.author) : null;
      if (key === null) call.left -= 1;
      else this.#waiting.push({ call, position, signed: each, key });
    }
    this.#work();
    this.#deliverResults();
  }

  /** Stops all threads. Pending calls never complete. */
  async close(): Promise<void> {
    this.#isClosed = true;
    this.#calls.length = 0;
    this.#waiting.length = 0;
    await Promise.all(Array.from(this.#threads, ({ worker }) => worker.terminate()));
  }

  #work(): void {
    while (this.#waiting.length > 0) {
      const hasBacklog = this.#waiting.length >= BACKLOG_THRESHOLD;
      const thread = this.#idleThread(hasBacklog ? this.#backlogThreadsMax : this.#threadsMax);
      if (thread === null) return;
      thread.tasks = this.#waiting.splice(0, hasBacklog ? BACKLOG_BATCH_SIZE : BATCH_SIZE);
      thread.worker.postMessage(packTasks(thread.tasks));
    }
  }

  /** Returns null if `busyMax` threads are already working. */
  #idleThread(busyMax: number): Thread | null {
    const idle = [...this.#threads].filter(({ tasks }) => tasks.length === 0);
    return this.#threads.size - idle.length < busyMax ? (idle[0] ?? this.#start()) : null;
  }

  #end({ call, position }: Task, isValid: boolean): void {
    call.isValid[position] = isValid;
    call.left -= 1;
  }

  /** Returns null if the key is not a valid public key. */
  #keyOf(author: Uint8Array): KeyObject | null {
    const read = (): KeyObject | null => {
      const key = attempt(() => keyObjectOf(author));
      return key instanceof LedgerError ? null : key;
    };
    return getOrCreate(this.#keys, toHex(author), read, CACHED_KEYS_MAX);
  }

  #start(): Thread {
    const workerData = this.#findSodium();
    const worker = new Worker(this.#program, { ...inlineWorkerOptions(), workerData });
    const idleTimer = setTimeout(() => this.#retire(thread), IDLE_EXIT_MS).unref();
    const thread: Thread = { worker, idleTimer, tasks: [] };
    this.#threads.add(thread);
    worker.on('message', (isValid: readonly boolean[]) => {
      const { tasks } = thread;
      thread.tasks = [];
      idleTimer.refresh();
      for (const [at, task] of tasks.entries()) this.#end(task, isValid[at] === true);
      this.#work();
      this.#deliverResults();
    });
    // The "exit" event follows and handles the failure.
    worker.on('error', () => {});
    worker.on('exit', () => this.#replace(thread));
    return thread;
  }

  /** The last thread stays, so that an occasional call does not wait for a thread to start. */
  #retire(thread: Thread): void {
    if (thread.tasks.length > 0 || this.#threads.size === 1) return;
    this.#threads.delete(thread);
    void thread.worker.terminate();
  }

  #replace(thread: Thread): void {
    clearTimeout(thread.idleTimer);
    this.#threads.delete(thread);
    if (this.#isClosed) return;
    // Verify the failed thread's last batch on this thread.
    for (const task of thread.tasks) this.#end(task, authorsOf(nodeCrypto).verify(task.signed));
    this.#work();
    this.#deliverResults();
  }

  #deliverResults(): void {
    while (this.#calls[0]?.left === 0 && this.#deliveredCount < RESULTS_PER_TURN) {
      const { done, isValid } = this.#calls.shift()!;
      this.#deliveredCount += isValid.length;
      if (this.#deliveredCount >= RESULTS_PER_TURN) setImmediate(this.#resumeDelivery);
      done(isValid);
    }
  }

  readonly #resumeDelivery = (): void => {
    this.#deliveredCount = 0;
    this.#deliverResults();
  };
}
