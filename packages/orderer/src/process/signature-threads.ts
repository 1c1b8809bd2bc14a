/**
 * Verifies signatures of authors in threads of their own: the event loop orders, and libuv's pool is
 * busy with the commits of LMDB.
 *
 * Invariants: every call is answered, in the order of the calls, because followers step Raft in it; a
 * thread that ends is replaced, and its messages are verified again; without a call there is no thread.
 */
import type { KeyObject } from 'node:crypto';
import { availableParallelism } from 'node:os';
import { Worker } from 'node:worker_threads';
import {
  authorsOf,
  concatBytes,
  isCanonicalSignature,
  LedgerError,
  SIGNATURE_BYTES,
  type SignedMessage,
  toHex,
} from '@cairn/ledger';
import { keyObjectOf, nodeCrypto } from '@cairn/platform';
import { getOrMake } from '../get-or-make.ts';
import type { Signatures } from '../ports.ts';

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
  tasks: readonly Task[];
}

/** Two milliseconds of work: longer than a message to a thread takes, and short for those who wait. */
const BATCH = 32;
const KEYS_MAX = 1_000;

/** Plain JavaScript without a file, so that it runs from sources, from builds and from bundles. */
const PROGRAM = `
const { parentPort } = require('node:worker_threads');
const { verify } = require('node:crypto');
parentPort.on('message', ({ keys, keyAt, ends, bytes }) => {
  let start = 0;
  parentPort.postMessage(ends.map((end, at) => {
    const signature = bytes.subarray(start, start + ${SIGNATURE_BYTES});
    const message = bytes.subarray(start + ${SIGNATURE_BYTES}, end);
    start = end;
    return verify(null, message, keys[keyAt[at]], signature);
  }));
});`;

/** One buffer for all tasks, because each object is copied to the thread by itself. */
function packed(tasks: readonly Task[]) {
  const keys = [...new Set(tasks.map(({ key }) => key))];
  let end = 0;
  return {
    keys,
    keyAt: tasks.map(({ key }) => keys.indexOf(key)),
    ends: tasks.map(({ signed }) => {
      end += SIGNATURE_BYTES + signed.message.length;
      return end;
    }),
    bytes: concatBytes(...tasks.flatMap(({ signed }) => [signed.signature, signed.message])),
  };
}

export class SignatureThreads implements Signatures {
  readonly #threadsMax: number;
  readonly #program: string;
  readonly #threads = new Set<Thread>();
  /** Calls without an answer, the oldest first. */
  readonly #calls: Call[] = [];
  readonly #waiting: Task[] = [];
  readonly #keys = new Map<string, KeyObject | null>();
  #isClosed = false;

  constructor(threadsMax = Math.max(1, availableParallelism() - 1), program = PROGRAM) {
    this.#threadsMax = threadsMax;
    this.#program = program;
  }

  get threadIds(): readonly number[] {
    return Array.from(this.#threads, ({ worker }) => worker.threadId);
  }

  verify(signed: readonly SignedMessage[], done: Call['done']): void {
    const call: Call = { isValid: signed.map(() => false), left: signed.length, done };
    this.#calls.push(call);
    for (const [position, each] of signed.entries()) {
      const key = isCanonicalSignature(each.signature) ? this.#keyOf(each.author) : null;
      if (key === null) call.left -= 1;
      else this.#waiting.push({ call, position, signed: each, key });
    }
    this.#work();
    this.#answer();
  }

  /** Calls that have no answer yet get none. */
  async close(): Promise<void> {
    this.#isClosed = true;
    this.#calls.length = 0;
    this.#waiting.length = 0;
    await Promise.all(Array.from(this.#threads, ({ worker }) => worker.terminate()));
  }

  #work(): void {
    while (this.#waiting.length > 0) {
      const thread = this.#idleThread();
      if (thread === null) return;
      thread.tasks = this.#waiting.splice(0, BATCH);
      thread.worker.postMessage(packed(thread.tasks));
    }
  }

  #idleThread(): Thread | null {
    for (const thread of this.#threads) if (thread.tasks.length === 0) return thread;
    return this.#threads.size < this.#threadsMax ? this.#start() : null;
  }

  #end({ call, position }: Task, isValid: boolean): void {
    call.isValid[position] = isValid;
    call.left -= 1;
  }

  /** Null for a key that may not stand for an author. */
  #keyOf(author: Uint8Array): KeyObject | null {
    const read = (): KeyObject | null => {
      try {
        return keyObjectOf(author);
      } catch (error) {
        if (error instanceof LedgerError) return null;
        throw error;
      }
    };
    return getOrMake(this.#keys, toHex(author), read, KEYS_MAX);
  }

  #start(): Thread {
    const worker = new Worker(this.#program, { eval: true, execArgv: [] });
    worker.unref();
    const thread: Thread = { worker, tasks: [] };
    this.#threads.add(thread);
    worker.on('message', (isValid: readonly boolean[]) => {
      const { tasks } = thread;
      thread.tasks = [];
      for (const [at, task] of tasks.entries()) this.#end(task, isValid[at] === true);
      this.#work();
      this.#answer();
    });
    // "exit" follows.
    worker.on('error', () => {});
    worker.on('exit', () => this.#replace(thread));
    return thread;
  }

  #replace(thread: Thread): void {
    this.#threads.delete(thread);
    if (this.#isClosed) return;
    // What it ended with is verified in this one.
    for (const task of thread.tasks) this.#end(task, authorsOf(nodeCrypto).verify(task.signed));
    this.#work();
    this.#answer();
  }

  #answer(): void {
    while (this.#calls[0]?.left === 0) {
      const { done, isValid } = this.#calls.shift()!;
      done(isValid);
    }
  }
}
