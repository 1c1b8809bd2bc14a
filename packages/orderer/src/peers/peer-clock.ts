/**
 * Estimates another orderer's wall clock, so that a new leader already knows it when elected.
 *
 * The estimate is the offset between the peer's wall clock and this process's monotonic clock. It
 * is therefore unaffected by jumps of the local wall clock, and remains valid while the peer is
 * down.
 *
 * Invariant: a single frame never moves the estimate far, because the frame may have been delayed
 * in a queue. A real clock change is adopted after `JUMP_CONFIRMATION_MS`.
 *
 * The exception is a jump of the local wall clock, in either direction. The machine may have been
 * suspended, which stops its monotonic clock, or a time service may have corrected every machine.
 * Only the peer can show which clock is right. If its clock has made the same jump, one frame is
 * enough.
 */
import type { Clock } from '../ports.ts';

/** Two clock readings agree if they differ by at most this much. */
const TOLERANCE_MS = 1_000;
/**
 * How long a jump of the peer's clock must persist before it is accepted. This is longer than it
 * takes to drain the frames that queue up while this process is paused.
 */
const JUMP_CONFIRMATION_MS = 2_000;
/** A smaller jump leaves block timestamps within their guaranteed accuracy. */
const LOCAL_JUMP_MS_MIN = 5_000;

type LocalClock = Pick<Clock, 'monotonicMs' | 'wallMs'>;

export class PeerClock {
  readonly #clock: LocalClock;
  /**
   * The peer's wall clock minus the local monotonic clock. Network delays can only lower this
   * offset, so the maximum is kept.
   */
  #offsetMs: number | null = null;
  /** The candidate offset after an apparent clock jump, or null if recent frames show no jump. */
  #jump: { offsetMs: number; readonly sinceMs: number } | null = null;
  /** The local wall clock minus the monotonic clock when a frame last confirmed the estimate. */
  #localOffsetMs: number | null = null;
  /** When the first frame arrived after the estimate became unconfirmed. */
  #unconfirmedSinceMs: number | null = null;

  constructor(clock: LocalClock) {
    this.#clock = clock;
  }

  /** The peer's current wall clock, or null until a frame has arrived from it. */
  get wallMs(): number | null {
    return this.#offsetMs === null ? null : this.#offsetMs + this.#clock.monotonicMs();
  }

  /** Whether the local wall clock has jumped since a frame last confirmed the estimate. */
  get isUnconfirmed(): boolean {
    return Math.abs(this.#localJumpMs) >= LOCAL_JUMP_MS_MIN;
  }

  /** Records a frame that the peer sent when its clock read `wallMs`. */
  received(wallMs: number): void {
    const nowMs = this.#clock.monotonicMs();
    const offsetMs = wallMs - nowMs;
    const jump = this.#jump;
    this.#offsetMs ??= offsetMs;
    if (this.isUnconfirmed) {
      if (isNear(offsetMs, this.#offsetMs + this.#localJumpMs)) return this.#confirm(offsetMs);
      this.#unconfirmedSinceMs ??= nowMs;
      // A frame that matches the old estimate so soon may have been sent before the jump.
      if (nowMs - this.#unconfirmedSinceMs < TOLERANCE_MS && isNear(offsetMs, this.#offsetMs))
        return;
    }
    if (isNear(offsetMs, this.#offsetMs)) {
      this.#confirm(Math.max(this.#offsetMs, offsetMs));
    } else if (jump === null || !isNear(offsetMs, jump.offsetMs)) {
      this.#jump = { offsetMs, sinceMs: nowMs };
    } else {
      jump.offsetMs = Math.max(jump.offsetMs, offsetMs);
      if (nowMs - jump.sinceMs >= JUMP_CONFIRMATION_MS) this.#confirm(jump.offsetMs);
    }
  }

  get #localJumpMs(): number {
    if (this.#localOffsetMs === null) return 0;
    return this.#clock.wallMs() - this.#clock.monotonicMs() - this.#localOffsetMs;
  }

  #confirm(offsetMs: number): void {
    this.#offsetMs = offsetMs;
    this.#localOffsetMs = this.#clock.wallMs() - this.#clock.monotonicMs();
    this.#jump = null;
    this.#unconfirmedSinceMs = null;
  }
}

const isNear = (oneMs: number, otherMs: number): boolean =>
  Math.abs(oneMs - otherMs) <= TOLERANCE_MS;
