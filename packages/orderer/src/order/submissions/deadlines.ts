/**
 * Handles submissions whose deadline has passed.
 *
 * Several requests may wait for the same queued transaction, which stays queued as long as any of
 * them is waiting.
 *
 * Invariant: DEADLINE_PASSED means "never ordered", so it is returned only if the transaction is
 * still queued and no other request is waiting for its id. Every other expired submission gets
 * OUTCOME_UNKNOWN.
 */
import { utf8 } from '@cairn/ledger';
import type { Outcomes } from './outcomes.ts';
import type { SubmissionQueue } from './queue.ts';
import type { SubmitRequest, TransactionRef, Waiter } from './request.ts';
import type { Waiters } from './waiters.ts';

export class Deadlines {
  readonly #queue: SubmissionQueue;
  readonly #waiters: Waiters;
  readonly #outcomes: Outcomes;

  constructor(queue: SubmissionQueue, waiters: Waiters, outcomes: Outcomes) {
    this.#queue = queue;
    this.#waiters = waiters;
    this.#outcomes = outcomes;
  }

  /**
   * Returns whether the original request or a duplicate is still waiting for a queued transaction.
   */
  isAwaited(request: SubmitRequest, position: number, nowMs: number): boolean {
    if (request.isAwaited(nowMs) && request.isOpen(position)) return true;
    return this.#waiters
      .joined(request.idOf(position))
      .some((waiter) => waiter.request.isAwaited(nowMs));
  }

  /**
   * Settles the open transactions of an expired request. `abandoned` caches the results of
   * `#isAbandoned` by id during one pass over the expired requests.
   */
  end(request: SubmitRequest, nowMs: number, abandoned: Map<string, boolean>): void {
    const reject = (transaction: Required<TransactionRef>, at: Waiter['at']): void => {
      const { id } = transaction;
      if (!abandoned.has(id)) abandoned.set(id, this.#isAbandoned(id, nowMs));
      const isOver = at === null && abandoned.get(id) === true;
      this.#outcomes.reject(transaction, isOver ? 'DEADLINE_PASSED' : 'OUTCOME_UNKNOWN');
    };
    for (const waiter of request.waiters) reject(waiter, waiter.at);
    for (let position = 0; position < request.count; position++) {
      if (request.isOpen(position)) reject(request.refTo(position), null);
    }
  }

  /** Returns whether the id is still queued with no request waiting for it. */
  #isAbandoned(id: string, nowMs: number): boolean {
    const bytes = utf8(id);
    const queued = this.#queue.find(bytes, 0, bytes.length);
    return queued !== null && !this.isAwaited(queued.request, queued.position, nowMs);
  }

  /** Removes the queued transactions whose requests have all ended. */
  removeAbandoned(): void {
    this.#queue.removeAbandoned(
      (request, position) =>
        request.open || this.#waiters.joined(request.idOf(position)).length > 0,
    );
  }
}
