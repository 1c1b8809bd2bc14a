/** Limits on one channel's frames that are waiting for a reply or for a retry. */
export const FRAMES_IN_FLIGHT_MAX = 32;
export const BYTES_IN_FLIGHT_MAX = 16 * 1024 * 1024;
/**
 * The congestion window, which limits the frames and bytes of one channel that have no outcome yet.
 * It shrinks when the service cannot keep up.
 *
 * As in TCP (RFC 5681 section 3.1), a timeout halves the window, down to one frame, and each full
 * window of replies grows it by one frame. Frames that are in flight when it shrinks keep their
 * slots, and no new frame is sent until their number drops below the limit.
 */

export class Window {
  #frames = 0;
  #bytes = 0;
  #framesMax = FRAMES_IN_FLIGHT_MAX;
  #shrunk = 0;

  get isOpen(): boolean {
    return this.#frames < Math.floor(this.#framesMax) && this.#bytes < BYTES_IN_FLIGHT_MAX;
  }

  /** The number of times the window has shrunk. Each attempt records this value when it starts. */
  get shrunk(): number {
    return this.#shrunk;
  }

  enter(bytes: number): void {
    this.#frames++;
    this.#bytes += bytes;
  }

  leave(bytes: number): void {
    this.#frames--;
    this.#bytes -= bytes;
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
