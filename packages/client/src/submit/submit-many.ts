/**
 * Submits many transactions and yields their outcomes in input order, with backpressure on both
 * sides. Submissions are read only up to the concurrency limit, and each counts toward that limit
 * until the application has consumed its outcome.
 *
 * Reading and consuming are independent, so a slow input does not delay outcomes. Bulk loads and
 * benchmarks use this path, so it is a hand-written iterator rather than a generator. A known
 * outcome is returned without waiting, and each transaction costs only the one promise that `for
 * await` requires, with no timer and no copy.
 */

import type { OpenCalls } from '../call/open-calls.ts';
import { describeType, malformed } from '../checks.ts';
import type { Outcome, Pending } from './pending.ts';
import type { Submission } from './transactions.ts';

const OPEN_BYTES_MAX = 16 * 1024 * 1024;

/** The result of `ChannelClient.submitMany` for one transaction. */
export interface Submitted {
  readonly id: string;
  /** A receipt if `status` is 200. Otherwise a rejection, which may be `OUTCOME_UNKNOWN`. */
  readonly outcome: Outcome;
}

/** The input of `submitMany`. It is read with backpressure, so it can be of any size. */
export type Submissions = Iterable<Submission> | AsyncIterable<Submission>;

export type StartedSubmission = Pick<Pending, 'outcome' | 'bodyBytes'> & { readonly id: string };

/** Starts a submission. Calls `settled` when the outcome arrives, unless it is already known. */
export type StartSubmission = (submission: Submission, settled: () => void) => StartedSubmission;

/** Whether another submission may start, given the number and size of the open ones. */
export type HasRoom = (open: number, openBytes: number) => boolean;

/** Consumed outcomes are removed from the list in batches of this size. */
const CONSUMED_ITEMS_MAX = 4_000;

type Step = IteratorResult<Submitted, unknown>;

/** Returns the input's iterator. Rejects strings, which would be iterated by character. */
function iteratorOf(submissions: Submissions): Iterator<Submission> | AsyncIterator<Submission> {
  if (typeof submissions === 'object' && submissions !== null) {
    if (Symbol.asyncIterator in submissions) return submissions[Symbol.asyncIterator]();
    if (Symbol.iterator in submissions) return submissions[Symbol.iterator]();
  }
  throw malformed(
    `submitMany takes an iterable of { payload, id? }, not ${describeType(submissions)}.`,
  );
}

/** Wraps the submissions so that none is read until `ready` is fulfilled. */
export function readAfter(ready: Promise<unknown>, submissions: Submissions): Submissions {
  const input = iteratorOf(submissions);
  const next = () => input.next();
  let isReady = false;
  const markReady = () => {
    isReady = true;
  };
  ready.then(markReady, () => {});
  const iterator = {
    next: () => (isReady ? next() : ready.then(next)),
    return: async () => (await input.return?.()) ?? { done: true, value: undefined },
  };
  return { [Symbol.asyncIterator]: () => iterator } as AsyncIterable<Submission>;
}

export class OrderedSubmissions implements AsyncIterableIterator<Submitted> {
  readonly #begin: StartSubmission;
  readonly #hasCapacity: HasRoom;
  readonly #input: Iterator<Submission> | AsyncIterator<Submission>;
  readonly #settled = () => this.#serve();
  /** Submissions in input order. An item becomes null once its outcome is consumed. */
  #started: (StartedSubmission | null)[] = [];
  #head = 0;
  #openBytes = 0;
  readonly #waitingReaders: ((step: Promise<Step>) => void)[] = [];
  /** Whether a call of the input's `next` is running or its promise is pending. */
  #reading = false;
  #ended = false;
  #failure: { readonly error: unknown } | null = null;
  protected hasBegun = false;
  /** Called once, when the application first requests an outcome or stops iterating. */
  onBegin: () => void = () => {};
  /** Called when the application stops iterating. */
  onStop: () => void = () => {};
  /** Counts the iteration as one open call, from its first step to its end. */
  calls: OpenCalls | null = null;

  /** `hasRoom` is called before each submission is read. */
  constructor(submissions: Submissions, begin: StartSubmission, hasRoom: HasRoom) {
    this.#begin = begin;
    this.#hasCapacity = hasRoom;
    this.#input = iteratorOf(submissions);
  }

