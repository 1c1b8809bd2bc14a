/**
 * Looks up one channel's blocks by number and its transactions by id.
 *
 * Committed blocks are read from disk, or from memory until they have been indexed. An id is looked
 * up among the recent blocks first, and then in the id index.
 */
import {
  type Block,
  type BlockHead,
  type BlockNaming,
  type BlockNumber,
  CONFIG_ID_PREFIX,
  type ConfigAt,
  type Crypto,
  decodeBlock,
  decodeBlockHead,
  equalBytes,
  type Hash,
  isReservedId,
  jsonOfBlock,
  jsonOfHeader,
  LedgerError,
  parseBlockNumber,
  rootOf,
  toHex,
  utf8,
  verifierOf,
  verifyProposer,
} from '@cairn/ledger';
import { type Index, type Term, toIndex } from '@cairn/raft';
import { type ChannelStore, damagedRecord, type IndexStatistics } from '@cairn/store';
import { assert } from '../errors.ts';
import { getOrCreate } from '../get-or-create.ts';
import type { ChainLog, LogPoint } from './chain-log.ts';
import { type Damage, damageIn, decodeStored } from './damage.ts';
import type { IndexBacklog } from './index-backlog.ts';
import type { KnownNodes } from './known-nodes.ts';
import { type LeafMark, leafMarkIn } from './leaf-mark.ts';
import type { PrunedBlocks } from './pruned-blocks.ts';
import type { TransactionIds } from './transaction-ids.ts';

const HEADS_KEPT = 256;

export interface Place {
  readonly block: number;
  readonly index: number;
  /** The block's hash in hexadecimal. */
  readonly blockHash: string;
}

export interface DatedPlace extends Place {
  /** 0 if the timestamp is unknown because the block is damaged or pruned. */
  readonly timestampMs: number;
}

export type Found =
  | ({ readonly kind: 'committed'; readonly leafMark: LeafMark } & DatedPlace)
  | { readonly kind: 'tail'; readonly at: { readonly index: Index; readonly term: Term } }
  /** The record needed for the lookup is damaged on this disk. */
  | { readonly kind: 'unreadable' };

/** This orderer's copy of a channel's chain: on disk, in the log and in memory. */
export interface ChainRecord {
  readonly channelId: Hash;
  readonly crypto: Crypto;
  readonly store: ChannelStore;
  readonly log: ChainLog;
  readonly nodes: KnownNodes;
  readonly ids: TransactionIds;
  readonly backlog: IndexBacklog;
  readonly damage: Damage;
  readonly old: PrunedBlocks;
  /** The configurations that were committed when the channel was opened, oldest first. */
  readonly configs: readonly ConfigAt[];
}

/** The number of blocks up to a log index. */
interface HeightAt {
  readonly index: number;
  readonly height: number;
}

export class ChannelBlocks {
  readonly #chain: ChainRecord;
  readonly #naming: BlockNaming;
  readonly #configNumbers = new Set<number>();
  /** Blocks that recent duplicates referred to. */
  readonly #heads = new Map<number, Pick<DatedPlace, 'blockHash' | 'timestampMs'>>();
  #heightAtBase: HeightAt = { index: -1, height: 0 };
  #heightBelow: HeightAt = { index: -1, height: 0 };

  constructor(chain: ChainRecord) {
    this.#chain = chain;
    const { channelId, log, nodes } = chain;
    const { channel } = log.config;
    this.#naming = { channel, channelId, nameOf: (id) => nodes.nameOf(id) };
    for (const config of chain.configs) this.addConfig(config);
  }

  addConfig({ number }: ConfigAt): void {
    this.#configNumbers.add(number);
  }

  find(id: string): Found | null {
    if (isReservedId(id)) return this.#findConfig(id);
    const bytes = utf8(id);
    return this.findAt(bytes, 0, bytes.length);
  }

  /** Like `find`, for a non-reserved id at [start, start + length) of `bytes`. */
  findAt(bytes: Uint8Array, start: number, length: number): Found | null {
    const place = this.#chain.ids.find(bytes, start, length);
    return place === undefined
      ? this.#findIndexed(bytes, start, length)
      : this.#findRecent(place.block, place.index);
  }

