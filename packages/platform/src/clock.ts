/**
 * Ports for time and randomness. Tests and the simulator inject their own to control the order of
 * events.
 */
import { randomBytes, randomInt } from 'node:crypto';

export interface Cancellable {
  cancel(): void;
}

/** A source of time and timers, which a simulation can replace. */
export interface Clock {
  /**
   * Returns milliseconds since the Unix epoch. The value can jump, so use it for timestamps but
   * never for deadlines.
   */
  wallMs(): number;
  /** Returns milliseconds on a clock that never runs backwards. Use it for all deadlines. */
  monotonicMs(): number;
  /** Schedules a callback. A delay of more than 24 days can fire early. */
  after(delayMs: number, callback: () => void): Cancellable;
  /** Runs the callback after the messages that have already arrived are handled. */
  soon(callback: () => void): void;
}

/** A source of random numbers, which a simulation can replace. */
export interface Random {
  /** Returns a whole number from 0 to `limit - 1`. */
  below(limit: number): number;
  /** Returns `count` random bytes. */
  bytes(count: number): Uint8Array;
}

/** Node.js fires a timer with a longer delay immediately. */
const TIMER_MS_MAX = 2 ** 31 - 1;

/** The system's clocks and timers. */
export const realClock: Clock = {
  wallMs: () => Date.now(),
  monotonicMs: () => performance.now(),
  after: (delayMs, callback) => {
    const timer = setTimeout(callback, Math.min(delayMs, TIMER_MS_MAX));
    return { cancel: () => clearTimeout(timer) };
  },
  soon: (callback) => {
    setImmediate(callback);
  },
};

/** The system's random numbers. */
export const realRandom: Random = {
  below: (limit) => randomInt(limit),
  bytes: (count) => new Uint8Array(randomBytes(count)),
};
