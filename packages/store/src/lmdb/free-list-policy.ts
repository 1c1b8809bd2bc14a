/**
 * Decides how much of LMDB's free list is kept in memory.
 *
 * A block that reuses a larger gap leaves a remainder, which becomes useful again only when LMDB
 * merges it with a neighbor that is freed later. LMDB merges only the part of the list that is in
 * memory, but the cost of a commit grows faster than that part. No fixed limit serves both ends:
 *
 *   limits | used                                           | effect
 *   ------ | ---------------------------------------------- | ----------------------------------
 *   narrow | by default                                     | cheap commits, remainders are lost
 *   wide   | while blocks are deleted, if the list all fits | remainders are reused
 *
 * A list that does not fit, as after the removal of a large channel, would make every commit slow
 * and still lose remainders.
 */
import type { DiskOperation } from '../disk.ts';
import { KEY_SUFFIX_OFFSET, TABLES } from '../format/keys.ts';

/**
 * In entries. The retain limit is lower than the load limit so that the list always has room. If it
 * were full of gaps that are too small to use, LMDB would never load newly freed pages.
 */
export const SMALL_LIMITS = { maxFreeSpaceToLoad: 500, maxFreeSpaceToRetain: 250 };
export const LARGE_LIMITS = { maxFreeSpaceToLoad: 8_000, maxFreeSpaceToRetain: 7_500 };
export type FreeListLimits = typeof SMALL_LIMITS;

const ENTRY_BYTES = 8;
/** The shortest list of a period counts, because new entries take more room until they are merged. */
const PERIOD_TRANSACTIONS = 256;
const SAMPLE_TRANSACTIONS = 16;
/** Pruning counts as stopped after this many transactions without it. */
const PRUNING_IDLE_TRANSACTIONS = 16_384;
const SMALL_TRANSACTIONS = 4;

export class FreeListPolicy {
  limits = SMALL_LIMITS;
  readonly #pageBytes: number;
  readonly #listPages: () => number;
  #transactions = 0;
  #deletedAt = Number.NEGATIVE_INFINITY;
  #largeAt = Number.NEGATIVE_INFINITY;
  #listPagesMin = Number.POSITIVE_INFINITY;

  constructor(pageBytes: number, listPages: () => number) {
    this.#pageBytes = pageBytes;
    this.#listPages = listPages;
  }

  /** Small values fit any gap, so a series of them should not pay for a long list. */
  get shouldUnload(): boolean {
    const sinceNeeded = this.#transactions - Math.max(this.#largeAt, this.#deletedAt);
    return this.limits === LARGE_LIMITS && sinceNeeded === SMALL_TRANSACTIONS;
  }

  /** Updates `limits` for the transaction that is about to run. */
  observe(operations: readonly DiskOperation[]): void {
    const now = ++this.#transactions;
    for (const operation of operations) {
      if (operation.key[KEY_SUFFIX_OFFSET - 1] !== TABLES.block) continue;
      if (operation.type === 'remove') this.#deletedAt = now;
      else if (operation.value.length > this.#pageBytes) this.#largeAt = now;
    }
    if (now - Math.min(this.#deletedAt, this.#largeAt) > PRUNING_IDLE_TRANSACTIONS)
      this.limits = SMALL_LIMITS;
    else if (now % SAMPLE_TRANSACTIONS === 0) this.#sample(now % PERIOD_TRANSACTIONS === 0);
  }

  #sample(endsPeriod: boolean): void {
    this.#listPagesMin = Math.min(this.#listPagesMin, this.#listPages());
    if (!endsPeriod) return;
    const entries = (this.#listPagesMin * this.#pageBytes) / ENTRY_BYTES;
    if (entries > LARGE_LIMITS.maxFreeSpaceToRetain) this.limits = SMALL_LIMITS;
    else if (this.#listPagesMin > 1) this.limits = LARGE_LIMITS;
    this.#listPagesMin = Number.POSITIVE_INFINITY;
  }
}
