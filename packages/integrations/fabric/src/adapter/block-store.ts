/**
 * Stores the blocks of one Fabric channel. Each block records the position in the Cairn channel
 * from which the next block is derived.
 *
 * Derived blocks are not synced to disk, because they can be derived again after a crash. The
 * genesis block and copied blocks, called base blocks here, cannot be derived.
 *
 * I1  Every block that is read from disk is checked against its checksum.
 * I2  Opening a store changes none of its blocks. Damaged entries are dropped by the next append.
 * I3  The block file is truncated only after an intact derived block, because everything that
 *     follows such a block can be derived again. In all other cases, the dropped bytes stay in the
 *     file without an index entry.
 */

import { existsSync, readSync } from 'node:fs';
import { join } from 'node:path';
import { crc32 } from 'node:zlib';
import { readInput } from '@cairn/platform';
import { AppendOnlyFile, writeFile } from '@cairn/platform/files';

/** The position of the next Cairn transaction to process. */
export interface CairnPosition {
  readonly block: number;
  readonly index: number;
  /** The hex-encoded hash of the previous Cairn block. */
  readonly previousHash: string;
}

export interface StoredBlock {
  readonly bytes: Buffer;
  /** The number of the latest config block. */
  readonly lastConfig: number;
  /** Null for blocks that were ordered before the channel migrated to Cairn. */
  readonly position: CairnPosition | null;
}

/**
 * An index entry contains the offset, length, CRC-32, latest config block number and Cairn
 * position.
 */
const INDEX_ENTRY_BYTES = 64;
/** Peers that are up to date read the latest blocks repeatedly. Each block can be megabytes. */
const CACHED_BLOCKS_MAX = 8;

export class DamagedBlock extends Error {
  override name = 'DamagedBlock';
}

/** Holds the number of base blocks. Stores of release 0.6 and earlier do not have this file. */
const BASE_HEIGHT_FILE = 'base-height';

export class BlockStore {
  /**
   * Called when the store has lowered its height because a derived block is damaged. The listener
   * must derive the blocks again from the new height.
   */
  onRewind = (): void => {};
  readonly #directory: string;
  readonly #data: AppendOnlyFile;
  readonly #index: AppendOnlyFile;
  readonly #cache = new Map<number, StoredBlock>();
  #baseHeight: number;
  #height: number;
  #end: number;
  #needsTruncation = true;

  constructor(directory: string) {
    this.#directory = directory;
    this.#data = new AppendOnlyFile(join(directory, 'blocks'));
    this.#index = new AppendOnlyFile(join(directory, 'index'));
    const base = join(directory, BASE_HEIGHT_FILE);
    this.#baseHeight = (existsSync(base) && Number(`${readInput(base)}`)) || 0;
    this.#height = this.#intactHeight(Math.floor(this.#index.size / INDEX_ENTRY_BYTES));
    const last = this.#height === 0 ? null : this.#entry(this.#height - 1);
    this.#end = last?.position ? last.offset + last.length : this.#data.size;
  }

