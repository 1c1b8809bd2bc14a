/** Time and randomness as ports: tests and the simulator pass their own and decide every order. */
import { randomBytes, randomInt } from 'node:crypto';

export interface Cancellable {
  cancel(): void;
}

export interface Clock {
  /** Milliseconds since the Unix epoch; may jump. Only for timestamps, never for deadlines. */
  wallMs(): number;
  /** Milliseconds that never run backwards; every deadline is counted in these. */
  monotonicMs(): number;
  /** A delay of more than 24 days can end early. */
  after(delayMs: number, callback: () => void): Cancellable;
  /** Runs the callback when the messages that have already arrived have been handled. */
  soon(callback: () => void): void;
}

export interface Random {
  below(limit: number): number;
  bytes(count: number): Uint8Array;
}

/** Node.js fires a longer timer at once. */
const TIMER_MS_MAX = 2 ** 31 - 1;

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

export const realRandom: Random = {
  below: (limit) => randomInt(limit),
  bytes: (count) => new Uint8Array(randomBytes(count)),
};
