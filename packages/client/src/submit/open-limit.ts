/**
 * How many submissions `submitMany` keeps open unless told: enough for the distance to the
 * orderers, and no queue beyond that.
 *
 * The limit is doubled on trial while outcomes take about as long as before: their time is then
 * spent on the way. Once they take longer, additional submissions only wait in a queue. What the
 * orderers finish in the time of the way is the limit until the next trials, which begin with the
 * smallest limit again, because the next leader may be nearer or further away.
 *
 * Bytes have a limit too, in the same proportion: large transactions fill as many frames sooner.
 */

import type { Clock } from '@cairn/platform';
import { BATCH_BYTES_MAX, BATCH_TRANSACTIONS_MAX } from '@cairn/transport';
import { isReceipt, type Outcome } from './pending.ts';

export const OPEN_TRANSACTIONS_MIN = 4 * BATCH_TRANSACTIONS_MAX;
export const OPEN_TRANSACTIONS_MAX = 32 * BATCH_TRANSACTIONS_MAX;
/** Open bytes for each transaction of the limit: 16 full frames at the smallest one. */
const BYTES_A_TRANSACTION = (16 * BATCH_BYTES_MAX) / OPEN_TRANSACTIONS_MIN;
/** Outcomes of a trial. The quickest one counts, because a pause can lengthen the others. */
const TRIAL_OUTCOMES = 3;
/** The first submission after a change still finds the queue of the limit before. */
const EARLIER_OUTCOMES = 1;
/** Outcomes until the trials are repeated. */
const REST_OUTCOMES = 100;
/** The first trials are repeated soon: programs that have just started become faster meanwhile. */
const FIRST_REST_OUTCOMES = 16;
/** Outcomes that take this much longer than the quickest have waited in a queue. */
const LONGER_MAX = 1.4;
/** A short queue, so that the orderers always have work. */
const QUEUE_SHARE = 1.2;

export class OpenLimit {
  readonly #clock: Clock;
  #max = OPEN_TRANSACTIONS_MIN;
  #isMeasuring = false;
  #outcomes = -EARLIER_OUTCOMES;
  #quickestMs = Number.POSITIVE_INFINITY;
  /** The quickest outcome of all trials since the last rest. */
  #distanceMs = Number.POSITIVE_INFINITY;
  #isResting = false;
  #restOutcomes = FIRST_REST_OUTCOMES;

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  get max(): number {
    return this.#max;
  }

  hasRoom(open: number, openBytes: number): boolean {
    return open < this.#max && openBytes < this.#max * BYTES_A_TRANSACTION;
  }

  /** One at a time is measured. Refusals and duplicates wait for no other orderer, so they say nothing. */
  measuring(settled: () => void): (outcome: Outcome) => void {
    if (this.#isMeasuring) return settled;
    this.#isMeasuring = true;
    const startMs = this.#clock.monotonicMs();
    return (outcome) => {
      this.#isMeasuring = false;
      const isNew = isReceipt(outcome) && !outcome.duplicate;
      if (isNew) this.#took(this.#clock.monotonicMs() - startMs);
      settled();
    };
  }

  #took(durationMs: number): void {
    this.#outcomes++;
    if (this.#outcomes <= 0) return;
    // With a coarse clock an outcome can take no time, which has no ratio to another.
    this.#quickestMs = Math.min(Math.max(1, durationMs), this.#quickestMs);
    if (this.#outcomes < (this.#isResting ? this.#restOutcomes : TRIAL_OUTCOMES)) return;
    if (this.#isResting) {
      this.#restOutcomes = REST_OUTCOMES;
      this.#distanceMs = Number.POSITIVE_INFINITY;
      this.#set(OPEN_TRANSACTIONS_MIN, false);
    } else this.#endTrial(this.#quickestMs);
  }

  #endTrial(tookMs: number): void {
    this.#distanceMs = Math.min(this.#distanceMs, tookMs);
    const isQueue = tookMs > LONGER_MAX * this.#distanceMs;
    if (!isQueue && this.#max < OPEN_TRANSACTIONS_MAX) this.#set(2 * this.#max, false);
    else this.#set((QUEUE_SHARE * this.#distanceMs * this.#max) / tookMs, true);
  }

  #set(max: number, isResting: boolean): void {
    this.#max = Math.min(OPEN_TRANSACTIONS_MAX, Math.max(OPEN_TRANSACTIONS_MIN, Math.round(max)));
    this.#isResting = isResting;
    this.#outcomes = -EARLIER_OUTCOMES;
    this.#quickestMs = Number.POSITIVE_INFINITY;
  }
}
