/** Finds a transaction by its id: among the recent blocks first, and then in the id index. */
import {
  type Block,
  type BlockNumber,
  CONFIG_ID_PREFIX,
  type ConfigAt,
  isReservedId,
  toHex,
  utf8,
} from '@cairn/ledger';
import { getOrCreate } from '@cairn/platform';
import type { Index, Term } from '@cairn/raft';
import type { IndexStatistics } from '@cairn/store';
import { assert } from '../errors.ts';
import type { ChainRecord, ChannelBlocks } from './channel-blocks.ts';
import { unlessDamaged } from './damage.ts';
import { type LeafMark, leafMarkIn } from './leaf-mark.ts';

const CACHED_HEADS_MAX = 256;

/** Where a committed transaction is in the chain. */
export interface TransactionLocation {
  readonly block: number;
  readonly index: number;
  /** The block's hash in hexadecimal. */
  readonly blockHash: string;
  /** 0 if the timestamp is unknown because the block is damaged or pruned. */
  readonly timestampMs: number;
}

export type LookupResult =
  | ({ readonly kind: 'committed'; readonly leafMark: LeafMark } & TransactionLocation)
  | { readonly kind: 'tail'; readonly at: { readonly index: Index; readonly term: Term } }
  /** The record needed for the lookup is damaged on this disk. */
  | { readonly kind: 'unreadable' };

export class TransactionLookup {
  readonly #chain: ChainRecord;
  readonly #blocks: ChannelBlocks;
  readonly #configNumbers = new Set<number>();
  /** A cache of the blocks whose transactions were recently looked up or resubmitted. */
  readonly #heads = new Map<number, Pick<TransactionLocation, 'blockHash' | 'timestampMs'>>();

  constructor(chain: ChainRecord, blocks: ChannelBlocks) {
    this.#chain = chain;
    this.#blocks = blocks;
    for (const config of chain.configs) this.addConfig(config);
  }

  /** The number of committed blocks that the id index on disk does not cover yet. */
  get unindexed(): number {
    return this.#chain.backlog.blocks;
  }

  get indexStatistics(): IndexStatistics {
    return this.#chain.store.index.statistics;
  }

  addConfig({ number }: ConfigAt): void {
    this.#configNumbers.add(number);
  }

  find(id: string): LookupResult | null {
    if (isReservedId(id)) return this.#findConfig(id);
    const bytes = utf8(id);
    return this.findAt(bytes, 0, bytes.length);
  }

  /** Like `find`, for a non-reserved id at [start, start + length) of `bytes`. */
  findAt(bytes: Uint8Array, start: number, length: number): LookupResult | null {
    const position = this.#chain.ids.find(bytes, start, length);
    return position === undefined
      ? this.#findIndexed(bytes, start, length)
      : this.#findRecent(position.block, position.index);
  }

  /** Returns the position of a committed, non-reserved id, without reading its block. */
  positionOf(id: string): Pick<TransactionLocation, 'block' | 'index'> | null {
    const { ids, store, log } = this.#chain;
    const bytes = utf8(id);
    const position = ids.find(bytes, 0, bytes.length) ?? store.index.find(bytes, 0, bytes.length);
    return position !== null && position.block < log.height ? position : null;
  }

  #findRecent(number: BlockNumber, index: number): LookupResult {
    if (number > this.#chain.log.base.state.number) {
      const entry = this.#chain.log.entryOfBlock(number);
      assert(entry !== undefined, 'an uncommitted id must belong to an entry in the log');
      return { kind: 'tail', at: { index: entry.index, term: entry.term } };
    }
    const block = this.#chain.backlog.find(number);
    assert(block !== undefined, 'a recent block must stay in memory until it is indexed');
    const leafMark = leafMarkIn(this.#chain.crypto, block, index);
    return { kind: 'committed', ...locationIn(block, index), leafMark };
  }

  /** The id of a config block contains its block number. */
  #findConfig(id: string): LookupResult | null {
    const number = Number(id.slice(CONFIG_ID_PREFIX.length));
    if (!this.#configNumbers.has(number) || id !== `${CONFIG_ID_PREFIX}${number}`) return null;
    const block = this.#blocks.blockOf(number);
    const leafMark = leafMarkIn(this.#chain.crypto, block, 0);
    return { kind: 'committed', ...locationIn(block, 0), leafMark };
  }

  #findIndexed(bytes: Uint8Array, start: number, length: number): LookupResult | null {
    const record = this.#chain.store.index.find(bytes, start, length);
    if (record === null) return null;
    const { block, index, leaf16 } = record;
    return { kind: 'committed', block, index, ...this.#summaryOf(block), leafMark: leaf16 };
  }

  #summaryOf(number: number): Pick<TransactionLocation, 'blockHash' | 'timestampMs'> {
    const read = () => {
      // Reading a head checks the whole record, so the hash and the time share one read.
      const isPruned = this.#chain.store.isPruned(number);
      const head = isPruned ? null : unlessDamaged(() => this.#blocks.headOf(number));
      const blockHash = toHex(head?.hash ?? this.#blocks.hashOf(number));
      return { blockHash, timestampMs: head?.header.timestampMs ?? 0 };
    };
    return getOrCreate(this.#heads, number, read, CACHED_HEADS_MAX);
  }
}

export function locationIn({ header, hash }: Block, index: number): TransactionLocation {
  const { number: block, timestampMs } = header;
  return { block, index, blockHash: toHex(hash), timestampMs };
}
