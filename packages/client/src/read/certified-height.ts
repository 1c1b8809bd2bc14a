/**
 * How many blocks a majority of the voters has certified, as far as this reader knows. A block
 * below this height needs no question. For newer ones the orderers are asked once a second at most,
 * and an orderer that hangs delays only one of them.
 *
 *   state   | when                                       | a block above the height  | function
 *   ------- | ------------------------------------------ | ------------------------- | ---------
 *   resting | the last question ended within a second    | is not certified yet      | heightFor
 *   first   | a question is open, and no height is known | waits for the answer      | #ask
 *   asked   | a question is open, and a height is known  | waits for 200 ms at most  | waitBriefly
 *   hanging | a block has waited in vain for this answer | is not certified yet      | heightFor
 *
 * After `PIN_NEEDED` it rests for 30 seconds, because the orderers have no checkpoint that this
 * reader can verify.
 */
import type { Clock } from '@cairn/platform';
import { hasCode, isAlarm, isHarmless } from './fork-error.ts';

const REST_MS = 1_000;
const REST_AFTER_PIN_NEEDED_MS = 30_000;
/** How long a new block waits for the answer, which takes some milliseconds. */
const PATIENCE_MS = 200;

export interface Head {
  readonly height: number;
  /** A majority has signed at or after this time. */
  readonly signedAtMs: number;
  readonly configNumber: number;
}

export class CertifiedHeight {
  /** Null until a checkpoint was verified. Whoever verifies one sets it. */
  head: Head | null = null;
  readonly #clock: Clock;
  readonly #refresh: () => Promise<void>;
  #askedMs = Number.NEGATIVE_INFINITY;
  #restMs = REST_MS;
  #asking: Promise<void> | null = null;
  /** The question for which a block has waited in vain, so that further ones do not. */
  #hanging: Promise<void> | null = null;
  /** An alarm that came when nobody waited for it any longer: the next call throws it. */
  #missed: { readonly error: unknown } | null = null;

  /** `refresh` asks the orderers and sets `head`, or rejects. */
  constructor(clock: Clock, refresh: () => Promise<void>) {
    this.#clock = clock;
    this.#refresh = refresh;
  }

  covers(number: number): boolean {
    return number < (this.head?.height ?? 0);
  }

  /**
   * The height by which to judge this block; null if the channel has no checkpoint that can be
   * verified.
   */
  async heightFor(number: number): Promise<number | null> {
    const missed = this.#missed;
    this.#missed = null;
    if (missed !== null) throw missed.error;
    if (this.covers(number)) return this.head!.height;
    if (this.#clock.monotonicMs() - this.#askedMs >= this.#restMs) {
      this.#asking ??= this.#ask().finally(() => {
        this.#asking = null;
        this.#askedMs = this.#clock.monotonicMs();
      });
    }
    const asking = this.#asking;
    if (asking === null) return this.head?.height ?? null;
    if (this.head === null) await asking;
    else if (asking !== this.#hanging) {
      await this.waitBriefly(asking);
      if (this.#asking === asking) this.#hanging = asking;
    }
    return this.head?.height ?? null;
  }

  async #ask(): Promise<void> {
    try {
      await this.#refresh();
      this.#restMs = REST_MS;
    } catch (error) {
      if (!isHarmless(error)) throw error;
      this.#restMs = hasCode(error, 'PIN_NEEDED') ? REST_AFTER_PIN_NEEDED_MS : REST_MS;
    }
  }

  /**
   * Waits only for what is usual. The next call of `heightFor` throws what comes later, if it says that blocks
   * differ; without an answer, the next comparison covers these blocks, too.
   */
  waitBriefly(work: Promise<unknown>): Promise<void> {
    return new Promise((resolve, reject) => {
      let isLate = false;
      const timer = this.#clock.after(PATIENCE_MS, () => {
        isLate = true;
        resolve();
      });
      const fail = (error: unknown): void => {
        if (!isLate) reject(error);
        else if (isAlarm(error) || hasCode(error, 'VERIFICATION_FAILED')) this.#missed = { error };
      };
      work.finally(() => timer.cancel()).then(() => resolve(), fail);
    });
  }
}
