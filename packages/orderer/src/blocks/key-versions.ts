/** Finds the versions of a key in the id index, and proves that they are in their blocks. */
import {
  BODY_OFFSET,
  concatBytes,
  findFirstVersion,
  jsonOfTransaction,
  merklePathOf,
  toBase64,
  transactionAt,
  type VersionProbe,
  versionId,
} from '@cairn/ledger';
import type { KeyQuery, KeyReplyEntry } from '@cairn/transport';
import { assert } from '../errors.ts';
import type { ChainRecord, ChannelBlocks } from './channel-blocks.ts';
import type { TransactionLookup } from './transaction-lookup.ts';

export interface VersionPosition {
  readonly version: number;
  readonly block: number;
  readonly index: number;
}

export interface LocatedVersions {
  readonly positions: readonly VersionPosition[];
  /** True if the query's limit ended the list. */
  readonly isTruncated: boolean;
  /** True if the result depends on a missing version, which the leader may have committed. */
  readonly needsQuorumCheck: boolean;
}

export class KeyVersions {
  readonly #chain: ChainRecord;
  readonly #blocks: ChannelBlocks;
  readonly #transactions: TransactionLookup;

  constructor(chain: ChainRecord, blocks: ChannelBlocks, transactions: TransactionLookup) {
    this.#chain = chain;
    this.#blocks = blocks;
    this.#transactions = transactions;
  }

  /** Returns true if a read in reverse must start with a search for the newest version. */
  startsAtNewest({ key, before, reverse }: KeyQuery): boolean {
    return reverse && this.#transactions.positionOf(versionId(key, before - 1)) === null;
  }

  /** Lists consecutive versions from the start of the range. See `isPastEnd` for its end time. */
  locate(query: KeyQuery): LocatedVersions {
    const { key, after, before, limit, reverse } = query;
    const search = findFirstVersion(query);
    let step = search.next();
    while (step.done !== true) step = search.next(this.#probe(key, step.value));
    const needsQuorumCheck = this.startsAtNewest(query);
    const positions: VersionPosition[] = [];
    for (let version = step.value; version > after && version < before; ) {
      if (positions.length === limit) return { positions, isTruncated: true, needsQuorumCheck };
      const position = this.#transactions.positionOf(versionId(key, version));
      if (position === null) return { positions, isTruncated: false, needsQuorumCheck: true };
      positions.push({ version, block: position.block, index: position.index });
      version += reverse ? -1 : 1;
    }
    return { positions, isTruncated: false, needsQuorumCheck };
  }

  #probe(key: string, { version, olderThanMs }: VersionProbe): boolean {
    const position = this.#transactions.positionOf(versionId(key, version));
    return (
      position !== null && (olderThanMs === undefined || this.#isOlder(position.block, olderThanMs))
    );
  }

  /** Returns true if a read has passed the time at which its range ends. */
  isPastEnd({ since, until, reverse }: KeyQuery, block: number): boolean {
    if (reverse) return since !== undefined && this.#isOlder(block, since);
    return until !== undefined && !this.#isOlder(block, until);
  }

  #isOlder(number: number, timeMs: number): boolean {
    const { store, log } = this.#chain;
    // Timestamps never decrease, so the first block on disk often decides the result for the pruned
    // ones.
    const firstKept = store.kept;
    const isPruned = store.isPruned(number) && firstKept < log.height;
    if (isPruned && this.#isOlder(firstKept, timeMs)) return true;
    return this.#blocks.headOf(number).header.timestampMs < timeMs;
  }

  /** Builds the entries for versions that share a block. */
  prove(key: string, number: number, positions: readonly VersionPosition[]): KeyReplyEntry[] {
    const { crypto } = this.#chain;
    const block = this.#blocks.blockToProve(number);
    const { timestampMs } = block.header;
    const head = toBase64(block.bytes.subarray(0, BODY_OFFSET));
    return positions.map((position) => {
      const transaction = transactionAt(block.body, position.index);
      assert(
        transaction.id === versionId(key, position.version),
        'the id index must match the block',
      );
      const path = toBase64(concatBytes(...merklePathOf(crypto, block, position.index)));
      return { ...position, timestampMs, ...jsonOfTransaction(transaction), head, path };
    });
  }
}
