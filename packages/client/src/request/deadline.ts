/** Applies the caller's `timeoutMs` and `signal` to calls that take more than one request. */
import type { Clock } from '@cairn/platform/clock';
import { cairnError } from '@cairn/transport';
import { TIMEOUT_MS_DEFAULT } from '../limits.ts';
import type { ReadOptions } from '../options.ts';
import { reasonOf, withManyListeners } from './signals.ts';

/** Lets a request that has the same deadline fail first, because its error is more specific. */
const GRACE_MS = 100;

export interface DeadlinePorts {
  readonly clock: Clock;
  /** The timeout of a call that does not specify one. */
  readonly timeoutMs?: number | undefined;
}

const NEVER = Number.POSITIVE_INFINITY;

/** When a call gives up. The public method creates it, and passes it to every step of the call. */
export class Deadline {
  /** The end of the call on the monotonic clock. Infinite if only its steps are limited. */
  readonly atMs: number;
  readonly signal: AbortSignal | undefined;
  readonly #ports: DeadlinePorts;
  /** Null stands for the client's default timeout. */
  readonly #stepMs: number | null;

  private constructor(
    ports: DeadlinePorts,
    atMs: number,
    stepMs: number | null,
    signal?: AbortSignal,
  ) {
    this.#ports = ports;
    this.atMs = atMs;
    this.#stepMs = stepMs;
    this.signal = signal;
  }

  /** The timeout applies to the entire call. It may be infinite. */
  static perCall(ports: DeadlinePorts, { timeoutMs, signal }: ReadOptions = {}): Deadline {
    const atMs = ports.clock.monotonicMs() + (timeoutMs ?? ports.timeoutMs ?? TIMEOUT_MS_DEFAULT);
    return new Deadline(ports, atMs, NEVER, signal);
  }

  /** The timeout starts again for each step, such as a page of a history. */
  static perStep(ports: DeadlinePorts, { timeoutMs, signal }: ReadOptions = {}): Deadline {
    return new Deadline(ports, NEVER, timeoutMs ?? null, signal);
  }

  /** The rule of `ReadOptions`: the caller's timeout is per call, and the default is per step. */
  static forRead(ports: DeadlinePorts, options: ReadOptions): Deadline {
    return options.timeoutMs === undefined
      ? Deadline.perStep(ports, options)
      : Deadline.perCall(ports, options);
  }

  /** The time left for a step that starts now. At least 1, so that it is a valid timeout. */
  remainingMs(): number {
    const stepMs = this.#stepMs ?? this.#ports.timeoutMs ?? TIMEOUT_MS_DEFAULT;
    return Math.max(1, Math.min(stepMs, this.atMs - this.#ports.clock.monotonicMs()));
  }

  hasExpired(): boolean {
    return this.#ports.clock.monotonicMs() >= this.atMs;
  }

  /** Returns the fixed deadline of a step that starts now, and takes at most `longestMs`. */
  step(longestMs = NEVER): Deadline {
    const atMs = this.#ports.clock.monotonicMs() + Math.min(this.remainingMs(), longestMs);
    return new Deadline(this.#ports, Math.min(this.atMs, atMs), NEVER, this.signal);
  }

  /**
   * Waits for `work`, but rejects at the caller's signal or timeout. Use it for work that several
   * calls share, such as fetching the genesis block, which one caller must not cancel for the
   * others. The work continues, so it must not write anything.
   */
  wait<T>(work: Promise<T>): Promise<T> {
    const { signal } = this;
    // The default timeout per step is enforced by each request of the work.
    const isLimited = Math.min(this.atMs, this.#stepMs ?? NEVER) < NEVER;
    if (!isLimited && signal === undefined) return work;
    return new Promise((resolve, reject) => {
      const release = () => {
        timer?.cancel();
        signal?.removeEventListener('abort', abort);
      };
      const fail = (error: unknown) => {
        release();
        reject(error);
      };
      const abort = () => fail(reasonOf(signal!));
      const expire = () => fail(cairnError('NO_ANSWER', { message: TIMED_OUT_MESSAGE }));
      const timer = isLimited
        ? this.#ports.clock.after(this.remainingMs() + GRACE_MS, expire)
        : null;
      work.then((value) => {
        release();
        resolve(value);
      }, fail);
      if (signal?.aborted) abort();
      else if (signal !== undefined) withManyListeners(signal).addEventListener('abort', abort);
    });
  }
}

const TIMED_OUT_MESSAGE =
  'The data could not be fetched and verified in time. Retry; if it persists, see `cairn status`.';
