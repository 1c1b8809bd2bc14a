/**
 * Buffers blocks between the reader and the writer. While one database transaction is being
 * written, the blocks for the next one accumulate.
 */
import { EventEmitter, once } from 'node:events';
import type { VerifiedBlock } from '@cairn/client';

/** The most bytes written in one database transaction. Larger transactions are no faster. */
const TAKEN_BYTES_MAX = 4 * 2 ** 20;
const WAITING_BYTES_MAX = 4 * TAKEN_BYTES_MAX;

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
    let bytes = 0;
    const isOver = ({ bytes: { length } }: VerifiedBlock): boolean => {
      bytes += length;
      return bytes > TAKEN_BYTES_MAX;
    };
    const end = this.#blocks.findIndex(isOver);
    const taken = this.#blocks.splice(0, end === -1 ? this.#blocks.length : Math.max(1, end));
    this.#bytes -= taken.reduce((total, block) => total + block.bytes.length, 0);
    this.#events.emit('change');
    return taken;
  }

  #change(signal: AbortSignal): Promise<unknown> {
    return once(this.#events, 'change', { signal }).catch(() => {});
  }
}
