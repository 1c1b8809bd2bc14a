/**
 * Tracks the deadlines of all open submissions with a single timer, because a timer per submission
 * would cost more than the submission itself.
 *
 * Invariant: While any submission is open, the timer is set to fire no later than the earliest
 * deadline, or at most `SWEEP_SPACING_MS_MAX` after it if thousands of submissions are open. A long
 * sweep yields to the event loop, and sets the timer when it ends.
 */
import type { Cancellable, Clock } from '@cairn/platform/clock';
import type { Pending } from './pending.ts';

/** A sweep visits every open submission, so a long queue must not be swept each millisecond. */
const SUBMISSIONS_PER_SPACING_MS = 1_000;
const SWEEP_SPACING_MS_MAX = 50;
/** The callers of the expired submissions run after each slice, and take several times as long. */
const SLICE_MS = 5;
const SUBMISSIONS_PER_CLOCK_READ = 256;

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
    this.#timer = this.#clock.after(delayMs, () => this.#sweep(this.#open.values()));
  }

  #disarm(): void {
    this.#timer?.cancel();
    this.#timer = null;
    this.#firesAtMs = Number.POSITIVE_INFINITY;
  }

  /** The iterator also visits the submissions that are added during the sweep. */
  #sweep(unvisited: IterableIterator<Pending>, earliestSoFarMs = Number.POSITIVE_INFINITY): void {
    const nowMs = this.#clock.monotonicMs();
    let [earliestMs, visited] = [earliestSoFarMs, 0];
    for (const pending of unvisited) {
      if (pending.deadlineMs <= nowMs) this.#expired(pending);
      else earliestMs = Math.min(earliestMs, pending.deadlineMs);
      if (++visited % SUBMISSIONS_PER_CLOCK_READ !== 0) continue;
      if (this.#clock.monotonicMs() - nowMs < SLICE_MS) continue;
      this.#timer?.cancel();
      this.#timer = this.#clock.after(0, () => this.#sweep(unvisited, earliestMs));
      return;
    }
    this.#disarm();
    const spacingMs = Math.floor(this.#open.size / SUBMISSIONS_PER_SPACING_MS);
    const atMs = Math.max(earliestMs, nowMs + Math.min(SWEEP_SPACING_MS_MAX, spacingMs));
    if (this.#open.size > 0 && Number.isFinite(atMs)) this.#arm(atMs);
  }
}
