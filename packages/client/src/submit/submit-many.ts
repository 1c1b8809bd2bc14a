/**
 * Submits many transactions and yields their outcomes in input order, with back-pressure on both
 * sides: only as many submissions are read as may be open at once, and each stays open until the
 * application has taken its outcome.
 *
 * Reading and taking are independent, so a slow input does not hold back outcomes. This is the path
 * of bulk loads and benchmarks, so it is an iterator object and not a generator: a known outcome is
 * returned without a wait, and each transaction costs one promise, which `for await` requires, but
 * no timer and no copy.
 */
import type { Clock, Random } from '@cairn/platform';
import { backoffMs } from '../backoff.ts';
import { kindOf, malformed } from '../checks.ts';
import { isReceipt, type Outcome, type Pending } from './pending.ts';
import type { Submission } from './transactions.ts';

const OPEN_BYTES_MAX = 16 * 1024 * 1024;

export interface Submitted {
  readonly id: string;
  /** `status` 200: a receipt; otherwise a refusal, also when the outcome is unknown. */
  readonly outcome: Outcome;
}

/** An async iterable is read only as far as there is room, so a file of any size can be submitted. */
export type Submissions = Iterable<Submission> | AsyncIterable<Submission>;

export type Begun = Pick<Pending, 'outcome' | 'bodyBytes'> & { readonly id: string };

/** `settled` is called when the outcome arrives, but not if it is known at once. */
export type Begin = (submission: Submission, settled: () => void) => Begun;

/** Whether another submission may begin while so many, of so many bytes, are open. */
export type HasRoom = (open: number, openBytes: number) => boolean;

/** Taken outcomes are removed from the list in groups of this size. */
const TAKEN_MAX = 4_000;

type Step = IteratorResult<Submitted, unknown>;

/** Refuses text, too, which would be iterated over by letters. */
function iteratorOf(submissions: Submissions): Iterator<Submission> | AsyncIterator<Submission> {
  if (typeof submissions === 'object' && submissions !== null) {
    if (Symbol.asyncIterator in submissions) return submissions[Symbol.asyncIterator]();
    if (Symbol.iterator in submissions) return submissions[Symbol.iterator]();
  }
  throw malformed(`submitMany takes an iterable of { payload, id? }, not ${kindOf(submissions)}.`);
}

/** The same submissions, but none is read before `ready` is fulfilled. */
export function readAfter(ready: Promise<unknown>, submissions: Submissions): Submissions {
  const input = iteratorOf(submissions);
  const next = () => input.next();
  let isReady = false;
  ready.then(
    () => {
      isReady = true;
    },
    () => {},
  );
  const iterator = {
    next: () => (isReady ? next() : ready.then(next)),
    return: async () => (await input.return?.()) ?? { done: true, value: undefined },
  };
  return { [Symbol.asyncIterator]: () => iterator } as AsyncIterable<Submission>;
}

export class OrderedSubmissions implements AsyncIterableIterator<Submitted> {
  readonly #begin: Begin;
  readonly #roomFor: HasRoom;
  readonly #input: Iterator<Submission> | AsyncIterator<Submission>;
  readonly #settled = () => this.#serve();
  /** Submissions in input order; null once the outcome is taken. */
  #begun: (Begun | null)[] = [];
  #head = 0;
  #openBytes = 0;
  readonly #takers: ((step: Promise<Step>) => void)[] = [];
  /** Whether a call of the input's `next` is running or its promise is pending. */
  #reading = false;
  #ended = false;
  #failure: { readonly error: unknown } | null = null;
  #hasBegun = false;
  /** Called once, when somebody takes the first outcome or stops. */
  onBegin: () => void = () => {};

  /** `hasRoom` is asked before each submission is read. */
  constructor(submissions: Submissions, begin: Begin, hasRoom: HasRoom) {
    this.#begin = begin;
    this.#roomFor = hasRoom;
    this.#input = iteratorOf(submissions);
  }

  [Symbol.asyncIterator](): this {
    return this;
  }

  get hasBegun(): boolean {
    return this.#hasBegun;
  }

  #begins(): void {
    if (this.#hasBegun) return;
    this.#hasBegun = true;
    this.onBegin();
  }

  /** Rejects once if the input failed, after the outcomes of what was read before. */
  next(): Promise<Step> {
    this.#begins();
    const step =
      (this.#takers.length === 0 ? this.#step() : null) ??
      new Promise<Step>((resolve) => this.#takers.push(resolve));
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

  /** Serves waiting calls at the end, because a refusal can be known as soon as a submission is read. */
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
      this.#begun.push(begun);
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
    const open = this.#begun.length - this.#head;
    if (this.#ended || this.#openBytes >= OPEN_BYTES_MAX) return false;
    return this.#roomFor(open, this.#openBytes);
  }

  /** Each outcome that is taken makes room: reading does not wait for the application's next call. */
  #serve(): void {
    let served = false;
    while (this.#takers.length > 0) {
      const step = this.#step();
      if (step === null) break;
      this.#takers.shift()!(step);
      served = true;
    }
    if (served) queueMicrotask(() => this.#read());
  }

  /** The outcome of the oldest submission, or the end; null if neither is there yet. */
  #step(): Promise<Step> | null {
    const head = this.#begun[this.#head];
    if (head == null) return this.#ended ? this.#end() : null;
    if (head.outcome === null) return null;
    this.#forget(head);
    return Promise.resolve({ done: false, value: { id: head.id, outcome: head.outcome } });
  }

  #forget(head: Begun): void {
    this.#openBytes -= head.bodyBytes;
    this.#begun[this.#head++] = null;
    if (this.#head < TAKEN_MAX) return;
    this.#begun = this.#begun.slice(this.#head);
    this.#head = 0;
  }

  #end(): Promise<Step> {
    const failure = this.#failure;
    this.#failure = null;
    if (failure !== null) return Promise.reject(failure.error);
    return Promise.resolve({ done: true, value: undefined });
  }

  #stop(): void {
    this.#begins();
    const inputIsOpen = !this.#ended;
    this.#ended = true;
    this.#failure = null;
    this.#begun = [];
    this.#head = 0;
    this.#serve();
    if (inputIsOpen) this.#closeInput();
  }

  /** Errors while closing are ignored, because the application learns why the input was closed. */
  #closeInput(): void {
    const close = async () => this.#input.return?.();
    close().catch(() => {});
  }
}

/** Makes one attempt; `done` may be called before it returns. */
type Attempt = (done: (outcome: Outcome) => void) => Pick<Pending, 'id' | 'bodyBytes'>;

/**
 * Submits a transaction under one id until it is committed or refused for good. An attempt lasts as long as orderers
 * allow, so it is mostly the only one; after an unknown outcome the next one is always safe.
 */
export function untilCommitted(
  { clock, random }: { readonly clock: Clock; readonly random: Random },
  attempt: Attempt,
  settled: (outcome: Outcome) => void,
): Begun {
  let outcome: Outcome | null = null;
  let attempts = 1;
  const heard = (each: Outcome): void => {
    if (isReceipt(each) || !each.error.retryable) {
      outcome = each;
      settled(each);
      return;
    }
    clock.after(backoffMs(random, attempts++, each.error.retryAfterMs ?? null), () =>
      attempt(heard),
    );
  };
  const { id, bodyBytes } = attempt(heard);
  return {
    id,
    bodyBytes,
    get outcome() {
      return outcome;
    },
  };
}
