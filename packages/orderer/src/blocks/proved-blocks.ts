/**
 * Keeps the large blocks of one channel from which proofs were recently built, so that each further
 * proof need not read and hash the entire block. They use spare memory of the orderer's
 * `BlockCache`, which evicts them first.
 */
import { type Block, HASH_BYTES } from '@cairn/ledger';
import type { Clock } from '../ports.ts';
import type { BlockCache } from './archive/block-cache.ts';

/** Hashing a smaller block costs little more than the request itself. */
const CACHED_BLOCK_BYTES_MIN = 4 * 1024;
/** Two hashes in the tree, and two offsets in the index of the body. */
const BYTES_PER_TRANSACTION = 2 * HASH_BYTES + 8;

export class ProvedBlocks {
  readonly #cache: BlockCache;
  readonly #clock: Clock;
  readonly #entries = new Map<number, { readonly block: Block; readAtMs: number }>();

  constructor(cache: BlockCache, clock: Clock) {
    this.#cache = cache;
    this.#clock = clock;
  }

  find(number: number): Block | undefined {
    const entry = this.#entries.get(number);
    if (entry !== undefined) entry.readAtMs = this.#clock.monotonicMs();
    return entry?.block;
  }

  /** Keeps a committed block if that is worthwhile and memory is available, and returns it. */
  add(block: Block): Block {
    const { number, transactionCount } = block.header;
    // The bytes can be a view that keeps a larger message or archive file in memory.
    const bytes = block.bytes.buffer.byteLength + transactionCount * BYTES_PER_TRANSACTION;
    const isWanted = block.bytes.length >= CACHED_BLOCK_BYTES_MIN && !this.#cache.hasWaiters;
    if (!isWanted || !this.#cache.take(bytes)) return block;
    const leave = () => void this.#entries.delete(number);
    const entry = { block, bytes, readAtMs: this.#clock.monotonicMs(), isSpare: true, leave };
    this.#entries.set(number, entry);
    this.#cache.release(bytes, entry);
    return block;
  }
}
