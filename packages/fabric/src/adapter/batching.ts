/**
 * Decides when the adapter submits batched transactions and when it requests a block cut.
 *
 * Most of the cost is per message, block and sync, regardless of their contents. A lone transaction
 * is therefore submitted immediately, and batches grow with the load. These timings affect only
 * when transactions are submitted, and not how the chain is derived from them.
 */

/**
 * The batching delay grows by this much for each transaction that is awaiting a response, not
 * counting the new one. A lone client that waits for each response is therefore never delayed.
 */
const DELAY_PER_PENDING_MS = 10;
const DELAY_MS_MAX = 100;
/** This many bytes fill a Cairn block, so waiting longer gains nothing. */
const BATCH_BYTES_MAX = 2 ** 19;

/** A block with a single transaction is cut this long after the previous block. */
const BLOCK_PAUSE_MS = 50;
/**
 * After this long without a transaction, clients are probably waiting for the block. The value
 * exceeds the longest batching delay of any adapter.
 */
const QUIET_MS = DELAY_MS_MAX + 25;

/** Collects transactions and submits them together, in arrival order. */
export class Batcher {
  #waiting: (() => void)[] = [];
  #bytes = 0;
  #timer: NodeJS.Timeout | undefined;
  #releasedAtMs = Number.NEGATIVE_INFINITY;
  /**
   * The recent peak in the number of transactions that were already awaiting a response when a new
   * transaction arrived.
   */
  #others = 0;

  /** Adds a transaction. `others` is the number of other transactions that await a response. */
  add(bytes: number, others: number, submit: () => void): void {
    this.#waiting.push(submit);
    this.#bytes += bytes;
    const wasIdle = performance.now() - this.#releasedAtMs > DELAY_MS_MAX;
    this.#others = Math.max(wasIdle ? 0 : this.#others, others);
    const pauseMs = Math.min(DELAY_MS_MAX, DELAY_PER_PENDING_MS * this.#others);
    if (pauseMs === 0 || this.#bytes >= BATCH_BYTES_MAX) this.release();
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
  }
}

export interface OpenBlock {
  readonly transactions: number;
  /** When the previous block was cut, and when this block's first and last transactions arrived. */
  readonly previousAtMs: number;
  readonly firstAtMs: number;
  readonly lastAtMs: number;
}

/**
 * Returns the time at which to cut a block that has not reached `BatchSize`. The square root makes
 * the block interval grow with the load but converge at a constant load: 0.25 s at 100 transactions
 * per second, and 1 s at 400.
 */
export function blockEndMs(block: OpenBlock, batchTimeoutMs: number): number {
  const { transactions, previousAtMs, firstAtMs, lastAtMs } = block;
  return Math.min(
    previousAtMs + BLOCK_PAUSE_MS * Math.sqrt(transactions),
    lastAtMs + QUIET_MS,
    firstAtMs + batchTimeoutMs,
  );
}
