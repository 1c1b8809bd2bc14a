/**
 * The congestion window, which limits the frames and bytes of one channel that have no outcome yet.
 * `docs/internals/flow-control.md` has a worked example.
 *
 * Light traffic cannot show that the congestion has ended, so a limit that goes unused is lifted.
 *
 *   latency of a frame                             | next limit, relative to the frame's load
 *   ---------------------------------------------- | ----------------------------------------
 *   fast, and without queuing                      | at least 1.5 to 4, as the timeout allows
 *   fast: a quarter of the timeout, or distance    | at least 1.5
 *   slow: up to half of the timeout                | 1.25
 *   late                                           | 0.5
 *
 * Only a late reply reduces the load, so no latency below half of the timeout can throttle a client.
 *
 * A large transaction or group can exceed the byte limit by itself. Its latency on an idle link counts
 * as distance, which makes room for a second frame. Otherwise, the link would idle for each round trip.
 */

import { TIMEOUT_MS_DEFAULT } from '../limits.ts';
import { ServiceTime } from './service-time.ts';

/** Limits on one channel's frames that are waiting for a reply or for a retry. */
export const FRAMES_IN_FLIGHT_MAX = 32;
export const BYTES_IN_FLIGHT_MAX = 16 * 1024 * 1024;
const BYTES_IN_FLIGHT_MIN = 8 * 1024;
/** The byte limit is divided among several frames, so that the link is busy during a round trip. */
const FRAMES_PER_BYTE_LIMIT = 8;
/** The factors by which the load may change in one round trip. */
const GROWTH = { max: 4, fast: 1.5, slow: 1.25, late: 0.5 };

/** A frame as it entered the window. */
export interface SentFrame {
  readonly sentAtMs: number;
  readonly bytes: number;
  readonly bytesAhead: number;
  /** Whether the frame is one submission or one group, which no byte limit can make smaller. */
  readonly isIndivisible: boolean;
  /** The timeout of the frame's last submission. Infinite for a bulk load, which paces itself. */
  readonly timeoutMs: number;
}

export class FrameWindow {
  readonly serviceTime = new ServiceTime();
  #frames = 0;
  #bytes = 0;
  #bytesMax = BYTES_IN_FLIGHT_MAX;
  #bytesMaxExpiresAtMs = Number.NEGATIVE_INFINITY;

  get isOpen(): boolean {
    return this.#frames < FRAMES_IN_FLIGHT_MAX && this.#bytes < this.#bytesMax;
  }

  get bytes(): number {
    return this.#bytes;
  }

  get frameBytesMax(): number {
    return this.#bytesMax / FRAMES_PER_BYTE_LIMIT;
  }

  enter({ sentAtMs, bytes, timeoutMs }: SentFrame): void {
    if (sentAtMs > this.#bytesMaxExpiresAtMs) this.#bytesMax = BYTES_IN_FLIGHT_MAX;
    this.#frames++;
    this.#bytes += bytes;
    if (!this.isOpen) this.#keepByteLimit(sentAtMs, timeoutMs);
  }

  leave(bytes: number): void {
    this.#frames--;
    this.#bytes -= bytes;
  }

  /** Adapts the byte limit when a frame has its reply, or when all its callers have timed out. */
  noteLatency(frame: SentFrame, nowMs: number, outcome: 'reply' | 'timeout'): void {
    const { sentAtMs, bytes, bytesAhead, timeoutMs } = frame;
    const time = this.serviceTime;
    const load = bytesAhead + bytes;
    const tookMs = nowMs - sentAtMs;
    time.record(sentAtMs, nowMs, outcome === 'reply' && this.#wasUnloaded(frame));
    const targetMs = time.targetMs(timeoutMs);
    if (outcome === 'reply' && tookMs <= targetMs) {
      return this.#setByteLimit(Math.max(this.#bytesMax, this.#growth(tookMs, targetMs) * load));
    }
    // Even the smallest window would have admitted this load, so the delay had another cause.
    if (load < BYTES_IN_FLIGHT_MIN) return;
    this.#keepByteLimit(nowMs, timeoutMs);
    this.#setByteLimit(load * (tookMs <= timeoutMs / 2 ? GROWTH.slow : GROWTH.late));
  }

  /**
   * A stall lowers the limit even on a wide link, so the limit regrows quickly until frames queue.
   * On a narrow link, the latency grows with the load, so the target latency bounds that growth.
   */
  #growth(tookMs: number, targetMs: number): number {
    if (this.serviceTime.isQueuing(tookMs)) return GROWTH.fast;
    return Math.min(GROWTH.max, Math.max(GROWTH.fast, targetMs / tookMs));
  }

  /**
   * If queuing counted as distance, the target would grow with the backlog. A frame therefore
   * counts as unloaded only if a smaller window could hardly have made it faster.
   */
  #wasUnloaded({ bytes, bytesAhead, isIndivisible }: SentFrame): boolean {
    if (this.#bytesMax === BYTES_IN_FLIGHT_MIN) return bytesAhead < BYTES_IN_FLIGHT_MIN;
    return bytesAhead === 0 && (isIndivisible || bytes < 2 * BYTES_IN_FLIGHT_MIN);
  }

  #setByteLimit(bytes: number): void {
    this.#bytesMax = Math.min(BYTES_IN_FLIGHT_MAX, Math.max(BYTES_IN_FLIGHT_MIN, bytes));
  }

  #keepByteLimit(nowMs: number, timeoutMs: number): void {
    const untilMs = nowMs + Math.min(timeoutMs, TIMEOUT_MS_DEFAULT);
    this.#bytesMaxExpiresAtMs = Math.max(this.#bytesMaxExpiresAtMs, untilMs);
  }
}