  [Symbol.asyncIterator](): this {
    return this;
  }

  #markBegun(): void {
    if (this.hasBegun) return;
    this.hasBegun = true;
    this.calls?.begin();
    this.onBegin();
  }

  #markFinished(): void {
    this.calls?.end();
    this.calls = null;
  }

  /** If the input fails, this rejects once, after yielding all earlier outcomes. */
  next(): Promise<Step> {
    this.#markBegun();
    const step =
      (this.#waitingReaders.length === 0 ? this.#step() : null) ??
      new Promise<Step>((resolve) => this.#waitingReaders.push(resolve));
    this.#read();
    return step;
  }

  /** The application has stopped iterating: open submissions continue, but no more are read. */
  async return(value?: unknown): Promise<Step> {
    this.#stop();
    return { done: true, value };
  }

  async throw(error?: unknown): Promise<Step> {
    this.#stop();
    throw error;
  }

  /**
   * Reads from the input, and then resolves pending `next` calls. Reading comes first because a
   * submission can be rejected immediately, which gives those calls an outcome.
   */
  #read(): void {
    if (this.#reading) return;
    this.#reading = true;
    try {
      while (this.#hasRoom()) {
        const result = this.#input.next();
        if ('then' in result) return void this.#readLater(result);
        this.#accept(result);
      }
    } catch (error) {
      this.#fail(error);
    }
    this.#reading = false;
    this.#serve();
  }

  async #readLater(result: Promise<IteratorResult<Submission>>): Promise<void> {
    try {
      this.#accept(await result);
    } catch (error) {
      this.#fail(error);
    }
    this.#reading = false;
    this.#read();
  }

  #accept(result: IteratorResult<Submission>): void {
    if (this.#ended) return;
    if (result.done === true) {
      this.#ended = true;
      return;
    }
    try {
      const begun = this.#begin(result.value, this.#settled);
      this.#started.push(begun);
      this.#openBytes += begun.bodyBytes;
    } catch (error) {
      this.#fail(error);
      this.#closeInput();
    }
  }

  #fail(error: unknown): void {
    if (this.#ended) return;
    this.#ended = true;
    this.#failure = { error };
  }

  #hasRoom(): boolean {
    const open = this.#started.length - this.#head;
    if (this.#ended || this.#openBytes >= OPEN_BYTES_MAX) return false;
    return this.#hasCapacity(open, this.#openBytes);
  }

  /**
   * Resolves pending `next` calls. Each consumed outcome frees capacity, so reading then resumes
   * without waiting for another call.
   */
  #serve(): void {
    let served = false;
    while (this.#waitingReaders.length > 0) {
      const step = this.#step();
      if (step === null) break;
      this.#waitingReaders.shift()!(step);
      served = true;
    }
    if (served) queueMicrotask(() => this.#read());
  }

  /** Returns the oldest submission's outcome or the end of iteration, or null if it must wait. */
  #step(): Promise<Step> | null {
    const head = this.#started[this.#head];
    if (head == null) return this.#ended ? this.#end() : null;
    if (head.outcome === null) return null;
    this.#forget(head);
    return Promise.resolve({ done: false, value: { id: head.id, outcome: head.outcome } });
  }

  #forget(head: StartedSubmission): void {
    this.#openBytes -= head.bodyBytes;
    this.#started[this.#head++] = null;
    if (this.#head < CONSUMED_ITEMS_MAX) return;
    this.#started = this.#started.slice(this.#head);
    this.#head = 0;
  }

  #end(): Promise<Step> {
    this.#markFinished();
    const failure = this.#failure;
    this.#failure = null;
    if (failure !== null) return Promise.reject(failure.error);
    return Promise.resolve({ done: true, value: undefined });
  }

  #stop(): void {
    this.#markBegun();
    this.#failure = null;
    this.#started = [];
    this.#head = 0;
    this.endInput();
    this.onStop();
    this.#markFinished();
  }

  /** Reads no more submissions. Those that were already read still yield their outcomes. */
  endInput(): void {
    const inputIsOpen = !this.#ended;
    this.#ended = true;
    this.#serve();
    if (inputIsOpen) this.#closeInput();
  }

  /** Ignores errors while closing, because the application already knows why the input closed. */
  #closeInput(): void {
    const close = async () => this.#input.return?.();
    close().catch(() => {});
  }
}
