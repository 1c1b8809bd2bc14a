/**
 * Paces long-running maintenance on the event loop. Steps run one at a time in order of arrival,
 * and each is followed by a pause of the same length. Maintenance therefore takes at most half of
 * the CPU time, however many channels need it.
 */
import type { Clock } from '../ports.ts';

/** A step should return once it has run for this long. */
export const STEP_MS = 10;

export class BackgroundWork {
  readonly #clock: Clock;
  readonly #steps: (() => void)[] = [];
  #resumeAtMs = 0;
  #isClosed = false;

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  add(step: () => void): void {
    if (this.#steps.push(step) === 1) this.#schedule();
  }

  close(): void {
    this.#isClosed = true;
  }

  #schedule(): void {
    this.#clock.after(Math.max(1, this.#resumeAtMs - this.#clock.monotonicMs()), () => {
      if (this.#isClosed) return;
      const startMs = this.#clock.monotonicMs();
      this.#steps[0]!();
      this.#steps.shift();
      const endMs = this.#clock.monotonicMs();
      this.#resumeAtMs = endMs + (endMs - startMs);
      if (this.#steps.length > 0) this.#schedule();
    });
  }
}
