/**
 * Tracks the deadlines of all open submissions with a single timer, because a timer per submission
 * would cost more than the submission itself.
 *
 * Invariant: While any submission is open, the timer is set to fire no later than the earliest
 * deadline, or at most `SWEEP_SPACING_MS_MAX` after it if thousands of submissions are open.
 */
import type { Cancellable, Clock } from '@cairn/platform/clock';
import type { Pending } from './pending.ts';

/** A sweep visits every open submission, so a long queue must not be swept each millisecond. */
const SUBMISSIONS_PER_SPACING_MS = 1_000;
const SWEEP_SPACING_MS_MAX = 50;

export class DeadlineTimer {
  readonly #clock: Clock;
  readonly #expired: (pending: Pending) => void;
  readonly #open = new Set<Pending>();
  #timer: Cancellable | null = null;
  #firesAtMs = Number.POSITIVE_INFINITY;

  constructor(clock: Clock, expired: (pending: Pending) => void) {
    this.#clock = clock;
    this.#expired = expired;
  }

  get open(): ReadonlySet<Pending> {
    return this.#open;
  }

  add(pending: Pending): void {
    this.#open.add(pending);
    if (pending.deadlineMs < this.#firesAtMs) this.#arm(pending.deadlineMs);
  }

  /** Leaves the timer running if other submissions remain. They are checked when it fires. */
  remove(pending: Pending): void {
    if (this.#open.delete(pending) && this.#open.size === 0) this.#disarm();
  }

  #arm(deadlineMs: number): void {
    this.#timer?.cancel();
    this.#firesAtMs = deadlineMs;
    const delayMs = Math.max(0, deadlineMs - this.#clock.monotonicMs());
    this.#timer = this.#clock.after(delayMs, () => this.#sweep());
  }

  #disarm(): void {
    this.#timer?.cancel();
    this.#timer = null;
    this.#firesAtMs = Number.POSITIVE_INFINITY;
  }

  #sweep(): void {
    this.#disarm();
    const nowMs = this.#clock.monotonicMs();
    for (const pending of [...this.#open]) {
      if (pending.deadlineMs <= nowMs) this.#expired(pending);
    }
    let earliestMs = Number.POSITIVE_INFINITY;
    for (const pending of this.#open) earliestMs = Math.min(earliestMs, pending.deadlineMs);
    const spacingMs = Math.floor(this.#open.size / SUBMISSIONS_PER_SPACING_MS);
    const atMs = Math.max(earliestMs, nowMs + Math.min(SWEEP_SPACING_MS_MAX, spacingMs));
    if (atMs < this.#firesAtMs) this.#arm(atMs);
  }
}
