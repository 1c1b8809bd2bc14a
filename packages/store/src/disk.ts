/**
 * The disk port: an ordered key-value store with atomic, durable, ordered transactions. It is
 * implemented by LMDB, and by a model of LMDB in the simulator. Reads may see a transaction before
 * it is durable, so callers that must not see such data have to track `done`.
 */
import { Buffer } from 'node:buffer';
import { assert } from './errors.ts';

export type DiskOperation =
  | { readonly type: 'put'; readonly key: Uint8Array; readonly value: Uint8Array }
  | { readonly type: 'remove'; readonly key: Uint8Array };

export const remove = (key: Uint8Array): DiskOperation => ({ type: 'remove', key });

export interface DiskRecord {
  readonly key: Uint8Array;
  readonly value: Uint8Array;
}

export interface DiskRange {
  /** The range covers the keys in [from, to), in bytewise order. */
  readonly from: Uint8Array;
  readonly to: Uint8Array;
  readonly reverse?: boolean;
  readonly limit: number;
}

export interface CommitOptions {
  /** Whether the commit changes a Raft term or vote, which no other member could restore. */
  readonly changesVote: boolean;
}

/** Returns a key as a Latin-1 string. Such strings sort in the same order as their bytes. */
export const keyName = (key: Uint8Array): string =>
  (Buffer.isBuffer(key) ? key : Buffer.from(key)).toString('latin1');

/** The records from `first` through `last`, which are results of `keyName`. */
export interface CachedRange {
  readonly first: string;
  readonly last: string;
  /** True if the prefetch did not have to wait for the disk. */
  readonly wasCached?: boolean;
}

/** The operating system's cache of a disk. `Disk.get` blocks if a record is not in this cache. */
export interface PageCache {
  /** The total time for which `Disk.get` has blocked. */
  readonly blockedMs: number;
  /**
   * Loads up to `recordsMax` records from `key` on, without blocking. Calls `done` asynchronously,
   * with a range that includes `key` even if the record is missing or could not be loaded.
   */
  prefetch(key: string, recordsMax: number, done: (range: CachedRange) => void): void;
}

export interface Disk {
  /** Undefined if reads never block. */
  readonly pageCache?: PageCache | undefined;
  /** Returns a copy of the value, which the caller may keep. */
  get(key: Uint8Array): Uint8Array | undefined;
  range(range: DiskRange): DiskRecord[];
  /**
   * Commits one atomic transaction. Calls `done`, in commit order, when this and all earlier
   * transactions are durable. A failed or stalled commit never calls `done`: it is reported to the
   * `fatal` handler that the disk was opened with, and the process exits. The caller must not
   * modify the values until `done` is called.
   */
  commit(operations: readonly DiskOperation[], done: () => void, options?: CommitOptions): void;
  diskBytes(): number;
  /** Returns the unused part of `diskBytes`, which new records fill before the file grows. */
  reusableBytes(): number;
  /** Returns the free space of the file system, or `Infinity` if there is no limit. */
  freeBytes(): number;
  /**
   * False after a failure or `close`. The disk then has no free space, even if the file system
   * does.
   */
  readonly isOpen: boolean;
  close(): Promise<void>;
}

/** Resolves when the operations are durable. Like `done`, it never settles if the commit fails. */
export const commitDurably = (disk: Disk, operations: readonly DiskOperation[]): Promise<void> =>
  new Promise((done) => disk.commit(operations, done));

/** LMDB's key size limit for pages of up to 4 KiB. */
export const KEY_BYTES_MAX = 511;

/**
 * Validates operations and returns their total size. Without this check, LMDB would apply part of
 * an invalid commit.
 */
export function checkedBytes(operations: readonly DiskOperation[]): number {
  let bytes = 0;
  for (const operation of operations) {
    const { length } = operation.key;
    assert(length >= 1 && length <= KEY_BYTES_MAX, `a key has 1 to ${KEY_BYTES_MAX} bytes`);
    bytes += length;
    if (operation.type !== 'put') continue;
    assert(operation.value instanceof Uint8Array, 'a value must be a byte array');
    bytes += operation.value.length;
  }
  return bytes;
}

/** Concatenates lists of operations. There is usually only one, and `flatMap` is slow. */
export function operationsOf(
  parts: readonly { readonly operations: readonly DiskOperation[] }[],
): readonly DiskOperation[] {
  return parts.length === 1 ? parts[0]!.operations : parts.flatMap(({ operations }) => operations);
}

const GROUP_BYTES_MAX = 16 * 1024 * 1024;

/** Removes and returns the oldest commits that may share one write. A commit is never split. */
export function takeGroup<Commit extends { readonly bytes: number }>(waiting: Commit[]): Commit[] {
  let count = 0;
  let bytes = 0;
  for (const commit of waiting) {
    bytes += commit.bytes;
    if (count > 0 && bytes > GROUP_BYTES_MAX) break;
    count += 1;
  }
  return waiting.splice(0, count);
}
