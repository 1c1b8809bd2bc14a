/**
 * The stored part of a channel's Merkle tree: block hashes, the roots and inner nodes of complete
 * subtrees, and the proofs of membership changes (handovers). All of this data can be derived from
 * the blocks or fetched from other members. A damaged record is therefore treated as missing and
 * rewritten. Records that an older release did not write are filled in the same way.
 */
import { equalBytes, HASH_BYTES, readU64 } from '@cairn/ledger';
import { type Disk, type DiskOperation, remove } from '../disk.ts';
import { assert } from '../errors.ts';
import {
  blocksUpTo,
  innerNodesKey,
  KEY_SUFFIX_OFFSET,
  numberedKey,
  SUBTREE_WIDTH,
  subtreeKey,
  TABLES,
  tableRange,
} from '../format/keys.ts';
import { lastIntactKey, readAllIn, recordsIn } from '../format/reading.ts';
import { CODECS, hashesBetween, hasValidChecksum, put, readIntact } from '../format/records.ts';
import type {
  CatalogEntry,
  HashAt,
  InnerNodesRecord,
  MerkleTreeRepair,
  SubtreeRoot,
} from '../types.ts';

export interface TreeChannel extends CatalogEntry {
  /** The number of the latest committed block on disk. */
  readonly committed: number;
  /**
   * The first unpruned block. From this block on, each hash is stored in the block's own metadata
   * record.
   */
  readonly kept: number;
}

export class TreeStore {
  readonly #disk: Disk;
  readonly #channel: TreeChannel;
  /** The hashes of the blocks below `kept`. */
  readonly old: PrunedHashes;

  constructor(disk: Disk, channel: TreeChannel) {
    this.#disk = disk;
    this.#channel = channel;
    this.old = new PrunedHashes(disk, channel.slot);
  }

  get committed(): number {
    return this.#channel.committed;
  }

  /** The number of blocks for which the roots of all complete subtrees have been written. */
  get covered(): number {
    return this.#endOf(TABLES.subtree);
  }

  /** The number of blocks up to the end of the last subtree whose inner nodes are stored. */
  get innerNodesEnd(): number {
    return this.#endOf(TABLES.innerNodes);
  }

  #endOf(table: (typeof TABLES)['subtree' | 'innerNodes']): number {
    const last = lastIntactKey(this.#disk, this.#channel.slot, table);
    return last === null ? 0 : blocksUpTo(last);
  }

