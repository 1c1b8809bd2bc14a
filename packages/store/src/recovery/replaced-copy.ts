/**
 * Deletes a channel's damaged copy while a new copy is replicated into the same store.
 *
 * Invariant: a block is deleted only if the new copy has durably committed the same block and can
 * read it, or after the block has been saved to a file. Blocks are deleted as they are replaced, so
 * the disk needs no room for two copies. All other records stay until the last block is gone.
 */
import { equalBytes, readU64 } from '@cairn/ledger';
import type { ChannelStore } from '../channel/channel-store.ts';
import type { Disk, DiskOperation } from '../disk.ts';
import { KEY_SUFFIX_OFFSET, numberedKey, TABLES, tableRange } from '../format/keys.ts';
import { CODECS, readIntact } from '../format/records.ts';

/**
 * Durably saves a block that is `abandoned` (proven to be outside the channel's history), or
 * `unverified` (its key or stored hash is lost, so it may be a damaged copy of a committed block).
 */
export type KeepBlock = (channel: string, number: number, bytes: Uint8Array, why: Reason) => void;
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

  constructor(disk: Disk, slot: number) {
    this.#disk = disk;
    this.#slot = slot;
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
  nextRemovals(copy: ChannelStore, keep: KeepBlock): DiskOperation[] | null {
    const removals: DiskOperation[] = [];
    if (copy.committed < this.#awaited) return removals;
    let record = this.#firstBlock();
    if (record === undefined && copy.block(0) !== null) return null;
    for (let bytes = 0; record && bytes < BATCH_BYTES && removals.length < BATCH_BLOCKS; ) {
      const { key, value } = record;
      // A damaged key can have any length.
      const number = key.length === KEY_SUFFIX_OFFSET + 8 ? readU64(key, KEY_SUFFIX_OFFSET) : 0;
      if (number > copy.committed && !this.#hasDiverged) {
        this.#awaited = number;
        break;
      }
      const isReplaced = !this.#hasDiverged && number > 0 && this.#isIn(copy, number, value);
      const why = this.#hasDiverged && number > 0 ? 'abandoned' : 'unverified';
      if (!isReplaced) keep(copy.name, number, value, why);
      removals.push({ type: 'remove', key });
      // Saving a file takes a sync, so it ends the step.
      bytes += isReplaced ? value.length : BATCH_BYTES;
      record = this.#firstBlock(Uint8Array.of(...key, 0));
    }
    return removals;
  }

  #isIn(copy: ChannelStore, number: number, bytes: Uint8Array): boolean {
    if (!copy.isPruned(number) && equalBytes(copy.block(number)!, bytes)) return true;
    const key = numberedKey(this.#slot, TABLES.number, number);
    const own = readIntact(this.#disk, key, CODECS.number)?.hash;
    const [other] = copy.tree.hashes(number, number + 1);
    if (!own || !other) return false;
    this.#hasDiverged = !equalBytes(own, other);
    return !this.#hasDiverged;
  }
}
