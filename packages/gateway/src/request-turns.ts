/**
 * HTTP requests, handled in slices of time, so that heartbeats, the disk and NATS never wait for
 * all of them. After a slice the others wait for a later turn of the event loop, where each caller
 * has one request handled after another.
 *
 * The orderer's `RequestSlices` measures the time of each user. That needs requests that end when
 * their function returns; most of an HTTP route runs later, in promise callbacks.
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

/** After all promise callbacks that are due: most of a route runs there, as a part of the slice. */
function promisesSettled(): Promise<void> {
  return new Promise((resolve) => queueMicrotask(() => process.nextTick(resolve)));
}
