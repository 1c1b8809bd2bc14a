/** Applies the caller's `timeoutMs` and `signal` to calls that take more than one request. */
import type { Clock } from '@cairn/platform/clock';
import { CairnError, cairnError, type Rejection } from '@cairn/transport';
import { TIMEOUT_MS_DEFAULT } from '../limits.ts';
import type { BlockOptions, ReadOptions } from '../options.ts';
import { onAbort, reasonOf } from './signals.ts';

/** Lets a request that has the same deadline fail first, because its error is more specific. */
const GRACE_MS = 100;

export interface DeadlinePorts {
  readonly clock: Clock;
  readonly connection?: { readonly connected: boolean; readonly disconnection: Rejection };
  /** The timeout of a call that does not specify one. */
  readonly timeoutMs?: number | undefined;
}

const NEVER = Number.POSITIVE_INFINITY;

/**
 * Whom the requests of a deadline serve: one call of the application, a batch of updates, the lookups
 * in one block, a stream, or the verification that all reads of a channel share.
 */
export type Purpose = 'call' | 'updates' | 'lookups' | 'stream' | 'verification';

/** The state that all steps of a call share. */
interface CallState {
  readonly purpose: Purpose;
  /** Set once a request has succeeded, so that shedding the call would waste work. */
  hasProgressed: boolean;
  queuedRequests: number;
  /** Why a request is being retried. A successful request resets it to null. */
  failure: Rejection | null;
}

const createCall = (purpose: Purpose): CallState => ({
  purpose,
  hasProgressed: false,
  queuedRequests: 0,
  failure: null,
});

/** When a call gives up. The public method creates it, and passes it to every step of the call. */
export class Deadline {
  /** The end of the call on the monotonic clock. Infinite if only its steps are limited. */
  readonly atMs: number;
  readonly signal: AbortSignal | undefined;
  readonly call: CallState;
  readonly #ports: DeadlinePorts;
  /** Null stands for the client's default timeout. */
  readonly #stepMs: number | null;

  private constructor(
    ports: DeadlinePorts,
    atMs: number,
    stepMs: number | null,
    signal: AbortSignal | undefined,
    call: CallState,
  ) {
    this.#ports = ports;
    this.atMs = atMs;
    this.#stepMs = stepMs;
    this.signal = signal;
    this.call = call;
  }

  /** The timeout applies to the entire call. It may be infinite. */
  static perCall(
    ports: DeadlinePorts,
    { timeoutMs, signal }: ReadOptions = {},
    purpose: Purpose = 'call',
  ): Deadline {
    const atMs = ports.clock.monotonicMs() + (timeoutMs ?? ports.timeoutMs ?? TIMEOUT_MS_DEFAULT);
    return new Deadline(ports, atMs, NEVER, signal, createCall(purpose));
  }

  /** The timeout starts again for each step, such as a page of a history. */
  static perStep(
    ports: DeadlinePorts,
    { timeoutMs, signal }: ReadOptions = {},
    purpose: Purpose = 'call',
  ): Deadline {
    return new Deadline(ports, NEVER, timeoutMs ?? null, signal, createCall(purpose));
  }

  /**
   * The rule of `ReadOptions`: the caller's timeout is per call, and the default is per step. The
   * default does not include the time that the caller allows an orderer to wait.
   */
  static forRead(ports: DeadlinePorts, options: Omit<BlockOptions, 'certified'>): Deadline {
    if (options.timeoutMs !== undefined) return Deadline.perCall(ports, options);
    if (typeof options.waitMs !== 'number') return Deadline.perStep(ports, options);
    const timeoutMs = (ports.timeoutMs ?? TIMEOUT_MS_DEFAULT) + options.waitMs;
    return Deadline.perStep({ ...ports, timeoutMs }, options);
  }

  static forVerification(ports: DeadlinePorts): Deadline {
    return Deadline.perStep(ports, {}, 'verification');
  }

  /** Returns the same time limits for a download that other lookups may join. */
  forLookups(signal: AbortSignal): Deadline {
    const call = { ...createCall('lookups'), hasProgressed: true };
    return new Deadline(this.#ports, this.atMs, this.#stepMs, signal, call);
  }

  /** Essential requests are never shed, and do not queue behind other requests. */
  get isEssential(): boolean {
    return this.call.purpose === 'stream' || this.call.purpose === 'verification';
  }

  /** Whether callers with more time may be waiting for the same result. */
  get isShared(): boolean {
    return this.call.purpose === 'lookups' || this.call.purpose === 'verification';
  }

  /** False if only the default timeout of each request applies. */
  get hasTimeout(): boolean {
    return Math.min(this.atMs, this.#stepMs ?? NEVER) < NEVER;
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
    return new Deadline(this.#ports, Math.min(this.atMs, atMs), NEVER, this.signal, this.call);
  }

  /**
   * Waits for `work`, but rejects at the caller's signal or timeout. Use it for work that several
   * calls share, such as fetching the genesis block, which one caller must not cancel for the
   * others. The work continues, so it must not write anything.
   */
  wait<T>(work: Promise<T>): Promise<T> {
    const { signal, hasTimeout } = this;
    // The default timeout per step is enforced by each request of the work.
    if (!hasTimeout && signal === undefined) return work;
    return new Promise((resolve, reject) => {
      const release = () => {
        timer?.cancel();
        listener?.cancel();
      };
      const fail = (error: unknown) => {
        release();
        reject(error);
      };
      const abort = () => fail(reasonOf(signal!));
      const expire = () => {
        const { connection } = this.#ports;
        if (connection?.connected === false) fail(new CairnError(connection.disconnection));
        else fail(cairnError('NO_ANSWER', { message: TIMED_OUT_MESSAGE }));
      };
      const timer = hasTimeout
        ? this.#ports.clock.after(this.remainingMs() + GRACE_MS, expire)
        : null;
      const listener = signal && onAbort(signal, abort);
      work.then((value) => {
        release();
        resolve(value);
      }, fail);
      if (signal?.aborted) abort();
    });
  }
}

const TIMED_OUT_MESSAGE =
  'The data could not be fetched and verified in time. Retry; if it persists, see `cairn status`.';