  #findRecent(number: BlockNumber, index: number): Found {
    if (number > this.#chain.log.base.state.number) {
      const entry = this.#chain.log.entryOfBlock(number);
      assert(entry !== undefined, 'an id of the tail stands in an entry of the tail');
      return { kind: 'tail', at: { index: entry.index, term: entry.term } };
    }
    const block = this.#chain.backlog.find(number);
    assert(block !== undefined, 'a recent block stays in memory until it is indexed');
    const leafMark = leafMarkIn(this.#chain.crypto, block, index);
    return { kind: 'committed', ...placeIn(block, index), leafMark };
  }

  /** The id of a config block contains its block number. */
  #findConfig(id: string): Found | null {
    const number = Number(id.slice(CONFIG_ID_PREFIX.length));
    if (!this.#configNumbers.has(number) || id !== `${CONFIG_ID_PREFIX}${number}`) return null;
    const block = this.blockOf(number);
    const leafMark = leafMarkIn(this.#chain.crypto, block, 0);
    return { kind: 'committed', ...placeIn(block, 0), leafMark };
  }

  #findIndexed(bytes: Uint8Array, start: number, length: number): Found | null {
    const record = this.#chain.store.index.find(bytes, start, length);
    if (record === null) return null;
    const { block, index, leaf16 } = record;
    return { kind: 'committed', block, index, ...this.#nameOf(block), leafMark: leaf16 };
  }

  #nameOf(number: number): Pick<DatedPlace, 'blockHash' | 'timestampMs'> {
    const read = () => ({
      blockHash: toHex(this.hashOf(number)),
      timestampMs: this.#timestampOf(number),
    });
    return getOrCreate(this.#heads, number, read, HEADS_KEPT);
  }

  #timestampOf(number: number): number {
    if (this.#chain.store.isElsewhere(number)) return 0;
    try {
      return this.#headOf(number).header.timestampMs;
    } catch (error) {
      if (damageIn(error) === null) throw error;
      return 0;
    }
  }

  /**
   * Returns a block's hash. For a damaged block, the hash comes from the next block. For a pruned
   * block, it comes from the Merkle tree.
   */
  hashOf(number: number): Hash {
    const { store } = this.#chain;
    if (store.isElsewhere(number)) {
      const hash = this.#hashInTree(number);
      if (hash === null) throw damagedRecord(store, 'block', number, 'checksum');
      return hash;
    }
    try {
      return this.#headOf(number).hash;
    } catch (error) {
      const hash = damageIn(error) === null ? null : this.hashNamedAfter(number);
      if (hash === null) throw error;
      return hash;
    }
  }

  #hashInTree(number: number): Hash | null {
    const [hash = null] = this.#chain.store.tree.hashes(number, number + 1);
    return hash as Hash | null;
  }

