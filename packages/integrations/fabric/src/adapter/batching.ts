/**
 * Decides when the adapter submits batched transactions and when it requests a block cut.
 *
 * Most of the cost is per message, block and sync, regardless of their contents. A lone transaction
 * is therefore submitted immediately, and batches grow with the load. These timings affect only
 * when transactions are submitted, and not how the chain is derived from them.
 *
 * Under a steady load, `pacer.ts` makes all adapters submit at the same wall-clock moments, so that
 * their batches share one Cairn block. That works best with synchronized clocks, and a
 * `BatchTimeout` below `DELAY_MS_MAX` disables it.
 */

/**
 * The batching delay grows by this much for each transaction that is awaiting a response, not
 * counting the new one. A lone client that waits for each response is therefore never delayed.
 */
const DELAY_PER_PENDING_MS = 10;
export const DELAY_MS_MAX = 100;
/** This many bytes fill a Cairn block, so waiting longer gains nothing. */
const BATCH_BYTES_MAX = 2 ** 19;

/** A block with a single transaction is cut this long after the previous block. */
const SINGLE_TRANSACTION_CUT_MS = 50;
/**
 * After this long without a transaction, clients are probably waiting for the block. The value
 * exceeds the longest batching delay of any adapter.
 */
const IDLE_CUT_MS = DELAY_MS_MAX + 25;
/** A cut that is due this soon is sent with the batch, because ordering it separately is no faster. */
const EARLY_CUT_MS = 10;
/** A paced batch is followed by its cut after this delay, so that other adapters' batches go first. */
const PACED_CUT_DELAY_MS = 5;

/** Collects transactions and submits them together, in arrival order. */
export class Batcher {
  readonly #onRelease: (count: number) => void;
  #waiting: (() => void)[] = [];
  #bytes = 0;
  #timer: NodeJS.Timeout | undefined;
  #releasedAtMs = Number.NEGATIVE_INFINITY;
  /**
   * The recent peak in the number of transactions that were already awaiting a response when a new
   * transaction arrived.
   */
  #others = 0;

  /** `onRelease` is called after a batch has been submitted, with its number of transactions. */
  constructor(onRelease: (count: number) => void) {
    this.#onRelease = onRelease;
  }

  /** Adds a transaction. `others` is the number of other transactions that await a response. */
  add(bytes: number, others: number, isPaced: boolean, submit: () => void): void {
    this.#waiting.push(submit);
    this.#bytes += bytes;
    const wasIdle = performance.now() - this.#releasedAtMs > DELAY_MS_MAX;
    this.#others = Math.max(wasIdle ? 0 : this.#others, others);
    const pauseMs = isPaced
      ? DELAY_MS_MAX
      : Math.min(DELAY_MS_MAX, DELAY_PER_PENDING_MS * this.#others);
    if (this.#bytes >= BATCH_BYTES_MAX) this.release();
    // Finish reading the socket first, so that a burst is not split by the cut that follows.
    else if (pauseMs === 0) setImmediate(() => this.release());
    // Align to the wall clock, so that busy adapters submit at the same moment and share blocks.
    else this.#timer ??= setTimeout(() => this.release(), pauseMs - (Date.now() % pauseMs));
  }

  release(): void {
    const waiting = this.#waiting;
    if (waiting.length === 0) return;
    clearTimeout(this.#timer);
    this.#timer = undefined;
    this.#waiting = [];
    this.#bytes = 0;
    this.#releasedAtMs = performance.now();
    this.#others = Math.floor(this.#others / 2);
    for (const submit of waiting) submit();
    this.#onRelease(waiting.length);
  }
}

export interface OpenBlock {
  readonly transactions: number;
  /** When the previous block was cut, and when this block's first and last transactions arrived. */
  readonly previousAtMs: number;
  readonly firstAtMs: number;
  readonly lastAtMs: number;
  /** The transactions per second if the adapters send paced batches, or else null. */
  readonly pacedRate: number | null;
}

/**
 * Returns the time at which to cut a block that has not reached `BatchSize`. The square root makes
 * the block interval grow with the load but converge at a constant load: 0.25 s at 100 transactions
 * per second, and 1 s at 400. Paced batches bring their own cuts, so only the timeouts apply to them.
 */
export function cutTimeMs(block: OpenBlock, batchTimeoutMs: number): number {
  const { transactions, previousAtMs, firstAtMs, lastAtMs, pacedRate } = block;
  const timeoutAtMs = Math.min(lastAtMs + IDLE_CUT_MS, firstAtMs + batchTimeoutMs);
  if (pacedRate !== null) return timeoutAtMs;
  return Math.min(timeoutAtMs, previousAtMs + SINGLE_TRANSACTION_CUT_MS * Math.sqrt(transactions));
}

/**
 * Returns how long after a batch to submit a cut, without waiting until the batch is ordered, so
 * that the cut needs no Cairn block of its own. Returns null if the Fabric block stays open. `block`
 * includes the batch, which was sent at `lastAtMs`.
 */
export function cutDelayMs(block: OpenBlock, batchTimeoutMs: number): number | null {
  const { previousAtMs, lastAtMs, pacedRate } = block;
  if (pacedRate === null) {
    return cutTimeMs(block, batchTimeoutMs) <= lastAtMs + EARLY_CUT_MS ? 0 : null;
  }
  // The interval to which `cutTimeMs` converges at this rate without pacing.
  const intervalMs = (SINGLE_TRANSACTION_CUT_MS ** 2 * pacedRate) / 1_000;
  return previousAtMs + intervalMs <= lastAtMs + DELAY_MS_MAX ? PACED_CUT_DELAY_MS : null;
}
