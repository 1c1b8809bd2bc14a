/**
 * Lets any number of callers share a query about the latest state, with one query in flight.
 *
 * Invariant: a caller receives only the result of a query that started after its call. A pending
 * result may already be out of date, so later callers share the next query.
 */
import type { Cancellable } from '@cairn/platform/clock';

type Callback<T> = (result: T) => void;

export class SharedQuery<T> {
  readonly #query: (done: Callback<T>) => void;
  #waiting = new Set<Callback<T>>();
  #isRunning = false;

  /** `query` must call `done` exactly once. */
  constructor(query: (done: Callback<T>) => void) {
    this.#query = query;
  }

  request(done: Callback<T>): Cancellable {
    const callers = this.#waiting.add(done);
    this.#start();
    return { cancel: () => callers.delete(done) };
  }

  #start(): void {
    if (this.#isRunning || this.#waiting.size === 0) return;
    this.#isRunning = true;
    const callers = this.#waiting;
    this.#waiting = new Set();
    this.#query((result) => {
      for (const done of callers) done(result);
      this.#isRunning = false;
      this.#start();
    });
  }
}
