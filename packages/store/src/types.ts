/**
 * The types that the store writes and reads. Block numbers are plain numbers, with -1 meaning no
 * block. Log indexes use Raft's branded type.
 */

import type { PackedIds } from '@cairn/ledger';
import type { EntryKind, HardState, Index, Term, TermRun } from '@cairn/raft';

export interface StoredBlock {
  readonly number: number;
  /**
   * The canonical bytes. They are not copied, so they must not change until the write completes.
   */
  readonly bytes: Uint8Array;
  /** The 32-byte hash for the Merkle tree. If omitted, no hash is stored, as in older releases. */
  readonly hash?: Uint8Array;
}

/** The root of `256 ** level` blocks, which begin at block `index * 256 ** level`. */
export interface SubtreeRoot {
  readonly level: number;
  readonly index: number;
  readonly root: Uint8Array;
}

/** The inner nodes of the subtree with the same `level` and `index`, encoded by the orderer. */
export interface InnerNodesRecord {
  readonly level: number;
  readonly index: number;
  readonly nodes: Uint8Array;
}

export type HashAt = Required<Pick<StoredBlock, 'number' | 'hash'>>;

/** Merkle tree records of committed blocks that are missing or incorrect on disk. */
export interface MerkleTreeRepair {
  readonly hashes: readonly HashAt[];
  readonly roots: readonly SubtreeRoot[];
}

export interface EntryToWrite extends Omit<EntryMetadata, 'number'> {
  /** Null if and only if `kind` is `noop`. Block numbers in the log are contiguous. */
  readonly block: StoredBlock | null;
}

export interface EntryMetadata {
  readonly index: Index;
  readonly term: Term;
  readonly kind: EntryKind;
  readonly number: number | null;
}

export interface StoredEntry extends EntryMetadata {
  readonly block: Uint8Array | null;
}

export interface ConfigBlockPosition {
  readonly number: number;
  readonly index: Index;
}

/**
 * One block's transactions, for the id index. The buffers must not change until they are written.
 */
export interface IndexSource {
  readonly block: number;
  /**
   * The ids in block order, each 1 to 64 bytes of printable ASCII. A block's body fits this type.
   */
  readonly ids: PackedIds;
  /** The 32-byte leaf hashes in block order. The index stores the first 16 bytes of each. */
  readonly leaves: Uint8Array;
}

export interface IndexBatch {
  /** After this batch, the id index covers all blocks up to this number. */
  readonly mark: number;
  readonly sources: readonly IndexSource[];
  /** The roots of the subtrees that the blocks up to `mark` complete. */
  readonly roots?: readonly SubtreeRoot[];
}

export interface IndexedTransaction {
  readonly block: number;
  readonly index: number;
  readonly leaf16: Uint8Array;
}

export type HourBytes = readonly [hour: number, bytes: number];

/** The size of the blocks that have been pruned. */
export interface PrunedGrowth {
  readonly leftBytes: number;
  readonly leftHours: readonly HourBytes[];
}

/** The size of the committed blocks, tracked to estimate when the disk will be full. */
export interface GrowthRecord extends Partial<PrunedGrowth> {
  /** The size of the data files before the first block was counted. */
  readonly emptyBytes: number;
  readonly blockBytes: number;
  readonly sinceMs: number;
  /** The bytes of blocks written in each hour. Hours are counted from the Unix epoch. */
  readonly hours: readonly HourBytes[];
}

/** One channel's changes from one processing pass, which are written atomically. */
export interface ChannelUpdate {
  readonly hard: HardState | null;
  /** Entries at and above this index are removed first, with their blocks. 0 removes nothing. */
  readonly truncateFrom: Index;
  /** Contiguous entries that begin at `truncateFrom`, or after the last entry if that is 0. */
  readonly entries: readonly EntryToWrite[];
  readonly index: IndexBatch | null;
}

export interface ChannelView {
  readonly hard: HardState;
  /**
   * The terms of the log, run-length encoded. The first element is the term of the genesis block.
   */
  readonly terms: readonly TermRun[];
  /** If the log is empty, `last` is `first - 1`. The genesis block has index 1, below `first`. */
  readonly first: Index;
  readonly last: Index;
  /** The latest block in the log, whether or not it is committed. */
  readonly newestNumber: number;
  readonly configBlocks: readonly ConfigBlockPosition[];
  /** The id index covers all blocks up to this number, or none if it is -1. */
  readonly indexMark: number;
}

/** The extent of the id index that releases 0.1 to 0.5 maintain (`compat/id-table.ts`). */
export interface LegacyIndex {
  /** The table holds the ids of all blocks up to this number, or of none if it is -1. */
  readonly mark: number;
  readonly count: number;
  readonly greatestId: string | null;
}

export interface ChannelState extends Omit<ChannelView, 'indexMark'> {
  readonly legacyIndex: LegacyIndex;
}

export interface ChannelIdentity {
  readonly name: string;
  /** The 32-byte hash of the genesis block. */
  readonly channelId: Uint8Array;
}

export interface CatalogEntry extends ChannelIdentity {
  /** Prefixes the channel's keys. */
  readonly slot: number;
  /**
   * The number that identifies this data in the channel's configurations. It is the data
   * directory's number, or a new number if the orderer has left and rejoined the channel.
   */
  readonly directory: number;
  /** Set on a damaged copy that the orderer has left, until a new copy has replaced its blocks. */
  readonly isReplaced?: boolean;
}

export interface ChannelToCreate extends ChannelIdentity {
  readonly genesis: Uint8Array;
}

/**
 * The latest start record (start count and nonce) that another orderer sent from one of its data
 * directories.
 */
export interface PeerStart {
  readonly directory: number;
  readonly starts: number;
  readonly nonce: number;
  readonly seal: Uint8Array;
  /** The sender's 32-byte signing key, or null if this record arrived in a frame without a MAC. */
  readonly key: Uint8Array | null;
}
