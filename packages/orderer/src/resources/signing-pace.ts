/**
 * Limits how often an orderer signs checkpoints: in each channel, it signs only at the first block
 * of each time window.
 *
 * The window grows while many channels are busy, so that signing stays within a budget. Longer
 * windows are aligned with shorter ones, so orderers with different windows still sign some of the
 * same tree sizes.
 */

const WINDOW_MS = 50;
const WINDOW_MS_MAX = 3_200;
const SECOND_MS = 1_000;

/** Most checkpoints are never read, so only those that readers wait for get the larger budget. */
export interface SigningPaces {
  readonly routine: SigningPace;
  readonly expedited: SigningPace;
}

export function createSigningPaces(): SigningPaces {
  return { routine: new SigningPace(100), expedited: new SigningPace(400) };
}

export class SigningPace {
  readonly #signaturesPerSecondMax: number;
  #windowMs = WINDOW_MS;
  #sinceMs = 0;
  #count = 0;

  constructor(signaturesPerSecondMax: number) {
    this.#signaturesPerSecondMax = signaturesPerSecondMax;
  }

  get windowMs(): number {
    return this.#windowMs;
  }

  /** Returns whether a block is the first of its window, given the previous block's timestamp. */
  startsWindow(timestampMs: number, previousMs: number): boolean {
    return Math.floor(timestampMs / this.#windowMs) !== Math.floor(previousMs / this.#windowMs);
  }

  signed(nowMs: number): void {
    const seconds = Math.floor((nowMs - this.#sinceMs) / SECOND_MS);
    if (seconds > 0) {
      // The window halves for each quiet second, including the seconds without any signature.
      const wasQuiet = this.#count <= this.#signaturesPerSecondMax / 4;
      this.#restart(nowMs, this.#windowMs / 2 ** (wasQuiet ? seconds : seconds - 1));
    }
    this.#count += 1;
    if (this.#count >= this.#signaturesPerSecondMax) this.#restart(nowMs, this.#windowMs * 2);
  }

  #restart(nowMs: number, windowMs: number): void {
    this.#windowMs = Math.min(WINDOW_MS_MAX, Math.max(WINDOW_MS, windowMs));
    this.#sinceMs = nowMs;
    this.#count = 0;
  }
}
