/**
 * The congestion window, which limits the frames and bytes of one channel that have no outcome yet.
 * It shrinks when the service cannot keep up.
 *
 * As in TCP (RFC 5681 section 3.1), a timeout halves the window, down to one frame, and each full
 * window of replies grows it by one frame. Frames that are in flight when it shrinks keep their
 * slots, and no new frame is sent until their number drops below the limit.
 *
 * The byte limit keeps the latency well below the callers' timeout. A longer backlog on the link or in
 * the leader would commit transactions whose callers have given up, so it must wait in the client.
 * Light traffic cannot show that the congestion has ended, so a limit that goes unused is lifted.
 */
import { TIMEOUT_MS_DEFAULT } from '../limits.ts';
import { ServiceTime } from '../request/service-time.ts';

/** Limits on one channel's frames that are waiting for a reply or for a retry. */
export const FRAMES_IN_FLIGHT_MAX = 32;
export const BYTES_IN_FLIGHT_MAX = 16 * 1024 * 1024;
const BYTES_IN_FLIGHT_MIN = 8 * 1024;
/** The byte limit is divided among several frames, so that the link is busy during a round trip. */
const FRAMES_PER_BYTE_LIMIT = 8;
/** The factor by which the byte limit may grow in a round trip in which frames wait on the link. */
const GROWTH_WHILE_QUEUING = 1.25;

/** A frame as it entered the window. */
export interface SentFrame {
  readonly sentAtMs: number;
  readonly bytes: number;
  readonly bytesAhead: number;
  /** The timeout of the frame's last submission. Infinite for `submitMany`, which paces itself. */
  readonly timeoutMs: number;
}

export class Window {
  readonly serviceTime = new ServiceTime();
  #frames = 0;
  #bytes = 0;
  #framesMax = FRAMES_IN_FLIGHT_MAX;
  #bytesMax = BYTES_IN_FLIGHT_MAX;
  #bytesMaxExpiresAtMs = Number.NEGATIVE_INFINITY;
  #shrunk = 0;

  get isOpen(): boolean {
    return this.#frames < Math.floor(this.#framesMax) && this.#bytes < this.#bytesMax;
  }

  get bytes(): number {
    return this.#bytes;
  }

  get frameBytesMax(): number {
    // After timeouts, a few frames must still be able to carry the entire byte limit.
    return this.#bytesMax / Math.min(FRAMES_PER_BYTE_LIMIT, Math.floor(this.#framesMax));
  }

  /** The number of times the window has shrunk. Each attempt records this value when it starts. */
  get shrunk(): number {
    return this.#shrunk;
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
    const load = bytesAhead + bytes;
    // If queuing or a timeout counted as distance, the target would grow with the backlog.
    const wasUnloaded =
      this.#bytesMax === BYTES_IN_FLIGHT_MIN
        ? bytesAhead < BYTES_IN_FLIGHT_MIN
        : bytesAhead === 0 && bytes < 2 * BYTES_IN_FLIGHT_MIN;
    this.serviceTime.record(sentAtMs, nowMs, wasUnloaded && outcome === 'reply');
    let limit = this.serviceTime.nextLimit(this.#bytesMax, load, nowMs - sentAtMs, timeoutMs);
    // The bytes ahead may already have crossed the link, so one fast reply can overstate its speed.
    if (this.serviceTime.isQueuing(nowMs - sentAtMs))
      limit = Math.min(limit, Math.max(this.#bytesMax, GROWTH_WHILE_QUEUING * load));
    if (outcome === 'timeout' && Number.isFinite(timeoutMs))
      limit = Math.min(limit, this.#bytesMax, load / 2);
    if (limit < load) {
      // Even the smallest window would have admitted this load, so the delay had another cause.
      if (load < BYTES_IN_FLIGHT_MIN) return;
      this.#keepByteLimit(nowMs, timeoutMs);
    }
    this.#bytesMax = Math.min(BYTES_IN_FLIGHT_MAX, Math.max(BYTES_IN_FLIGHT_MIN, limit));
  }

  #keepByteLimit(nowMs: number, timeoutMs: number): void {
    const untilMs = nowMs + Math.min(timeoutMs, TIMEOUT_MS_DEFAULT);
    this.#bytesMaxExpiresAtMs = Math.max(this.#bytesMaxExpiresAtMs, untilMs);
  }

  onReply(): void {
    this.#framesMax = Math.min(FRAMES_IN_FLIGHT_MAX, this.#framesMax + 1 / this.#framesMax);
  }

  /**
   * Halves the window after a timeout. Attempts that started before the window last shrank are
   * ignored, so that one overload halves the window only once.
   */
  timedOut(shrunkAtBeginning: number): void {
    if (shrunkAtBeginning !== this.#shrunk) return;
    this.#framesMax = Math.max(1, this.#framesMax / 2);
    this.#shrunk++;
  }
}
