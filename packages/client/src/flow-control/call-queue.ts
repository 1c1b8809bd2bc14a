/**
 * The order in which waiting reads and updates are served (`docs/internals/flow-control.md`).
 *
 * A signal hides its deadline, so the only evidence of overload is a caller that has given up.
 */
import type { Clock } from '@cairn/platform/clock';
import { TIMEOUT_MS_DEFAULT } from '../limits.ts';

/** Callers with the same deadline do not all give up after exactly the same time. */
const PATIENCE_MARGIN = 1.25;

/** A node of a doubly linked list, because a `Set` cannot be read from its end. */
export interface QueueEntry<T> {
  readonly call: T;
  older: QueueEntry<T> | null;
  newer: QueueEntry<T> | null;
}

export class CallQueue<T extends { readonly startMs: number }> {
  readonly #clock: Clock;
  #oldest: QueueEntry<T> | null = null;
  #newest: QueueEntry<T> | null = null;
  #overloadedUntilMs = Number.NEGATIVE_INFINITY;
  #patienceMs = 0;

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  get isEmpty(): boolean {
    return this.#oldest === null;
  }

  get isOverloaded(): boolean {
    return this.#clock.monotonicMs() < this.#overloadedUntilMs;
  }

  /** The time after which callers have recently given up. Infinite if none has. */
  get patienceMs(): number {
    return this.isOverloaded ? this.#patienceMs : Number.POSITIVE_INFINITY;
  }

  get next(): T | undefined {
    if (this.#oldest === null) return undefined;
    return (this.#oldest.call.startMs < this.#cutoffMs ? this.#oldest : this.#newest!).call;
  }

  /** Iterates in the order of service, or else oldest first. The current call may be removed. */
  *calls(mayReverse = true): Generator<T, void, undefined> {
    const cutoffMs = mayReverse ? this.#cutoffMs : Number.POSITIVE_INFINITY;
    let oldest = this.#oldest;
    while (oldest !== null && oldest.call.startMs < cutoffMs) {
      const { call } = oldest;
      oldest = oldest.newer;
      yield call;
    }
    for (let entry = oldest === null ? null : this.#newest; entry !== null;) {
      const { call } = entry;
      entry = entry === oldest ? null : entry.older;
      yield call;
    }
  }

  /** The calls that began before this time are served oldest first, and ahead of all others. */
  get #cutoffMs(): number {
    if (!this.isOverloaded) return Number.POSITIVE_INFINITY;
    return this.#clock.monotonicMs() - PATIENCE_MARGIN * this.#patienceMs;
  }

  add(call: T): QueueEntry<T> {
    const entry: QueueEntry<T> = { call, older: this.#newest, newer: null };
    if (this.#newest === null) this.#oldest = entry;
    else this.#newest.newer = entry;
    this.#newest = entry;
    return entry;
  }

  /** The entry must be in this queue. */
  remove(entry: QueueEntry<T>): void {
    const { older, newer } = entry;
    if (older === null) this.#oldest = newer;
    else older.newer = newer;
    if (newer === null) this.#newest = older;
    else newer.older = older;
    // An entry in the old generation would keep its neighbors alive until a full collection.
    entry.older = null;
    entry.newer = null;
  }

  /**
   * Records that a call has expired, or was aborted or shed, after this long. If the overload lasts,
   * another call follows within that time. One impatient caller therefore has only a brief effect.
   */
  noteAbandoned(afterMs: number): void {
    const untilMs = this.#clock.monotonicMs() + 2 * Math.min(afterMs, TIMEOUT_MS_DEFAULT);
    if (untilMs < this.#overloadedUntilMs) return;
    this.#overloadedUntilMs = untilMs;
    this.#patienceMs = afterMs;
  }
}
