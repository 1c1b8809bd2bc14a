/**
 * Virtual time for a cluster in one thread. An event heap and a seeded generator determine
 * everything.
 */

import type { Clock, Random } from '@cairn/platform/clock';
import { sfc32 } from './sfc32.ts';

export function seededRandom(seed: number): Random {
  const next = sfc32(seed, 0x9e3779b9);
  return {
    below: (limit) => next() % limit,
    bytes: (count) => Uint8Array.from({ length: count }, () => next() & 0xff),
  };
}

/** More events than this at one instant indicate a livelock. */
const EVENTS_PER_INSTANT_MAX = 100_000;

interface TimedEvent {
  readonly atMs: number;
  readonly order: number;
  readonly run: () => void;
  cancelled: boolean;
}

export class World {
  readonly random: Random;
  #nowMs = 0;
  #order = 0;
  #eventsNow = 0;
  #events: TimedEvent[] = [];

  constructor(seed: number) {
    this.random = seededRandom(seed);
  }

  get nowMs(): number {
    return this.#nowMs;
  }

  after(delayMs: number, run: () => void): { cancel(): void } {
    const event = {
      // Wait at least a microsecond, or rounding could eliminate the delay.
      atMs: this.#nowMs + (delayMs > 0 ? Math.max(delayMs, 0.001) : 0),
      order: this.#order++,
      run,
      cancelled: false,
    };
    this.#insert(event);
    return {
      cancel: () => {
        event.cancelled = true;
      },
    };
  }

  #insert(event: TimedEvent): void {
    let low = 0;
    let high = this.#events.length;
    while (low < high) {
      const middle = (low + high) >>> 1;
      const other = this.#events[middle]!;
      if (other.atMs < event.atMs || (other.atMs === event.atMs && other.order < event.order)) {
        low = middle + 1;
      } else high = middle;
    }
    this.#events.splice(low, 0, event);
  }

  /** Runs until `condition` holds. Returns false on a timeout. */
  runUntil(condition: () => boolean, limitMs: number): boolean {
    const endMs = this.#nowMs + limitMs;
    while (!condition()) {
      const event = this.#events[0];
      if (event === undefined || event.atMs > endMs) {
        this.#nowMs = endMs;
        return condition();
      }
      this.#events.shift();
      this.#eventsNow = event.atMs > this.#nowMs ? 0 : this.#eventsNow + 1;
      if (this.#eventsNow > EVENTS_PER_INSTANT_MAX) throw new Error('time stands still');
      this.#nowMs = event.atMs;
      if (!event.cancelled) event.run();
    }
    return true;
  }

  runFor(durationMs: number): void {
    this.runUntil(() => false, durationMs);
  }

  /** Returns a clock whose callbacks stop with the process. */
  clockOf(isAlive: () => boolean): Clock {
    const guarded = (run: () => void) => () => {
      if (isAlive()) run();
    };
    return {
      wallMs: () => 1_790_000_000_000 + Math.floor(this.#nowMs),
      monotonicMs: () => this.#nowMs,
      after: (delayMs, callback) => this.after(delayMs, guarded(callback)),
      soon: (callback) => {
        this.after(0, guarded(callback));
      },
    };
  }
}
