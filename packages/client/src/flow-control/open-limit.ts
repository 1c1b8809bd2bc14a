/**
 * Adapts the default concurrency of `submitMany`, so that it covers the round trip to the orderers
 * without building up a queue.
 *
 * The limit is found in trials, each of which measures latency at one limit. The limit doubles
 * after each trial as long as latency stays about the same, because that shows that the time is
 * spent in transit. Once latency rises, additional submissions are only queuing. The limit then
 * settles at the number of transactions that the orderers complete in one round trip. Trials are
 * repeated periodically, starting from the minimum, because a new leader may be closer or farther
 * away.
 *
 * A proportional byte limit also applies, because large transactions fill the same number of frames
 * sooner.
 */

import type { Clock } from '@cairn/platform/clock';
import { BATCH_BYTES_MAX, BATCH_TRANSACTIONS_MAX } from '@cairn/transport';

export const OPEN_TRANSACTIONS_MIN = 4 * BATCH_TRANSACTIONS_MAX;
export const OPEN_TRANSACTIONS_MAX = 32 * BATCH_TRANSACTIONS_MAX;
/** The byte allowance per transaction. The minimum limit corresponds to 16 full frames. */
const BYTES_PER_TRANSACTION = (16 * BATCH_BYTES_MAX) / OPEN_TRANSACTIONS_MIN;
/**
 * The number of latency samples per trial. The lowest latency is used, because a pause can inflate
 * the other samples.
 */
const SAMPLES_PER_TRIAL = 3;
/**
 * The number of samples to discard after a change, because the queue from the previous limit still
 * affects them.
 */
const DISCARDED_SAMPLES = 1;
/** The number of latency samples between two searches for the best limit. */
const SAMPLES_BETWEEN_SEARCHES = 100;
/**
 * The second search for the best limit starts sooner, because a new process speeds up as it warms
 * up.
 */
const SAMPLES_AFTER_FIRST_SEARCH = 16;
/** A latency this many times the minimum indicates queuing. */
const QUEUING_RATIO = 1.4;
/** Allows a short queue, so that the orderers always have work. */
const QUEUE_HEADROOM_FACTOR = 1.2;

export class OpenLimit<Outcome> {
  readonly #clock: Clock;
  readonly #isNewReceipt: (outcome: Outcome) => boolean;
  #max = OPEN_TRANSACTIONS_MIN;
  #isMeasuring = false;
  #outcomes = -DISCARDED_SAMPLES;
  #quickestMs = Number.POSITIVE_INFINITY;
  /** The lowest latency seen during the current search for the best limit. */
  #roundTripMs = Number.POSITIVE_INFINITY;
  #isResting = false;
  #restOutcomes = SAMPLES_AFTER_FIRST_SEARCH;

  constructor(clock: Clock, isNewReceipt: (outcome: Outcome) => boolean) {
    this.#clock = clock;
    this.#isNewReceipt = isNewReceipt;
  }

  get max(): number {
    return this.#max;
  }

  hasRoom(open: number, openBytes: number): boolean {
    return open < this.#max && openBytes < this.#max * BYTES_PER_TRANSACTION;
  }

  /**
   * Samples one submission at a time. Rejections and duplicates are ignored, because they do not
   * wait for replication.
   */
  sampleLatency(settled: () => void): (outcome: Outcome) => void {
    if (this.#isMeasuring) return settled;
    this.#isMeasuring = true;
    const startMs = this.#clock.monotonicMs();
    return (outcome) => {
      this.#isMeasuring = false;
      if (this.#isNewReceipt(outcome)) this.#recordLatency(this.#clock.monotonicMs() - startMs);
      settled();
    };
  }

  #recordLatency(durationMs: number): void {
    this.#outcomes++;
    if (this.#outcomes <= 0) return;
    // A coarse clock can report a latency of 0, which would make the ratios undefined.
    this.#quickestMs = Math.min(Math.max(1, durationMs), this.#quickestMs);
    if (this.#outcomes < (this.#isResting ? this.#restOutcomes : SAMPLES_PER_TRIAL)) return;
    if (this.#isResting) {
      this.#restOutcomes = SAMPLES_BETWEEN_SEARCHES;
      this.#roundTripMs = Number.POSITIVE_INFINITY;
      this.#set(OPEN_TRANSACTIONS_MIN, false);
    } else this.#endTrial(this.#quickestMs);
  }

  #endTrial(tookMs: number): void {
    this.#roundTripMs = Math.min(this.#roundTripMs, tookMs);
    const isQueue = tookMs > QUEUING_RATIO * this.#roundTripMs;
    if (!isQueue && this.#max < OPEN_TRANSACTIONS_MAX) this.#set(2 * this.#max, false);
    else this.#set((QUEUE_HEADROOM_FACTOR * this.#roundTripMs * this.#max) / tookMs, true);
  }

  #set(max: number, isResting: boolean): void {
    this.#max = Math.min(OPEN_TRANSACTIONS_MAX, Math.max(OPEN_TRANSACTIONS_MIN, Math.round(max)));
    this.#isResting = isResting;
    this.#outcomes = -DISCARDED_SAMPLES;
    this.#quickestMs = Number.POSITIVE_INFINITY;
  }
}
