/**
 * Estimates another orderer's wall clock, so that a new leader already knows it when elected.
 *
 * The estimate is the offset between the peer's wall clock and this process's monotonic clock. It
 * is therefore unaffected by jumps of the local wall clock, and remains valid while the peer is
 * down.
 *
 * Invariant: a single frame never moves the estimate far, because the frame may have been delayed
 * in a queue. A real clock change is adopted after `JUMP_CONFIRMATION_MS`.
 */
import type { Clock } from '../ports.ts';

/** Two clock readings agree if they differ by at most this much. */
const TOLERANCE_MS = 1_000;
/**
 * How long a jump of the peer's clock must persist before it is accepted. This is longer than it
 * takes to drain the frames that queue up while this process is paused.
 */
const JUMP_CONFIRMATION_MS = 2_000;

export class PeerClock {
  readonly #clock: Pick<Clock, 'monotonicMs'>;
  /**
   * The peer's wall clock minus the local monotonic clock. Network delays can only lower this
   * offset, so the maximum is kept.
   */
  #offsetMs: number | null = null;
  /** The candidate offset after an apparent clock jump, or null if recent frames show no jump. */
  #jump: { offsetMs: number; readonly sinceMs: number } | null = null;

  constructor(clock: Pick<Clock, 'monotonicMs'>) {
    this.#clock = clock;
  }

  /** The peer's current wall clock, or null until a frame has arrived from it. */
  get wallMs(): number | null {
    return this.#offsetMs === null ? null : this.#offsetMs + this.#clock.monotonicMs();
  }

  /** Records a frame that the peer sent when its clock read `wallMs`. */
  received(wallMs: number): void {
    const nowMs = this.#clock.monotonicMs();
    const offsetMs = wallMs - nowMs;
    const jump = this.#jump;
    this.#offsetMs ??= offsetMs;
    if (isNear(offsetMs, this.#offsetMs)) {
      this.#offsetMs = Math.max(this.#offsetMs, offsetMs);
      this.#jump = null;
    } else if (jump === null || !isNear(offsetMs, jump.offsetMs)) {
      this.#jump = { offsetMs, sinceMs: nowMs };
    } else {
      jump.offsetMs = Math.max(jump.offsetMs, offsetMs);
      if (nowMs - jump.sinceMs < JUMP_CONFIRMATION_MS) return;
      this.#offsetMs = jump.offsetMs;
      this.#jump = null;
    }
  }
}

const isNear = (oneMs: number, otherMs: number): boolean =>
  Math.abs(oneMs - otherMs) <= TOLERANCE_MS;
