/**
 * Stores the blocks of one Fabric channel. Each block records the position in the Cairn channel
 * from which the next block is derived.
 *
 * Derived blocks are not synced to disk, because they can be derived again after a crash. Blocks
 * that are read from disk are checked against their checksums.
 */
import {
  appendFileSync,
  closeSync,
  fdatasyncSync,
  fstatSync,
  ftruncateSync,
  mkdirSync,
  openSync,
  readSync,
} from 'node:fs';
import { join } from 'node:path';
import { crc32 } from 'node:zlib';

/** The position of the next Cairn transaction to process. */
export interface CairnPlace {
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
  readonly place: CairnPlace | null;
}

/**
 * An index entry contains the offset, length, CRC-32, latest config block number and Cairn
 * position.
 */
const ENTRY_BYTES = 64;
/** Peers that are up to date read the latest blocks repeatedly. Each block can be megabytes. */
const CACHED_MAX = 8;

export class DamagedBlock extends Error {
  override name = 'DamagedBlock';
}

export class BlockStore {
  readonly #directory: string;
  readonly #data: number;
  readonly #index: number;
  readonly #cache = new Map<number, StoredBlock>();
  #height: number;
  #end = 0;

  constructor(directory: string) {
    this.#directory = directory;
    mkdirSync(directory, { recursive: true });
    this.#data = openSync(join(directory, 'blocks'), 'a+');
    this.#index = openSync(join(directory, 'index'), 'a+');
    this.#height = Math.floor(fstatSync(this.#index).size / ENTRY_BYTES);
    while (this.#height > 0 && !this.#isIntact(this.#height - 1)) this.#height--;
    if (this.#height > 0) {
      const { offset, length } = this.#entry(this.#height - 1);
      this.#end = offset + length;
    }
    this.#truncate();
  }

  /** Discards any bytes after the last intact block. */
  #truncate(): void {
    ftruncateSync(this.#index, this.#height * ENTRY_BYTES);
    ftruncateSync(this.#data, this.#end);
  }

  get height(): number {
    return this.#height;
  }

  append(block: StoredBlock): void {
    const { bytes, lastConfig, place } = block;
    const entry = Buffer.alloc(ENTRY_BYTES);
    entry.writeBigUInt64BE(BigInt(this.#end), 0);
    entry.writeUInt32BE(bytes.length, 8);
    entry.writeUInt32BE(crc32(bytes), 12);
    entry.writeUIntBE(lastConfig, 16, 6);
    if (place !== null) {
      entry.writeUIntBE(place.block, 22, 6);
      entry.writeUInt32BE(place.index, 28);
      entry.write(place.previousHash, 32, 'hex');
    }
    try {
      appendFileSync(this.#data, bytes);
      appendFileSync(this.#index, entry);
    } catch (error) {
      // A full disk may have accepted a partial write.
      this.#truncate();
      throw error;
    }
    this.#cache.set(this.#height, block);
    this.#cache.delete(this.#height - CACHED_MAX);
    this.#height++;
    this.#end += bytes.length;
  }

  /** Returns a block. Throws `DamagedBlock` if its checksum does not match. */
  read(number: number): StoredBlock {
    const cached = this.#cache.get(number);
    if (cached !== undefined) return cached;
    const { offset, length, checksum, lastConfig, place } = this.#entry(number);
    const bytes = Buffer.alloc(length);
    readSync(this.#data, bytes, 0, length, offset);
    if (crc32(bytes) !== checksum) {
      throw new DamagedBlock(
        `Block ${number} in ${this.#directory} is damaged. Delete this directory and join the channel again.`,
      );
    }
    return { bytes, lastConfig, place };
  }

  placeAfter(number: number): CairnPlace | null {
    return this.#entry(number).place;
  }

  /** Syncs both files. This is needed for copied blocks, which cannot be derived again. */
  sync(): void {
    fdatasyncSync(this.#data);
    fdatasyncSync(this.#index);
  }

  close(): void {
    closeSync(this.#data);
    closeSync(this.#index);
  }

  #isIntact(number: number): boolean {
    const { offset, length } = this.#entry(number);
    if (offset + length > fstatSync(this.#data).size) return false;
    try {
      this.read(number);
      return true;
    } catch (error) {
      if (error instanceof DamagedBlock) return false;
      throw error;
    }
  }

  #entry(number: number) {
    const entry = Buffer.alloc(ENTRY_BYTES);
    readSync(this.#index, entry, 0, ENTRY_BYTES, number * ENTRY_BYTES);
    const block = entry.readUIntBE(22, 6);
    return {
      offset: Number(entry.readBigUInt64BE(0)),
      length: entry.readUInt32BE(8),
      checksum: entry.readUInt32BE(12),
      lastConfig: entry.readUIntBE(16, 6),
      place:
        block === 0
          ? null
          : {
              block,
              index: entry.readUInt32BE(28),
              previousHash: entry.subarray(32).toString('hex'),
            },
    };
  }
}
