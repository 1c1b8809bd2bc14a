/**
 * Estimates how long a call takes once it has left its queue. The queues of reads, submissions and
 * updates use the estimate to shed calls that cannot finish, and to limit the work in flight.
 * `docs/internals/flow-control.md` defines distance, queuing and stalls.
 */

/**
 * A call may need several requests, and a window overshoots its target for one round trip. The
 * target latency of a request is therefore only this share of the call's timeout.
 */
const TARGET_SHARE_OF_TIMEOUT = 1 / 4;
/** A garbage collection alone can cause a shorter delay, so the target is never lower. */
const TARGET_MS_MIN = 100;
/** A latency up to this many times the unloaded latency is distance, and not queuing. */
const QUEUING_RATIO = 1.5;
/** A stall multiplies the latency by more than this from one round trip to the next. */
const STALL_RATIO = 2;
const SMOOTHING = 1 / 8;

/**
 * Returns the time from which a queued call may be shed. Only new samples can correct a stale
 * estimate, so until that time, the call is sent regardless of the estimate.
 */
export const sheddableFromMs = (startMs: number, deadlineMs: number): number =>
  startMs + (deadlineMs - startMs) * TARGET_SHARE_OF_TIMEOUT;

export class ServiceTime {
  #latestMs = 0;
  /** The last sample of the previous round trip. */
  #previousMs = 0;
  #roundStartMs = Number.NEGATIVE_INFINITY;
  #recordedAtMs = Number.NEGATIVE_INFINITY;
  /** The latest period in which requests were open, but no reply arrived. */
  #silence = { fromMs: 0, untilMs: 0 };
  #averageMs: number | null = null;
  #unloadedMs = Number.POSITIVE_INFINITY;

  /**
   * The expected latency of the next request. One slow round trip may be a stall that is already
   * over, so the estimate rises only after two in a row. It falls immediately.
   */
  get expectedMs(): number {
    return Math.min(this.#latestMs, this.#previousMs);
  }

  /** `wasUnloaded` means that almost none of the client's own work was ahead of the request. */
  record(sentAtMs: number, nowMs: number, wasUnloaded = false): void {
    const tookMs = nowMs - sentAtMs;
    // One stall can delay the requests of two consecutive round trips, and two slow round trips
    // would raise `expectedMs`. The first reply after a silence therefore starts a new round trip,
    // which includes all the delayed replies.
    const endsSilence = nowMs - this.#recordedAtMs > tookMs / 2;
    if (endsSilence) {
      this.#silence = { fromMs: Math.max(sentAtMs, this.#recordedAtMs), untilMs: nowMs };
    }
    if (endsSilence || sentAtMs >= this.#roundStartMs) {
      this.#previousMs = this.#latestMs;
      this.#roundStartMs = nowMs;
    }
    this.#recordedAtMs = nowMs;
    this.#latestMs = tookMs;
    if (wasUnloaded || this.#averageMs === null) this.#averageMs = tookMs;
    this.#averageMs += SMOOTHING * (tookMs - this.#averageMs);
    // Some kinds of request are faster than others, and beside the fastest sample, the other kinds
    // would look queued. Under load, only the average can therefore lower the baseline.
    this.#unloadedMs = wasUnloaded ? tookMs : Math.min(this.#unloadedMs, this.#averageMs);
  }

  /**
   * Replies keep arriving from a queue, but not during a stall. A recorded request therefore counts
   * as stalled if it spent most of its time in the latest silence.
   */
  wasStalled(sentAtMs: number, tookMs: number): boolean {
    const { fromMs, untilMs } = this.#silence;
    return untilMs - Math.max(fromMs, sentAtMs) > tookMs / 2;
  }

  /** Whether a stalled request was the first slow one, after a round trip without any queuing. */
  wasOnlyStalled(sentAtMs: number, tookMs: number): boolean {
    const { expectedMs } = this;
    const isSudden = tookMs > STALL_RATIO * expectedMs && !this.isQueuing(expectedMs);
    return isSudden && this.wasStalled(sentAtMs, tookMs);
  }

  isQueuing(tookMs: number): boolean {
    return tookMs > QUEUING_RATIO * this.#unloadedMs;
  }

  /** Returns the latency above which callers with this timeout need less work in flight. */
  targetMs(timeoutMs: number): number {
    const distanceMs = QUEUING_RATIO * this.#unloadedMs;
    return Math.max(TARGET_MS_MIN, distanceMs, timeoutMs * TARGET_SHARE_OF_TIMEOUT);
  }

  /**
   * Returns the next limit on the work in flight, after `load` of it took `tookMs`. By Little's law,
   * the result takes the target time. A fast reply under a light load does not lower the limit.
   * `idleMs` is the part of the time that does not depend on the load.
   */
  nextLimit(limit: number, load: number, tookMs: number, timeoutMs: number, idleMs = 0): number {
    const fitting = (load * (this.targetMs(timeoutMs) - idleMs)) / Math.max(1, tookMs - idleMs);
    return fitting < load ? fitting : Math.max(limit, fitting);
  }
}
