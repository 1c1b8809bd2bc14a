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
 *
 * A large transaction or group can exceed the byte limit by itself. Its latency on an idle link counts
 * as distance, which makes room for a second frame. Otherwise, the link would idle for each round trip.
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
/** The longest time for which large frames may not raise the byte limit, in callers' timeouts. */
const SUSPENDED_TIMEOUTS_MAX = 16;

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

export class Window {
  readonly serviceTime = new ServiceTime();
  #frames = 0;
  #bytes = 0;
  #framesMax = FRAMES_IN_FLIGHT_MAX;
  #bytesMax = BYTES_IN_FLIGHT_MAX;
  #bytesMaxExpiresAtMs = Number.NEGATIVE_INFINITY;
  #overloadedUntilMs = Number.NEGATIVE_INFINITY;
  #suspension = { untilMs: Number.NEGATIVE_INFINITY, timeouts: 0 };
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
    const { sentAtMs, bytes, bytesAhead, isIndivisible, timeoutMs } = frame;
    const load = bytesAhead + bytes;
    const tookMs = nowMs - sentAtMs;
    const isLarge = isIndivisible && bytes > BYTES_IN_FLIGHT_MIN;
    // If queuing or a timeout counted as distance, the target would grow with the backlog.
    const wasUnloaded =
      this.#bytesMax === BYTES_IN_FLIGHT_MIN
        ? bytesAhead < BYTES_IN_FLIGHT_MIN
        : bytesAhead === 0 && (isLarge || bytes < 2 * BYTES_IN_FLIGHT_MIN);
    const time = this.serviceTime;
    time.record(sentAtMs, nowMs, wasUnloaded && outcome === 'reply');
    const hasTimedOut = outcome === 'timeout' && Number.isFinite(timeoutMs);
    if (hasTimedOut) this.noteOverload(nowMs, timeoutMs);
    const isOverloaded = nowMs < this.#overloadedUntilMs;
    let limit = time.nextLimit(this.#bytesMax, load, tookMs, timeoutMs);
    // The bytes ahead may already have crossed the link, so one fast reply can overstate its speed.
    if (time.isQueuing(tookMs))
      limit = Math.min(limit, Math.max(this.#bytesMax, GROWTH_WHILE_QUEUING * load));
    if (hasTimedOut) limit = Math.min(limit, this.#bytesMax, load / 2);
    if (isLarge && isOverloaded) {
      if (hasTimedOut) this.#suspendGrowth(frame, nowMs);
      limit = Math.min(limit, this.#limitForLarge(frame, nowMs));
    }
    if (limit < load) {
      // Even the smallest window would have admitted this load, so the delay had another cause.
      if (load < BYTES_IN_FLIGHT_MIN) return;
      this.#keepByteLimit(nowMs, timeoutMs);
    }
    this.#bytesMax = Math.min(BYTES_IN_FLIGHT_MAX, Math.max(BYTES_IN_FLIGHT_MIN, limit));
  }

  /** Under overload, one large frame too many can make all frames in flight time out. */
  #limitForLarge({ sentAtMs, bytes, bytesAhead, timeoutMs }: SentFrame, nowMs: number): number {
    const load = bytesAhead + bytes;
    const fitting = this.serviceTime.nextLimit(0, load, nowMs - sentAtMs, timeoutMs);
    // The last frame may exceed the limit, so this rounds to the nearest number of frames.
    const rounded = fitting - bytes / 2;
    // A slow reply always costs a frame, so that a greater distance is eventually measured alone.
    if (fitting < load) return Math.min(rounded, bytesAhead);
    return nowMs < this.#suspension.untilMs ? this.#bytesMax : Math.max(rounded, bytes + 1);
  }

  /** The suspension doubles whenever the growth after it causes another timeout. */
  #suspendGrowth({ sentAtMs, timeoutMs }: SentFrame, nowMs: number): void {
    const last = this.#suspension;
    if (sentAtMs < last.untilMs) return;
    const isRepeated = sentAtMs < last.untilMs + 2 * timeoutMs;
    const timeouts = isRepeated ? Math.min(2 * last.timeouts, SUSPENDED_TIMEOUTS_MAX) : 1;
    this.#suspension = { untilMs: nowMs + timeouts * timeoutMs, timeouts };
  }

  /** Records that a submission with this timeout has failed for lack of time. */
  noteOverload(nowMs: number, timeoutMs: number): void {
    const untilMs = nowMs + 2 * Math.min(timeoutMs, TIMEOUT_MS_DEFAULT);
    this.#overloadedUntilMs = Math.max(this.#overloadedUntilMs, untilMs);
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
