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
  /** True if the query's limit or a lack of time ended the list. */
  readonly isTruncated: boolean;
  /** True if the result depends on a missing version, which the leader may have committed. */
  readonly needsQuorumCheck: boolean;
}

/** A search is repeated whenever it has waited for a record. This keeps the repetitions cheap and few. */
export interface SearchProgress {
  /** Holds only committed versions, which never move. A missing version can appear at any time. */
  readonly found: Map<number, VersionPosition>;
  /** Ends the list at the first version that has not been found yet, unless that leaves it empty. */
  readonly isLate: boolean;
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
  locate(query: KeyQuery, { found, isLate }: SearchProgress): LocatedVersions {
    const { key, after, before, limit, reverse } = query;
    const positionOf = (version: number): VersionPosition | null => {
      const position = found.get(version) ?? this.#transactions.positionOf(versionId(key, version));
      if (position === null) return null;
      found.set(version, { version, block: position.block, index: position.index });
      return found.get(version)!;
    };
    const probe = ({ version, olderThanMs }: VersionProbe): boolean => {
      const position = positionOf(version);
      if (position === null) return false;
      return olderThanMs === undefined || this.#isOlder(position.block, olderThanMs);
    };
    const search = findFirstVersion(query);
    let step = search.next();
    while (step.done !== true) step = search.next(probe(step.value));
    const needsQuorumCheck = this.startsAtNewest(query);
    const positions: VersionPosition[] = [];
    for (let version = step.value; version > after && version < before;) {
      const endsEarly = isLate && positions.length > 0 && !found.has(version);
      if (positions.length === limit || endsEarly)
        return { positions, isTruncated: true, needsQuorumCheck };
      const position = positionOf(version);
      if (position === null) return { positions, isTruncated: false, needsQuorumCheck: true };
      positions.push(position);
      version += reverse ? -1 : 1;
    }
    return { positions, isTruncated: false, needsQuorumCheck };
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
