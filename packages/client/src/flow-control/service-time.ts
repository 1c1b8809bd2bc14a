/**
 * Estimates how long a call takes once it has left its queue. The queues of reads, submissions and
 * updates use it to shed calls that cannot finish, and to limit the work in flight.
 */

/** A call may need several requests, and a window overshoots its target for one round trip. */
const TARGET_SHARE_OF_TIMEOUT = 1 / 4;
/** A shorter delay may only be a garbage collection. */
const TARGET_MS_MIN = 100;
/** A latency up to this many times the unloaded latency is distance, and not queuing. */
const QUEUING_RATIO = 1.5;
/** A stall multiplies the latency by more than this from one round trip to the next. */
const STALL_RATIO = 2;
const SMOOTHING = 1 / 8;

/** A younger call is sent whatever the estimate says, so that a stale estimate recovers. */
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
   * Falls immediately, but rises only if two round trips in a row were slow. The replies that a
   * stall has held back say nothing about the next request.
   */
  get expectedMs(): number {
    return Math.min(this.#latestMs, this.#previousMs);
  }

  /** `wasUnloaded` means that almost none of the client's own work was ahead of the request. */
  record(sentAtMs: number, nowMs: number, wasUnloaded = false): void {
    const tookMs = nowMs - sentAtMs;
    // A stall holds back requests of two round trips, which must count as one.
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
    // The average keeps one fast kind of request from making all other kinds look queued.
    this.#unloadedMs = wasUnloaded ? tookMs : Math.min(this.#unloadedMs, this.#averageMs);
  }

  /** Whether a recorded request spent most of its time in one silence. A queue keeps delivering. */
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