  /**
   * Returns the hashes of the blocks in [from, to). A hash is null if its record is damaged or was
   * written by a release without a tree.
   */
  hashes(from: number, to: number): (Uint8Array | null)[] {
    const hashes: (Uint8Array | null)[] = [];
    for (let number = from; number < to; number = from + hashes.length) {
      if (number < this.#channel.kept) hashes.push(...this.old.from(number, to));
      else hashes.push(this.#hashOf(number));
    }
    return hashes;
  }

  /** The hash of the genesis block is the channel id, so its record needs no hash. */
  #hashOf(number: number): Uint8Array | null {
    if (number === 0) return this.#channel.channelId;
    const key = numberedKey(this.#channel.slot, TABLES.number, number);
    return readIntact(this.#disk, key, CODECS.number)?.hash ?? null;
  }

  /** Returns whether the hashes of two blocks are in the same record of pruned hashes. */
  sharesRecord(one: number, other: number): boolean {
    return one < this.#channel.kept && partOf(one).record === partOf(other).record;
  }

  /** Returns the root of `256 ** level` blocks, or null if its record is missing or damaged. */
  root(level: number, index: number): Uint8Array | null {
    return readIntact(this.#disk, subtreeKey(this.#channel.slot, level, index), CODECS.subtree);
  }

  /**
   * Returns the inner nodes of a subtree, or null if the record is missing or damaged. Older
   * releases do not maintain these records, so even an intact one may be wrong.
   */
  innerNodes(level: number, index: number): Uint8Array | null {
    const key = innerNodesKey(this.#channel.slot, level, index);
    return readIntact(this.#disk, key, CODECS.innerNodes);
  }

  keepInnerNodes(records: readonly InnerNodesRecord[], done: () => void): void {
    const operations = records.map(({ level, index, nodes }) => {
      assertCommitted(level, index, this.committed);
      return put(innerNodesKey(this.#channel.slot, level, index), CODECS.innerNodes, nodes);
    });
    this.#disk.commit(operations, done);
  }

  /** Writes missing or incorrect tree records for committed blocks. */
  complete({ hashes, roots }: MerkleTreeRepair, done: () => void): void {
    const committed = this.committed;
    const { slot } = this.#channel;
    const isOld = ({ number }: HashAt): boolean => number < this.#channel.kept;
    const old = this.old.add(hashes.filter(isOld));
    const numbers = hashes.flatMap((each): DiskOperation[] => {
      assert(each.number <= committed, 'hashes may be stored only for committed blocks');
      if (isOld(each)) return [];
      const key = numberedKey(slot, TABLES.number, each.number);
      const record = readIntact(this.#disk, key, CODECS.number);
      // A damaged record is rewritten when its block is repaired.
      return record === null ? [] : [put(key, CODECS.number, { ...record, hash: each.hash })];
    });
    const operations = [...old.operations, ...numbers];
    this.#disk.commit([...operations, ...operationsForRoots(slot, roots, committed)], () => {
      old.written();
      done();
    });
  }

  /**
   * Deletes damaged nodes and handovers, and yields the size of each record read. They already count
   * as missing, and a record whose key is damaged would never be overwritten.
   */
  *sweep(): Generator<number, void> {
    for (const table of [TABLES.innerNodes, TABLES.subtree, TABLES.handover]) {
      for (const { key, value } of recordsIn(this.#disk, this.#channel, table, 1)) {
        if (!hasValidChecksum(key, value)) this.#disk.commit([remove(key)], () => {});
        yield key.length + value.length;
      }
    }
  }

  handovers(): readonly number[] {
    const range = tableRange(this.#channel.slot, TABLES.handover);
    return readAllIn(this.#disk, range)
      .filter(({ key, value }) => hasValidChecksum(key, value))
      .map(({ key }) => readU64(key, KEY_SUFFIX_OFFSET));
  }

  handover(block: number): Uint8Array | null {
    const key = numberedKey(this.#channel.slot, TABLES.handover, block);
    return readIntact(this.#disk, key, CODECS.handover);
  }

  keepHandover(block: number, text: Uint8Array, done: () => void): void {
    assert(block <= this.committed, 'a handover must belong to a committed block');
    const key = numberedKey(this.#channel.slot, TABLES.handover, block);
    this.#disk.commit([put(key, CODECS.handover, text)], done);
  }
}

/** `committed` is the number of the latest block that the roots may cover. */
export function operationsForRoots(
  slot: number,
  roots: readonly SubtreeRoot[],
  committed: number,
): DiskOperation[] {
  return roots.map(({ level, index, root }) => {
    assertCommitted(level, index, committed);
    return put(subtreeKey(slot, level, index), CODECS.subtree, root);
  });
}

function assertCommitted(level: number, index: number, committed: number): void {
  const end = (index + 1) * SUBTREE_WIDTH ** level;
  assert(end <= committed + 1, 'a stored subtree may cover only committed blocks');
}

/**
 * The number of blocks that are pruned together. Their hashes are stored in two records.
 *
 * With its checksum and LMDB's page header, a record of 255 hashes fills two pages. One more hash
 * would need a third page, so the first hash has a small record of its own.
 */
export const PRUNE_BATCH_BLOCKS = 256;
/** Returns the first block of the next group of blocks that are pruned together. */
export const nextPruneBoundary = (number: number): number =>
  number - (number % PRUNE_BATCH_BLOCKS) + PRUNE_BATCH_BLOCKS;
/** The placeholder for a hash that was lost with a damaged record. */
const LOST_HASH = new Uint8Array(HASH_BYTES);

/** The blocks [first, end) whose hashes are in one record. */
interface Part {
  readonly record: number;
  readonly first: number;
  readonly end: number;
}

function partOf(number: number): Part {
  const cut = Math.floor(number / PRUNE_BATCH_BLOCKS);
  const first = cut * PRUNE_BATCH_BLOCKS;
  if (number === first) return { record: 2 * cut, first, end: first + 1 };
  return { record: 2 * cut + 1, first: first + 1, end: first + PRUNE_BATCH_BLOCKS };
}

class PrunedHashes {
  readonly #disk: Disk;
  readonly #slot: number;
  /**
   * Records that are being written. Further hashes must be added to these versions rather than to
   * those on disk.
   */
  readonly #writing = new Map<number, readonly Uint8Array[]>();

  constructor(disk: Disk, slot: number) {
    this.#disk = disk;
    this.#slot = slot;
  }

  /** The first block whose hash is not in this table. */
  get end(): number {
    const last = lastIntactKey(this.#disk, this.#slot, TABLES.hashes);
    return last === null
      ? 0
      : (Math.floor(readU64(last, KEY_SUFFIX_OFFSET) / 2) + 1) * PRUNE_BATCH_BLOCKS;
  }

  /**
   * Returns the hashes from block `from` up to `to` or the end of the record. Lost hashes are null.
   */
  from(from: number, to: number): (Uint8Array | null)[] {
    const { record, first, end } = partOf(from);
    const key = numberedKey(this.#slot, TABLES.hashes, record);
    const form = hashesBetween(from - first, Math.min(to, end) - first);
    const hashes = readIntact(this.#disk, key, form);
    if (hashes === null) return Array.from({ length: Math.min(to, end) - from }, () => null);
    return hashes.map((hash) => (equalBytes(hash, LOST_HASH) ? null : hash));
  }

  #stored({ first, end }: Part): Uint8Array[] {
    return this.from(first, end).map((hash) => hash ?? LOST_HASH);
  }

  /**
   * Returns the writes that add these hashes. The caller must call `written` once they are durable.
   */
  add(added: readonly HashAt[]): { operations: DiskOperation[]; written: () => void } {
    const changed = new Map<number, Uint8Array[]>();
    for (const { number, hash } of added) {
      const part = partOf(number);
      const { record, first } = part;
      const hashes = changed.get(record) ?? [...(this.#writing.get(record) ?? this.#stored(part))];
      hashes[number - first] = hash;
      changed.set(record, hashes);
    }
    for (const [record, hashes] of changed) this.#writing.set(record, hashes);
    return {
      operations: [...changed].map(([record, hashes]) =>
        put(numberedKey(this.#slot, TABLES.hashes, record), CODECS.hashes, hashes),
      ),
      written: () => {
        for (const [record, hashes] of changed) {
          if (this.#writing.get(record) === hashes) this.#writing.delete(record);
        }
      },
    };
  }
}
