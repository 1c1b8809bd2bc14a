/**
 * The result of `submitMany` for an array. It can be iterated like the result for any other input,
 * and it can also be awaited:
 *
 *   for await (... of submitMany(list))   reads the array as fast as transactions are ordered
 *   await submitMany(list)                submits everything and returns an array of outcomes
 *
 * Applications written for earlier releases may await the iterator unnecessarily, or return it from
 * an async function, so the resulting array also works as an async iterator. Other inputs may be
 * infinite and can only be iterated.
 */

import { onAbort } from '../call/signals.ts';
import type { RequestPorts } from '../retry/retry.ts';
import {
  type HasRoom,
  OrderedSubmissions,
  type StartSubmission,
  type Submissions,
  type Submitted,
} from './submit-many.ts';
import { checkSubmission, type Submission } from './transactions.ts';

export type SubmittedList = readonly Submitted[] & AsyncIterableIterator<Submitted>;

export class AwaitableSubmissions extends OrderedSubmissions implements PromiseLike<SubmittedList> {
  readonly #list: readonly Submission[];
  #all: Promise<SubmittedList> | null = null;

  /** `input` iterates over `list`. */
  constructor(
    list: readonly Submission[],
    input: Submissions,
    begin: StartSubmission,
    hasRoom: HasRoom,
  ) {
    super(input, begin, hasRoom);
    this.#list = list;
  }

  // biome-ignore lint/suspicious/noThenProperty: awaiting the result must submit the array.
  then<T = SubmittedList, E = never>(
    resolve?: ((list: SubmittedList) => T | PromiseLike<T>) | null,
    reject?: ((error: unknown) => E | PromiseLike<E>) | null,
  ): Promise<T | E> {
    this.#all ??= this.#takeAll();
    return this.#all.then(resolve, reject);
  }

  async #takeAll(): Promise<SubmittedList> {
    // Validate all items before sending any, because an exception would hide earlier receipts.
    this.onBegin();
    if (!this.hasBegun) this.#list.forEach(checkSubmission);
    const taken: Submitted[] = [];
    for await (const submitted of this) taken.push(submitted);
    return asIterator(taken);
  }
}

function asIterator(taken: Submitted[]): SubmittedList {
  const rest = taken.values();
  const methods = {
    next: async () => rest.next(),
    return: async (value?: unknown) => ({ done: true as const, value }),
    [Symbol.asyncIterator]: async function* () {
      yield* taken.values();
    },
  };
  const list = Object.assign(taken, methods);
  // Hide the iterator methods, so that the result prints and compares as a plain array.
  for (const name of Reflect.ownKeys(methods)) {
    Object.defineProperty(list, name, { enumerable: false });
  }
  return list;
}

/** How long an application may take to read the first outcome before it gets a warning. */
const UNREAD_WARNING_MS = 1_000;

/** Emits a process warning if the outcomes are never read, because nothing is submitted then. */
export function warnIfUnread(
  { clock, closed }: Pick<RequestPorts, 'clock' | 'closed'>,
  submissions: OrderedSubmissions,
): void {
  const stop = (): void => {
    timer.cancel();
    listener.cancel();
  };
  const warn = (): void => {
    stop();
    const message =
      'submitMany has submitted nothing, because its outcomes are not being read. Use `for await`, or `await` with an array.';
    process.emitWarning(message, { code: 'NOTHING_SUBMITTED' });
  };
  const timer = clock.after(UNREAD_WARNING_MS, warn);
  const listener = onAbort(closed, warn);
  submissions.onBegin = stop;
}
