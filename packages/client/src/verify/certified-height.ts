/**
 * Tracks how many blocks a majority of the voters has certified, as far as this reader knows. A
 * block below that height needs no request. For newer blocks, the height is refreshed at most once
 * per second, and an unresponsive orderer delays only one block.
 *
 *   state   | condition                                | a block above the height  | function
 *   ------- | ---------------------------------------- | ------------------------- | -----------
 *   idle    | the last request ended within a second   | is not certified yet      | heightFor
 *   first   | a request is pending, no height is known | waits for the reply       | #request
 *   pending | a request is pending, a height is known  | waits for at most 200 ms  | waitBriefly
 *   stalled | a block timed out waiting for this reply | is not certified yet      | heightFor
 *
 * After `PIN_NEEDED` the next refresh waits 30 seconds, because the orderers have no checkpoint
 * that this reader can verify.
 */
import type { Clock } from '@cairn/platform/clock';
import { hasCode, isAlarm, isHarmless } from './fork-error.ts';

const REFRESH_INTERVAL_MS = 1_000;
const PIN_NEEDED_INTERVAL_MS = 30_000;
/** How long a new block waits for the reply, which normally takes a few milliseconds. */
const BRIEF_REPLY_WAIT_MS = 200;

export interface Head {
  readonly height: number;
  /** The time at or after which a majority of the voters signed. */
  readonly signedAtMs: number;
  readonly configNumber: number;
}

export class CertifiedHeight {
  /** Null until a checkpoint has been verified. The code that verifies a checkpoint sets it. */
  head: Head | null = null;
  readonly #clock: Clock;
  readonly #refresh: () => Promise<void>;
  #requestedAtMs = Number.NEGATIVE_INFINITY;
  #intervalMs = REFRESH_INTERVAL_MS;
  #pendingRequest: Promise<void> | null = null;
  /**
   * The pending height request, if a block has already timed out waiting for it. Later blocks do
   * not wait for this request.
   */
  #stalled: Promise<void> | null = null;
  /** An error that arrived after its caller stopped waiting. The next `heightFor` throws it. */
  #lateFailure: { readonly error: unknown } | null = null;

  /** `refresh` must fetch the latest checkpoint and set `head`, or reject. */
  constructor(clock: Clock, refresh: () => Promise<void>) {
    this.#clock = clock;
    this.#refresh = refresh;
  }

  covers(number: number): boolean {
    return number < (this.head?.height ?? 0);
  }

  /**
   * Returns the certified height, refreshing it if it does not cover this block. Returns null if
   * the channel has no verifiable checkpoint. A late failure is thrown only once, so a caller that
   * discards some errors must say which ones it reports.
   */
  async heightFor(
    number: number,
    isReported: (error: unknown) => boolean = () => true,
  ): Promise<number | null> {
    const missed = this.#lateFailure;
    if (missed !== null && isReported(missed.error)) {
      this.#lateFailure = null;
      throw missed.error;
    }
    if (this.covers(number)) return this.head!.height;
    if (this.#clock.monotonicMs() - this.#requestedAtMs >= this.#intervalMs) {
      this.#pendingRequest ??= this.#request().finally(() => {
        this.#pendingRequest = null;
        this.#requestedAtMs = this.#clock.monotonicMs();
      });
    }
    const request = this.#pendingRequest;
    if (request !== null && this.head === null) await request;
    else if (request !== null && request !== this.#stalled) {
      await this.waitBriefly(request);
      if (this.#pendingRequest === request) this.#stalled = request;
    }
    return this.head?.height ?? null;
  }

  async #request(): Promise<void> {
    try {
      await this.#refresh();
      this.#intervalMs = REFRESH_INTERVAL_MS;
    } catch (error) {
      if (!isHarmless(error)) throw error;
      const needsPin = hasCode(error, 'PIN_NEEDED');
      this.#intervalMs = needsPin ? PIN_NEEDED_INTERVAL_MS : REFRESH_INTERVAL_MS;
    }
  }

  /**
   * Waits for `work`, but for at most 200 ms. If `work` fails later because a block differs from
   * the certified block, the next call of `heightFor` throws that error. Other late failures are
   * ignored, because the next check also covers these blocks.
   */
  waitBriefly(work: Promise<unknown>): Promise<void> {
    return new Promise((resolve, reject) => {
      let isLate = false;
      const timer = this.#clock.after(BRIEF_REPLY_WAIT_MS, () => {
        isLate = true;
        resolve();
      });
      const fail = (error: unknown): void => {
        if (!isLate) reject(error);
        else if (isAlarm(error) || hasCode(error, 'VERIFICATION_FAILED'))
          this.#lateFailure = { error };
      };
      work.finally(() => timer.cancel()).then(() => resolve(), fail);
    });
  }
}
