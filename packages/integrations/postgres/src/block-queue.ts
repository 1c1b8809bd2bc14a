/**
 * Buffers blocks between the reader and the writer. While one database transaction is being
 * written, the blocks for the next one accumulate.
 */
import { EventEmitter, once } from 'node:events';
import type { VerifiedBlock } from '@cairn/client';

/** The most bytes written in one database transaction. Larger transactions are no faster. */
const BATCH_BYTES_MAX = 4 * 2 ** 20;
const WAITING_BYTES_MAX = 4 * BATCH_BYTES_MAX;

export class BlockQueue {
  readonly #blocks: VerifiedBlock[] = [];
  #bytes = 0;
  readonly #events = new EventEmitter();

  /** Adds a block, and resolves when the queue has capacity for another. */
  async add(block: VerifiedBlock, signal: AbortSignal): Promise<void> {
    this.#blocks.push(block);
    this.#bytes += block.bytes.length;
    this.#events.emit('change');
    while (this.#bytes > WAITING_BYTES_MAX && !signal.aborted) await this.#change(signal);
  }

  /** Removes and returns a batch of blocks. The batch is empty only if the signal is aborted. */
  async take(signal: AbortSignal): Promise<VerifiedBlock[]> {
    while (this.#blocks.length === 0 && !signal.aborted) await this.#change(signal);
    let [count, bytes] = [0, 0];
    for (const block of this.#blocks) {
      if (count > 0 && bytes + block.bytes.length > BATCH_BYTES_MAX) break;
      [count, bytes] = [count + 1, bytes + block.bytes.length];
    }
    this.#bytes -= bytes;
    this.#events.emit('change');
    return this.#blocks.splice(0, count);
  }

  #change(signal: AbortSignal): Promise<unknown> {
    return once(this.#events, 'change', { signal }).catch(() => {});
  }
}
