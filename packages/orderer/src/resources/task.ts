/**
 * Background work is written as sequential code in generators, which the `Pacer` runs. Promises are
 * not used, because the simulator must determine the order of all events.
 */
import type { Clock } from '../ports.ts';

/** Starts an operation, and calls `resume` once when the operation has completed. */
export type Wait = (resume: () => void) => void;

/**
 * A task yields each operation that it waits for. In a loop, it uses a bare `yield` after each
 * record, so that the pacer can suspend it. Any state can change at either kind of `yield`.
 */
export type Task<Result = void> = Generator<Wait | undefined, Result, void>;

/** Waits for an operation that passes its result to a callback. */
export function* resultOf<Result>(start: (done: (result: Result) => void) => void): Task<Result> {
  let result: Result;
  yield (resume) =>
    start((value) => {
      result = value;
      resume();
    });
  return result!;
}

export const sleep =
  (clock: Pick<Clock, 'after'>, delayMs: number): Wait =>
  (resume) =>
    void clock.after(delayMs, resume);
