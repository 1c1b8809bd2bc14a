/**
 * Reads one channel's committed blocks and their hashes: from disk, from memory until they have
 * been indexed, or from a fetched copy if they are pruned or damaged.
 */
import {
  type Block,
  type BlockHead,
  type ConfigAt,
  type Crypto,
  decodeBlock,
  decodeBlockHead,
  equalBytes,
  type Hash,
  LedgerError,
  parseBlockNumber,
  rootOf,
  verifierOf,
  verifyProposer,
} from '@cairn/ledger';
import { type Index, toIndex } from '@cairn/raft';
import { type ChannelStore, damagedRecord } from '@cairn/store';
import { assert } from '../errors.ts';
import type { BlockFetcher } from './archive/block-fetcher.ts';
import type { ChainLog, LogPoint } from './chain-log.ts';
import { damageIn, decodeStored, unlessDamaged } from './damage.ts';
import type { IndexBacklog } from './index-backlog.ts';
import type { KnownDamage } from './known-damage.ts';
import type { KnownNodes } from './known-nodes.ts';
import type { ProvedBlocks } from './proved-blocks.ts';
import type { TransactionIds } from './transaction-ids.ts';

/** This orderer's copy of a channel's chain: on disk, in the log and in memory. */
export interface ChainRecord {
  readonly channelId: Hash;
  readonly crypto: Crypto;
  readonly store: ChannelStore;
  readonly log: ChainLog;
  readonly nodes: KnownNodes;
  readonly ids: TransactionIds;
  readonly backlog: IndexBacklog;
  readonly damage: KnownDamage;
  readonly fetcher: BlockFetcher;
  /** The configurations that were committed when the channel was opened, oldest first. */
  readonly configs: readonly ConfigAt[];
}

export class ChannelBlocks {
  readonly #chain: ChainRecord;
  readonly #proved: ProvedBlocks;
  /** The number of blocks up to two recently used log indexes. */
  #heightAtBase = { index: -1, height: 0 };
  #heightBelow = { index: -1, height: 0 };

  constructor(chain: ChainRecord, proved: ProvedBlocks) {
    this.#chain = chain;
    this.#proved = proved;
  }

  /**
   * Returns a block's hash. For a damaged block, the hash comes from the next block. For a pruned
   * block, it comes from the Merkle tree.
   */
  hashOf(number: number): Hash {
    const { store } = this.#chain;
    if (store.isPruned(number)) {
      const hash = this.#hashInTree(number);
      if (hash === null) throw damagedRecord(store, 'block', number, 'checksum');
      return hash;
    }
    try {
      return this.headOf(number).hash;
    } catch (error) {
      const hash = damageIn(error) === null ? null : this.recordedHashOf(number);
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
  recordedHashOf(number: number): Hash | null {
    const next = number + 1;
    if (next > this.#chain.log.base.state.number) return null;
    if (this.#chain.store.isPruned(next)) return this.#hashInTree(number);
    return this.headOf(next).header.previousHash;
  }

  headOf(number: number): BlockHead {
    const head = decodeBlockHead(this.#chain.crypto, this.bytesOf(number));
    if (!(head instanceof LedgerError)) return head;
    throw damagedRecord(this.#chain.store, 'block', number, 'malformed');
  }

  /**
   * Returns the canonical bytes of a committed block. Like every method that reads a block, it
   * throws `RECORD_DAMAGED`, or `BLOCK_ELSEWHERE` if the block must be fetched first.
   */
  bytesOf(number: number): Uint8Array {
    const { backlog, damage, fetcher, store } = this.#chain;
    const recent = backlog.find(parseBlockNumber(number));
    if (recent !== undefined) return recent.bytes;
    // A damaged block is also served from a fetched copy until it is repaired. `store.block` throws
    // for a pruned block.
    const isFetched = store.isPruned(number) || damage.count > 0;
    const bytes = (isFetched ? fetcher.find(number) : null) ?? store.block(number);
    assert(bytes !== null, `block ${number} is committed, so it must be on disk`);
    return bytes;
  }

  /**
   * Calls `done` once the block is readable, which is immediately unless it is pruned. Passes false
   * if no archive or member supplies the block.
   */
  whenReadable(number: number, done: (isReadable: boolean) => void): void {
    const { store, fetcher } = this.#chain;
    if (store.isPruned(number)) fetcher.fetch(number, done);
    else done(true);
  }

  blockOf(number: number): Block {
    return decodeStored(this.#chain.crypto, this.#chain.store, number, this.bytesOf(number));
  }

  /** Like `blockOf`, for a caller that needs a Merkle path in the block. */
  blockToProve(number: number): Block {
    return this.#proved.find(number) ?? this.#proved.add(this.blockOf(number));
  }

  /**
   * Returns the height of a member whose log matches this orderer's log up to index `match`.
   * Returns 0 if the local record of that entry is damaged.
   */
  heightAtMatch(match: number): number {
    const { log, damage } = this.#chain;
    return unlessDamaged(() => this.heightAt(toIndex(match), log.base), damage) ?? 0;
  }

  /**
   * Returns the number of blocks up to log index `index`, or up to `base` (the latest applied
   * entry) if that is lower.
   */
  heightAt(index: Index, base: LogPoint): number {
    // This method runs very often, usually for the commit index on disk. That index tends to be the
    // previous value of `base`, so the height there is cached. The height at a committed index
    // never changes.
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
