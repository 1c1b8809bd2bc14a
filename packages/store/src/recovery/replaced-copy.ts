/**
 * Deletes a channel's damaged or forked copy while a new copy is replicated into the same store.
 *
 * Invariant: a block is deleted only if the new copy has durably committed the same block and can
 * read it, or after the block has been saved to a file. Blocks are deleted as they are replaced, so
 * the disk needs no room for two copies. All other records stay until the last block is gone.
 */
import { equalBytes, readU64 } from '@cairn/ledger';
import type { ChannelStore } from '../channel/channel-store.ts';
import type { Disk, DiskOperation } from '../disk.ts';
import { KEY_SUFFIX_OFFSET, numberedKey, TABLES, tableRange } from '../format/keys.ts';
import { readFork } from '../format/reading.ts';
import { CODECS, readIntact } from '../format/records.ts';

/**
 * Durably saves blocks that are `abandoned` (proven to be outside the channel's history), or one block
 * that is `unverified` (its key or stored hash is lost, so it may be a damaged copy of a committed
 * block). `number` is that of the first block.
 */
export type KeepBlocks = (
  channel: string,
  number: number,
  blocks: readonly Uint8Array[],
  why: Reason,
) => void;
type Reason = 'abandoned' | 'unverified';

/** These bound how long one step blocks the event loop. */
const BATCH_BLOCKS = 256;
const BATCH_BYTES = 4 * 1024 * 1024;

export class ReplacedCopy {
  /** True while a step is being written, and after a step has failed. */
  isBusy = false;
  readonly #disk: Disk;
  readonly #slot: number;
  /** The block that the new copy must commit before the next step can do anything. */
  #awaited = 0;
  /** Once the hashes differ, no later block can be the same in both copies. */
  #hasDiverged = false;
  /** The first block that the copy was known not to share with the channel, if it had forked. */
  readonly #forkedAt: number | null;

  constructor(disk: Disk, slot: number) {
    this.#disk = disk;
    this.#slot = slot;
    this.#forkedAt = readFork(disk, slot);
  }

  /** Block 0 is deleted last, because it identifies the copy if the channel's record is damaged. */
  #firstBlock(from = numberedKey(this.#slot, TABLES.block, 1)) {
    return this.#disk.range({ ...tableRange(this.#slot, TABLES.block), from, limit: 1 })[0];
  }

  get hasBlocks(): boolean {
    return this.#firstBlock() !== undefined;
  }

  /**
   * Returns the next deletions, or null if only block 0 is left and `copy` has it too. Throws
   * `RECORD_DAMAGED` while the next block is damaged in `copy`.
   */
  nextRemovals(copy: ChannelStore, keep: KeepBlocks): DiskOperation[] | null {
    const removals: DiskOperation[] = [];
    if (copy.committed < this.#awaited) return removals;
    let record = this.#firstBlock();
    if (record === undefined && copy.block(0) !== null) return null;
    const abandoned: Uint8Array[] = [];
    let firstAbandoned = 0;
    for (let bytes = 0; record && bytes < BATCH_BYTES && removals.length < BATCH_BLOCKS;) {
      const { key, value } = record;
      // A damaged key can have any length.
      const number = key.length === KEY_SUFFIX_OFFSET + 8 ? readU64(key, KEY_SUFFIX_OFFSET) : 0;
      const fate = number === 0 ? 'unverified' : this.#fateOf(copy, number, value);
      if (fate === 'undecided') {
        this.#awaited = number;
        break;
      }
      if (fate === 'unverified') keep(copy.name, number, [value], fate);
      if (fate === 'abandoned' && abandoned.push(value) === 1) firstAbandoned = number;
      removals.push({ type: 'remove', key });
      // Saving a file takes a sync, so it ends the step.
      bytes += fate === 'unverified' ? BATCH_BYTES : value.length;
      record = this.#firstBlock(Uint8Array.of(...key, 0));
    }
    if (abandoned.length > 0) keep(copy.name, firstAbandoned, abandoned, 'abandoned');
    return removals;
  }

  #fateOf(
    copy: ChannelStore,
    number: number,
    bytes: Uint8Array,
  ): Reason | 'replaced' | 'undecided' {
    if (this.#hasDiverged) return 'abandoned';
    const isCommitted = number <= copy.committed;
    if (isCommitted && !copy.isPruned(number) && equalBytes(copy.block(number)!, bytes))
      return 'replaced';
    // The new history may never grow as long as this copy, so its latest block must decide.
    const isSame = this.#hasSameHash(copy, Math.min(number, copy.committed));
    if (isCommitted && isSame) return 'replaced';
    this.#hasDiverged = isSame === false || (this.#forkedAt !== null && number >= this.#forkedAt);
    if (this.#hasDiverged) return 'abandoned';
    return isCommitted ? 'unverified' : 'undecided';
  }

  /** Returns null if either hash is unknown. */
  #hasSameHash(copy: ChannelStore, number: number): boolean | null {
    const key = numberedKey(this.#slot, TABLES.number, number);
    const own = readIntact(this.#disk, key, CODECS.number)?.hash;
    const [other] = copy.tree.hashes(number, number + 1);
    return own && other ? equalBytes(own, other) : null;
  }
}
