/**
 * Handles HTTP requests in time slices, so that a burst cannot delay heartbeats, disk I/O or NATS.
 * When a slice is used up, the remaining requests wait for a later turn of the event loop and are
 * served round-robin by caller.
 *
 * The orderer's `RequestSlices` measures time per user, which only works for synchronous handlers.
 * Most of an HTTP route runs later, in promise callbacks.
 */
import type { Clock } from '@cairn/platform';
import { Lanes } from '@cairn/transport';

export const HTTP_SLICE_MS = 10;

export class RequestTurns {
  readonly #clock: Clock;
  readonly #waiting = new Lanes<(() => void)[]>(
    () => [],
    (requests) => requests.length === 0,
  );
  #endsAtMs = 0;
  #isScheduled = false;

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  run(caller: string, handle: () => void): void {
    const nowMs = this.#clock.monotonicMs();
    if (!this.#isScheduled) this.#beginSlice(nowMs);
    if (this.#waiting.size === 0 && nowMs < this.#endsAtMs) {
      handle();
      return;
    }
    this.#waiting.of(caller).push(handle);
  }

  #beginSlice(nowMs: number): void {
    this.#endsAtMs = nowMs + HTTP_SLICE_MS;
    this.#isScheduled = true;
    this.#clock.soon(() => void this.#nextSlice());
  }

  async #nextSlice(): Promise<void> {
    this.#isScheduled = false;
    if (this.#waiting.size === 0) return;
    this.#beginSlice(this.#clock.monotonicMs());
    while (this.#waiting.size > 0 && this.#clock.monotonicMs() < this.#endsAtMs) {
      this.#handleNext();
      await promisesSettled();
    }
  }

  #handleNext(): void {
    const [caller, requests] = this.#waiting.next!;
    const handle = requests.shift()!;
    this.#waiting.served(caller);
    handle();
  }
}

/** Resolves after all pending promise callbacks have run, so that they count toward the slice. */
function promisesSettled(): Promise<void> {
  return new Promise((resolve) => queueMicrotask(() => process.nextTick(resolve)));
}
