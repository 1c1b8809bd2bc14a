/**
 * Limits how often an orderer signs checkpoints: in each channel, it signs only at the first block
 * of each time window.
 *
 * The window grows while many channels are busy, so that signing never costs more than 1% of a
 * core. Longer windows are aligned with shorter ones, so orderers with different windows still sign
 * some of the same tree sizes.
 */

const WINDOW_MS = 50;
const WINDOW_MS_MAX = 3_200;
const SIGNATURES_PER_SECOND_MAX = 400;
const SECOND_MS = 1_000;

export class SigningPace {
  #windowMs = WINDOW_MS;
  #since = 0;
  #count = 0;

  get windowMs(): number {
    return this.#windowMs;
  }

  windowOf(timestampMs: number): number {
    return Math.floor(timestampMs / this.#windowMs);
  }

  signed(nowMs: number): void {
    if (nowMs - this.#since >= SECOND_MS) {
      if (this.#count <= SIGNATURES_PER_SECOND_MAX / 4)
        this.#windowMs = Math.max(WINDOW_MS, this.#windowMs / 2);
      this.#since = nowMs;
      this.#count = 0;
    }
    this.#count += 1;
    if (this.#count < SIGNATURES_PER_SECOND_MAX) return;
    this.#windowMs = Math.min(WINDOW_MS_MAX, this.#windowMs * 2);
    this.#since = nowMs;
    this.#count = 0;
  }
}