  /**
   * Returns `height`, lowered past any damaged blocks directly below it. If the number of base
   * blocks (the genesis block and copied blocks) is unknown, infers it from the damaged entries.
   */
  #intactHeight(height: number): number {
    let baseHeight = 0;
    let intact = height;
    for (; intact > 0 && this.#readIntact(intact - 1) === null; intact--) {
      const { length, position } = this.#entry(intact - 1);
      if (length > 0 && position === null) baseHeight ||= intact;
    }
    const isDerived = intact > 0 && this.#entry(intact - 1).position !== null;
    if (!isDerived) this.#baseHeight ||= baseHeight;
    return intact;
  }

  get height(): number {
    return this.#height;
  }

  /**
   * The number of base blocks (the genesis block and copied blocks) that the store is known to have
   * had.
   */
  get baseHeight(): number {
    return Math.max(1, this.#baseHeight);
  }

  /**
   * Returns the error message for a lost genesis block or copied block, which cannot be derived
   * again.
   */
  describeLoss(number: number): string {
    return `Block ${number} in ${this.#directory} is damaged or missing, and cannot be derived again. Restore the directory from a backup, or move it aside and join the channel again. If the channel was migrated, run "cairn fabric copy" before you join.`;
  }

  append(block: StoredBlock): void {
    const { bytes, lastConfig, position } = block;
    const entry = Buffer.alloc(INDEX_ENTRY_BYTES);
    entry.writeBigUInt64BE(BigInt(this.#end), 0);
    entry.writeUInt32BE(bytes.length, 8);
    entry.writeUInt32BE(crc32(bytes), 12);
    entry.writeUIntBE(lastConfig, 16, 6);
    if (position !== null) {
      entry.writeUIntBE(position.block, 22, 6);
      entry.writeUInt32BE(position.index, 28);
      entry.write(position.previousHash, 32, 'hex');
    }
    if (this.#needsTruncation) {
      this.#index.truncate(this.#height * INDEX_ENTRY_BYTES);
      this.#data.truncate(this.#end);
    }
    // On a full disk, either of the two writes may be partial.
    this.#needsTruncation = true;
    this.#data.append(bytes);
    this.#index.append(entry);
    this.#needsTruncation = false;
    this.#cache.set(this.#height, block);
    this.#cache.delete(this.#height - CACHED_BLOCKS_MAX);
    this.#height++;
    this.#end += bytes.length;
  }

  /**
   * Returns a block, or throws `DamagedBlock` if it is damaged. If the damaged block can be derived
   * again, the store first lowers its height so that this happens.
   */
  read(number: number): StoredBlock {
    const block = this.#cache.get(number) ?? this.#readIntact(number);
    if (block !== null) return block;
    const intact = this.#intactHeight(number + 1);
    if (intact < this.baseHeight) throw new DamagedBlock(this.describeLoss(intact));
    if (intact < this.#height) {
      this.#height = intact;
      // Keep the bytes of the later blocks in the file. They may be intact, and they may be the
      // only copy if `cairn recover` has discarded their transactions.
      this.#end = this.#data.size;
      this.#needsTruncation = true;
      this.#cache.clear();
      this.onRewind();
    }
    throw new DamagedBlock(`Block ${number} in ${this.#directory} is damaged. Deriving it again.`);
  }

  positionAfter(number: number): CairnPosition | null {
    const entry = this.#entry(number);
    return entry.length > 0 ? entry.position : this.read(number).position;
  }

  /**
   * Makes the blocks durable. Call this after appending the genesis block or copied blocks, which
   * cannot be derived again.
   */
  sync(): void {
    this.#data.sync();
    this.#index.sync();
    if (this.#height < this.baseHeight || this.positionAfter(this.#height - 1) !== null) return;
    writeFile(join(this.#directory, BASE_HEIGHT_FILE), `${this.#height}\n`);
    this.#baseHeight = this.#height;
  }

  close(): void {
    this.#data.close();
    this.#index.close();
  }

  #readIntact(number: number): StoredBlock | null {
    const { offset, length, checksum, lastConfig, position } = this.#entry(number);
    // Reject a zero-filled index entry. It would pass the checksum test, because it describes an
    // empty block, whose checksum is also zero.
    if (length === 0 || offset + length > this.#data.size) return null;
    // The checksum does not cover the entry's Cairn position, so check separately that the position
    // is not zero-filled.
    const followsDerived = number > 0 && this.#entry(number - 1).position !== null;
    if (position === null ? followsDerived : /0{16}$/.test(position.previousHash)) return null;
    const bytes = Buffer.alloc(length);
    readSync(this.#data.descriptor, bytes, 0, length, offset);
    return crc32(bytes) === checksum ? { bytes, lastConfig, position } : null;
  }

  #entry(number: number) {
    const entry = Buffer.alloc(INDEX_ENTRY_BYTES);
    readSync(this.#index.descriptor, entry, 0, INDEX_ENTRY_BYTES, number * INDEX_ENTRY_BYTES);
    const [block, index] = [entry.readUIntBE(22, 6), entry.readUInt32BE(28)];
    return {
      offset: Number(entry.readBigUInt64BE(0)),
      length: entry.readUInt32BE(8),
      checksum: entry.readUInt32BE(12),
      lastConfig: entry.readUIntBE(16, 6),
      position: block === 0 ? null : { block, index, previousHash: entry.toString('hex', 32) },
    };
  }
}
