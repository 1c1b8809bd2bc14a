/**
 * Decides whether the adapters hold transactions for a shared batch, ten times a second.
 *
 * At a steady load, a transaction waits for the end of its Fabric block anyway. If it waits in the
 * adapter instead of in a Cairn block of its own, it is delivered about as early and costs far less.
 * However, the response to its client comes later. That delay would slow down clients that wait for
 * each response, so pacing is suspended if the rate drops when pacing starts.
 *
 * The decision depends on the timestamps of the Cairn blocks, so all adapters reach the same one.
 */

/** Below this many transactions per second, Fabric blocks are cut more often than batches are sent. */
const PACING_RATE_MIN = 30;
/** The share of a rate that is still considered the same load, given random arrivals. */
const SAME_LOAD_SHARE = 0.6;
/** Pacing is retried after this long. It also pauses this often, to measure the unpaced rate. */
const RETEST_SECONDS = 30;
/** After this long without a transaction, the load has ended. */
const IDLE_AFTER_MS = 250;

export class Pacer {
  /** The number of transactions in the last complete second. */
  rate = 0;
  #second = 0;
  #count = 0;
  #isOn = false;
  /** The rate of the previous second if it was not paced, or else 0. */
  #unpacedRate = 0;
  #suspendedUntil = 0;
  #lastAtMs = 0;

  get isPacing(): boolean {
    return this.#isOn && performance.now() - this.#lastAtMs < IDLE_AFTER_MS;
  }

  /** Counts a transaction that any adapter has submitted. `timestampMs` is that of its Cairn block. */
  record(timestampMs: number): void {
    const second = Math.floor(timestampMs / 1_000);
    if (second > this.#second) this.#beginSecond(second);
    this.#count += 1;
    this.#lastAtMs = performance.now();
  }

  #beginSecond(second: number): void {
    this.rate = second === this.#second + 1 ? this.#count : 0;
    this.#second = second;
    this.#count = 0;
    if (this.#isOn && this.rate < SAME_LOAD_SHARE * this.#unpacedRate) {
      this.#suspendedUntil = second + RETEST_SECONDS;
    }
    this.#unpacedRate = this.#isOn ? 0 : this.rate;
    const isBusy = this.rate >= (this.#isOn ? SAME_LOAD_SHARE : 1) * PACING_RATE_MIN;
    this.#isOn = isBusy && second >= this.#suspendedUntil && second % RETEST_SECONDS !== 0;
  }
}
