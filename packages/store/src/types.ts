/**
 * What the store writes and reads. Block numbers are plain numbers, -1 where there may be none; log
 * indexes carry Raft's brand.
 */

import type { IdsInPlace } from '@cairn/ledger';
import type { EntryKind, HardState, Index, Term, TermRun } from '@cairn/raft';

export interface StoredBlock {
  readonly number: number;
  /** Canonical bytes. They are not copied, so they must not change until `done`. */
  readonly bytes: Uint8Array;
  /** 32 bytes, for the tree. Left out: the record has none, as in releases without a tree. */
  readonly hash?: Uint8Array;
}

/** The root of `256 ** level` blocks, which begin at block `index * 256 ** level`. */
export interface SubtreeRoot {
  readonly level: number;
  readonly index: number;
  readonly root: Uint8Array;
}

/** Records of the tree that are missing or wrong on disk, for committed blocks. */
export interface TreePart {
  readonly hashes: readonly { readonly number: number; readonly hash: Uint8Array }[];
  readonly roots: readonly SubtreeRoot[];
}

export interface EntryToWrite {
  readonly index: Index;
  readonly term: Term;
  readonly kind: EntryKind;
  /** Null exactly for `noop`. Numbers follow one another in the log without gaps. */
  readonly block: StoredBlock | null;
}

export interface EntryPlace {
  readonly index: Index;
  readonly term: Term;
  readonly kind: EntryKind;
  readonly number: number | null;
}

export interface StoredEntry extends EntryPlace {
  readonly block: Uint8Array | null;
}

export interface ConfigBlockPlace {
  readonly number: number;
  readonly index: Index;
}

/** The transactions of one block, for the index. They must not change until they are written. */
export interface IndexSource {
  readonly block: number;
  /** 1 to 64 bytes of printable ASCII, by position. The body of a block can be used. */
  readonly ids: IdsInPlace;
  /** Leaf hashes of 32 bytes each, by position. The first 16 bytes are kept. */
  readonly leaves: Uint8Array;
}

export interface IndexBatch {
  /** After this batch the ids of all blocks up to this number are in the index. */
  readonly mark: number;
  readonly sources: readonly IndexSource[];
  /** Subtrees that are complete with the blocks up to the mark. */
  readonly roots?: readonly SubtreeRoot[];
}

export interface IndexedTransaction {
  readonly block: number;
  readonly index: number;
  readonly leaf16: Uint8Array;
}

export type HourBytes = readonly [hour: number, bytes: number];

/** Bytes of blocks that have left the disk. */
export interface LeftGrowth {
  readonly leftBytes: number;
  readonly leftHours: readonly HourBytes[];
}

/** Bytes of committed blocks, counted to estimate how long the disk lasts. */
export interface GrowthRecord extends Partial<LeftGrowth> {
  /** Size of the data files before the first block was counted. */
  readonly emptyBytes: number;
  readonly blockBytes: number;
  readonly sinceMs: number;
  /** Hours since 1970, each with the bytes of its blocks. */
  readonly hours: readonly HourBytes[];
}

/** The changes of one channel in a turn, which are written atomically. */
export interface ChannelUpdate {
  readonly hard: HardState | null;
  /** Entries and their blocks at and above this index are removed first; 0: none. */
  readonly truncateFrom: Index;
  /** Contiguous. They begin at `truncateFrom`, or behind the last entry if that is 0. */
  readonly entries: readonly EntryToWrite[];
  readonly index: IndexBatch | null;
}

export interface ChannelView {
  readonly hard: HardState;
  /** The first one is that of block 0. */
  readonly terms: readonly TermRun[];
  /** `last` is `first - 1` when the log is empty. Block 0 is index 1, below `first`. */
  readonly first: Index;
  readonly last: Index;
  /** Newest block in the log, committed or not. */
  readonly newestNumber: number;
  readonly configBlocks: readonly ConfigBlockPlace[];
  /** The ids of all blocks up to this number are in the index; -1: of none. */
  readonly indexMark: number;
}

/** The extent of the id index that releases 0.1 to 0.5 maintain (`id-index/legacy-table.ts`). */
export interface LegacyIndex {
  /** The table holds the ids of all blocks up to this number, or of none if it is -1. */
  readonly mark: number;
  readonly count: number;
  readonly greatestId: string | null;
}

export interface ChannelState extends Omit<ChannelView, 'indexMark'> {
  readonly legacyIndex: LegacyIndex;
}

export interface ChannelPlace {
  readonly name: string;
  /** 32 bytes: hash of block 0. */
  readonly channelId: Uint8Array;
  /** Prefixes the channel's keys. */
  readonly slot: number;
  /** That of the data directory, or another one if the orderer had left the channel before. */
  readonly directory: number;
}

export interface ChannelToCreate {
  readonly name: string;
  readonly channelId: Uint8Array;
  readonly genesis: Uint8Array;
}

/** The newest start of another orderer in one of its data directories. */
export interface PeerStart {
  readonly directory: number;
  readonly starts: number;
  readonly nonce: number;
  readonly seal: Uint8Array;
  /** The signing key whose owner has sent it, 32 bytes; null: it came in a frame without a code. */
  readonly key: Uint8Array | null;
}