  /**
   * Returns true if the bytes are this committed block. They are verified against the hash in the
   * Merkle tree, so the sender need not be trusted.
   */
  isBlock(number: number, bytes: Uint8Array): boolean {
    const hash = this.#hashInTree(number);
    const block = decodeBlock(this.#chain.crypto, bytes);
    return hash !== null && !(block instanceof LedgerError) && this.isIntact(block, hash);
  }

  /**
   * Returns true if the block has this hash, its transactions match its header, and its proposer's
   * signature is valid.
   */
  isIntact(block: Block, hash: Hash): boolean {
    const { crypto, nodes } = this.#chain;
    if (!equalBytes(hash, block.hash)) return false;
    if (!equalBytes(rootOf(crypto, block), block.header.transactionsRoot)) return false;
    // Block 0 is unsigned: its signature is all zeros.
    if (block.header.number === 0) return block.signature.every((byte) => byte === 0);
    return verifyProposer(block, (id) => {
      const key = nodes.keyOf(id);
      return key === null ? undefined : verifierOf(crypto, key);
    }).ok;
  }

  /**
   * Returns a block's hash as recorded in the next block, or in the Merkle tree if the next block
   * is pruned. Returns null for the latest block, or if the hash is unknown.
   */
  hashNamedAfter(number: number): Hash | null {
    const next = number + 1;
    if (next > this.#chain.log.base.state.number) return null;
    if (this.#chain.store.isElsewhere(next)) return this.#hashInTree(number);
    return this.#headOf(next).header.previousHash;
  }

  #headOf(number: number): BlockHead {
    const head = decodeBlockHead(this.#chain.crypto, this.bytesOf(number));
    if (!(head instanceof LedgerError)) return head;
    throw damagedRecord(this.#chain.store, 'block', number, 'malformed');
  }

  /**
   * Returns the canonical bytes of a committed block. Like every method that reads a block, it
   * throws `RECORD_DAMAGED`, or `BLOCK_ELSEWHERE` if the block must be fetched first.
   */
  bytesOf(number: number): Uint8Array {
    const { backlog, damage, old, store } = this.#chain;
    const recent = backlog.find(parseBlockNumber(number));
    if (recent !== undefined) return recent.bytes;
    // A damaged block is also served from a fetched copy until it is repaired. `store.block` throws
    // for a pruned block.
    const isFetched = store.isElsewhere(number) || damage.count > 0;
    const bytes = (isFetched ? old.find(number) : null) ?? store.block(number);
    assert(bytes !== null, `block ${number} is committed, so it is on disk`);
    return bytes;
  }

  /**
   * Calls `done` once the block is readable, which is immediately unless it is pruned. Passes false
   * if no archive or member supplies the block.
   */
  whenReadable(number: number, done: (isReadable: boolean) => void): void {
    const { store, old } = this.#chain;
    if (store.isElsewhere(number)) old.bring(number, done);
    else done(true);
  }

  blockOf(number: number): Block {
    return decodeStored(this.#chain.crypto, this.#chain.store, number, this.bytesOf(number));
  }

  /** Returns the JSON response to a request for the block. */
  jsonOf(number: number): unknown {
    return { status: 200, block: jsonOfBlock(this.blockOf(number), this.#naming) };
  }

  headerJsonOf(number: number): unknown {
    return { status: 200, block: jsonOfHeader(this.#headOf(number), this.#naming) };
  }

  eventOf(block: Block): Uint8Array {
    return utf8(JSON.stringify({ status: 200, block: jsonOfHeader(block, this.#naming) }));
  }

  /** The number of committed blocks that the id index on disk does not cover yet. */
  get unindexed(): number {
    return this.#chain.backlog.blocks;
  }

  get indexStatistics(): IndexStatistics {
    return this.#chain.store.index.statistics;
  }

  /**
   * Returns the height of a member whose log matches up to the index `match`, or 0 if the local
   * record of that entry is damaged.
   */
  heightHeldBy(match: number): number {
    const { log, damage } = this.#chain;
    try {
      return this.heightAt(toIndex(match), log.base);
    } catch (error) {
      if (damage.note(error) === null) throw error;
      return 0;
    }
  }

  /** Returns the number of blocks up to this log index, or up to the base if that is lower. */
  heightAt(index: Index, base: LogPoint): number {
    // This method runs on every turn. The commit index on disk is usually the index of the previous
    // base, so the height at that index is cached. The height at a committed index never changes.
    if (base.index !== this.#heightAtBase.index) {
      this.#heightBelow = this.#heightAtBase;
      this.#heightAtBase = { index: base.index, height: base.state.number + 1 };
    }
    if (index >= base.index) return this.#heightAtBase.height;
    if (index !== this.#heightBelow.index) {
      const height = (this.#chain.store.numberAtIndex(index) ?? -1) + 1;
      this.#heightBelow = { index, height };
    }
    return this.#heightBelow.height;
  }
}

export function placeIn({ header, hash }: Block, index: number): DatedPlace {
  const { number: block, timestampMs } = header;
  return { block, index, blockHash: toHex(hash), timestampMs };
}
