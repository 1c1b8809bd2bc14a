/**
 * Implements the `Disk` port with LMDB. A commit is durable by the time its `done` callback runs.
 *
 * I1  Only one LMDB transaction runs at a time. Commits that arrive in the meantime are grouped, in
 *     order, into the next transaction, and a commit is never split. This gives group commit
 *     without a timer.
 * I2  `done` callbacks run in commit order, after the data pages and then the meta page are synced.
 * I3  The first failed or stalled transaction is fatal: `fatal` is called once, and no further
 *     `done` callback runs. LMDB is not used again, because the outcome of a failed sync is unknown.
 * I4  The file is extended before every transaction, so that it always includes the last allocated
 *     page (see data-file.ts).
 * I5  The file is checked before LMDB opens it, so that damage cannot cause a crash loop (see
 *     startup-check.ts).
 * I6  LMDB is reopened to change the limits of its free list (see free-list-policy.ts), but only
 *     between transactions, on the same file, and while no other code can use it.
 *
 * Values are passed to LMDB's writer thread by reference. This module copies no values on the write
 * path, and the event loop never waits for a write.
 */

import { closeSync, fstatSync, fsync, ftruncateSync, statfsSync, statSync } from 'node:fs';
import { join } from 'node:path';
import { performance } from 'node:perf_hooks';
import { setImmediate } from 'node:timers/promises';
import { promisify } from 'node:util';
import {
  makeDirectory,
  movePath,
  openFile,
  PARTIAL_SUFFIX,
  removeFile,
  removeTree,
  syncPath,
  syncWhileCopying,
} from '@cairn/platform/files';
import { freeBytesAt } from '@cairn/platform/free-space';
import type { FolderLock } from '@cairn/platform/lock';
import { isLinux } from '@cairn/platform/system';
import {
  checkedBytes,
  type Disk,
  type DiskOperation,
  type DiskRange,
  type DiskRecord,
  operationsOf,
  takeGroup,
} from '../disk.ts';
import { assert, StoreError } from '../errors.ts';
import { lowerGate, readGate } from '../wal/gate.ts';
import { copyInChildProcess } from './copy-process.ts';
import { prepareDirectory } from './data-directory.ts';
import type { ByteProgress } from './data-pages.ts';
import { lockDirectory } from './directory-lock.ts';
import { FileCache } from './file-cache.ts';
import { FreeListPolicy, SMALL_LIMITS } from './free-list-policy.ts';
import {
  DATA_FILE,
  freeListPagesOf,
  freePagesOf,
  type LmdbDatabase,
  LOCK_FILE,
  lmdbOpener,
  type OpenLmdb,
  unloadFreeList,
} from './lmdb-file.ts';
import { OpenMarker } from './open-marker.ts';
import { removeUnfinished } from './partial-copies.ts';
import { type SizeLimit, sizeLimitOn } from './size-limit.ts';
import { checkBeforeOpening, type StartupCheckOptions } from './startup-check.ts';
import { causeOf, WriteTimeout, writeFailedError, writeStalledError } from './write-errors.ts';

const STALL_MS = 30_000;
const FILE_EXTENSION_BYTES = 16 * 1024 * 1024;
const PAGES_PER_OPERATION = 4;
const PAGES_PER_TRANSACTION = 1024;
/** V8 keeps typed arrays up to this size in its own heap. */
const ON_HEAP_ARRAY_BYTES_MAX = 64;
export const STOPPING_REASON = 'the orderer is stopping';

export interface LmdbDiskOptions extends StartupCheckOptions {
  /** The data directory. It is created if it is missing, unless `readOnly` is set. */
  readonly directory: string;
  /** Overrides the size of the memory map, which limits the file size (see size-limit.ts). */
  readonly mapBytes?: number;
  /** Called once if a commit fails or stalls. The process must then exit. */
  readonly fatal: (error: StoreError) => void;
  readonly stallMs?: number;
  /** Opens a backup or a stopped orderer's data for inspection, and modifies no data. */
  readonly readOnly?: boolean;
  /** Runs once the directory is locked, before any work that can take long. */
  readonly onLocked?: () => Promise<void>;
  /** Called when LMDB cannot read a page. The next start then checks the whole file. */
  readonly onUnreadablePage?: (message: string) => void;
  /** Called at most once a minute if a prefetch thread fails. Reads still work, but may block. */
  readonly onPrefetchError?: (error: unknown) => void;
}

export interface FileDisk extends Disk {
  /**
   * Writes a compacted snapshot of all committed data to a new directory, and syncs it. The signal
   * and `close` both cancel the copy, which then deletes its files and rejects.
   */
  copyTo(directory: string, onProgress?: ByteProgress, signal?: AbortSignal): Promise<void>;
  /** The size that the data file cannot exceed, however large the disk is. */
  readonly limitBytes: number;
  /** Explains the size limit if the file reaches it before the disk fills up; otherwise null. */
  sizeLimitMessage(): string | null;
}

/** The data file alone, without the commits in its write-ahead log. */
export interface DataFile extends FileDisk {
  /** A write that takes longer than this is fatal. */
  readonly stallMs: number;
  /** Reports a fatal error, as a failed transaction does (I3). */
  fail(error: StoreError): void;
  /** Resolves when `work` calls `done`, and rejects if the file fails first. */
  unlessFailed(work: (done: () => void) => void): Promise<void>;
}

interface PendingCommit {
  readonly operations: readonly DiskOperation[];
  readonly bytes: number;
  readonly done: () => void;
}

/** Ignores the write-ahead log, so a store must be opened through open-disk.ts instead. */
export async function openDataFile(options: LmdbDiskOptions): Promise<DataFile> {
  const { directory, readOnly = false } = options;
  prepareDirectory(directory, readOnly);
  const lock = await lockDirectory(directory, readOnly);
  let marker: OpenMarker | null = null;
  try {
    await options.onLocked?.();
    if (!readOnly) await removeUnfinished(directory);
    await checkBeforeOpening({ fullCheck: readOnly, ...options });
    const limit = sizeLimitOn(statfsSync(directory), fileBytesIn(directory), options.mapBytes);
    if (!readOnly) marker = new OpenMarker(directory);
    const open = await lmdbOpener(directory, limit.mapBytes, readOnly, {
      hasPrivateLock: !lock.isHeld,
    });
    const disk = new LmdbDisk({ ...options, limit, marker }, open, lock);
    if (readOnly) return disk;
    // A killed process may have left its last header only in the page cache. A power cut would then
    // restore the previous header, whose pages the next commit reuses. The file is therefore synced
    // before that commit.
    syncPath(join(directory, DATA_FILE));
    syncPath(directory);
    marker?.opened();
    return disk;
  } catch (error) {
    marker?.markSuspect();
    await lock.release();
    throw error;
  }
}

const fileBytesIn = (directory: string): number =>
  statSync(join(directory, DATA_FILE), { throwIfNoEntry: false })?.size ?? 0;

interface OpenedOptions extends LmdbDiskOptions {
  readonly limit: SizeLimit;
  readonly marker: OpenMarker | null;
}

class LmdbDisk implements DataFile {
  readonly stallMs: number;
  readonly pageCache: FileCache;
  readonly #timeout: WriteTimeout;
  readonly #failure = new AbortController();
  readonly #options: OpenedOptions;
  readonly #open: OpenLmdb;
  #database: LmdbDatabase;
  readonly #freeList: FreeListPolicy;
  #limits = SMALL_LIMITS;
  /** The copies whose child process is running. */
  readonly #copies = new Map<AbortController, Promise<void>>();
  readonly #lock: FolderLock;
  readonly #file: number;
  readonly #pageBytes: number;
  #fileBytes: number;
  /** An upper bound on the allocated pages, because querying LMDB for every commit is slow. */
  #pagesMax = Number.POSITIVE_INFINITY;
  #waiting: PendingCommit[] = [];
  #running = false;
  #state: 'open' | 'closing' | 'closed' | 'failed' = 'open';
  #idle: (() => void) | null = null;

  constructor(options: OpenedOptions, open: OpenLmdb, lock: FolderLock) {
    const { stallMs = STALL_MS } = options;
    this.stallMs = stallMs;
    this.#timeout = new WriteTimeout(stallMs, () => this.fail(writeStalledError(stallMs)));
    this.#options = options;
    this.#open = open;
    this.#database = open(this.#limits);
    this.#lock = lock;
    this.#file = openFile(join(options.directory, DATA_FILE), this.#options.readOnly ? 'r' : 'r+');
    this.#fileBytes = fstatSync(this.#file).size;
    this.#pageBytes = this.#database.env.stat().pageSize;
    this.pageCache = new FileCache(this.#file, this.#pageBytes, options.onPrefetchError);
    this.#freeList = new FreeListPolicy(this.#pageBytes, () => freeListPagesOf(this.#database));
  }

  get(key: Uint8Array): Uint8Array | undefined {
    this.#checkOpen();
    const startMs = performance.now();
    const value = this.#readable(() => this.#database.getBinary(key));
    this.pageCache.noteRead(performance.now() - startMs);
    return value && plainBytes(value);
  }

  range({ from, to, reverse = false, limit }: DiskRange): DiskRecord[] {
    this.#checkOpen();
    const bounds = reverse
      ? { start: to, end: from, exclusiveStart: true, inclusiveEnd: true, reverse }
      : { start: from, end: to };
    return this.#readable(() => {
      const records: DiskRecord[] = [];
      for (const { key, value } of this.#database.getRange({ ...bounds, limit })) {
        records.push({ key: plainBytes(key), value: plainBytes(value) });
      }
      return records;
    });
  }

  commit(operations: readonly DiskOperation[], done: () => void): void {
    assert(!this.#options.readOnly, 'nothing is committed to a disk opened read-only');
    assert(this.#state === 'open' || this.#hasFailed(), 'nothing is committed after close');
    const bytes = checkedBytes(operations);
    if (this.#hasFailed()) return;
    this.#waiting.push({ operations, bytes, done });
    this.#start();
  }

  diskBytes(): number {
    return fstatSync(this.#file).blocks * 512;
  }

  reusableBytes(): number {
    return this.#state === 'open' ? freePagesOf(this.#database) * this.#pageBytes : 0;
  }

  /**
   * Also detects a deleted data file, which is fatal: writes to it are lost when the process exits.
   */
  freeBytes(): number {
    if (this.#state !== 'open') return 0;
    try {
      const bytes = Math.min(freeBytesAt(this.#options.directory), this.#bytesBelowLimit());
      if (fstatSync(this.#file).nlink > 0) return bytes;
      this.fail(directoryRemovedError(this.#options.directory));
    } catch (error) {
      this.fail(directoryRemovedError(this.#options.directory, error));
    }
    return 0;
  }

  get isOpen(): boolean {
    return this.#state === 'open';
  }

  get limitBytes(): number {
    return this.#options.limit.limitBytes;
  }

  sizeLimitMessage(): string | null {
    const isLimited = this.isOpen && this.#bytesBelowLimit() < freeBytesAt(this.#options.directory);
    return isLimited ? this.#options.limit.message : null;
  }

  #usedBytes(): number {
    return (this.#database.env.info().lastPageNumber + 1) * this.#pageBytes;
  }

  #bytesBelowLimit(): number {
    return Math.max(0, this.limitBytes - this.#usedBytes());
  }

  /** The copy has a temporary name until it is complete. */
  async copyTo(directory: string, onProgress?: ByteProgress, signal?: AbortSignal): Promise<void> {
    this.#checkOpen();
    const unfinished = `${directory}${PARTIAL_SUFFIX}`;
    const totalBytes = this.#usedBytes() - this.reusableBytes();
    await removeTree(unfinished);
    this.#checkOpen();
    makeDirectory(unfinished, 0o700);
    try {
      const path = join(unfinished, DATA_FILE);
      const copying = this.#copySnapshot(unfinished, signal);
      await syncWhileCopying(path, copying, (bytes) => onProgress?.(bytes, totalBytes));
      await this.#writeHeaders(unfinished);
      removeFile(join(unfinished, LOCK_FILE));
      syncPath(path);
      syncPath(unfinished);
      movePath(unfinished, directory);
    } catch (error) {
      await removeTree(unfinished);
      throw error;
    }
  }

  #copySnapshot(to: string, signal: AbortSignal | undefined): Promise<void> {
    const { directory: from, limit } = this.#options;
    if (!this.isOpen) throw new Error(STOPPING_REASON);
    // The child opens the data file by name, so that name must still refer to the open file.
    this.#checkSameFile();
    signal?.throwIfAborted();
    const cancel = new AbortController();
    const forward = (): void => cancel.abort(signal?.reason);
    signal?.addEventListener('abort', forward);
    const reader = this.#database.useReadTransaction();
    const request = { from, to, mapBytes: limit.mapBytes, signal: cancel.signal };
    const copying = copyInChildProcess(request).finally(() => {
      signal?.removeEventListener('abort', forward);
      this.#copies.delete(cancel);
      if (!this.#hasFailed()) reader.done();
    });
    this.#copies.set(cancel, copying);
    return copying;
  }

  /**
   * Writes both meta pages of a copy. A fresh LMDB copy has only one, and `checkDataFile` requires
   * both, so the output of a child that outlived its parent never passes for a backup. The copy has
   * no write-ahead log, so its gate is lowered.
   */
  async #writeHeaders(directory: string): Promise<void> {
    const mapBytes = fileBytesIn(directory) + 2 * FILE_EXTENSION_BYTES;
    const open = await lmdbOpener(directory, mapBytes, false);
    await new Promise<void>((done, fatal) => {
      const options = { ...this.#options, marker: null, directory, fatal };
      const copy = new LmdbDisk(options, open, { release: async () => {} });
      const [first] = copy.range({ from: Uint8Array.of(0), to: Uint8Array.of(0xff), limit: 1 });
      const end = (): void => void copy.close().then(done, fatal);
      if (first === undefined) return end();
      const gate = readGate(copy);
      const rewrite: DiskOperation[] = gate
        ? lowerGate(gate.storeRecord)
        : [{ type: 'put', ...first }];
      copy.commit(rewrite, () => copy.commit(rewrite, end));
    });
  }

  /** Waits for pending commits. After a failure, the lock is held until the process exits. */
  async close(): Promise<void> {
    if (this.#state !== 'open') return;
    this.#state = 'closing';
    for (const cancel of this.#copies.keys()) cancel.abort(new Error(STOPPING_REASON));
    if (this.#copies.size > 0) await Promise.allSettled(this.#copies.values());
    if (this.#running && !this.#hasFailed()) await new Promise<void>((idle) => (this.#idle = idle));
    if (this.#hasFailed()) return;
    this.#state = 'closed';
    await Promise.all([this.pageCache.close(), this.#database.close()]);
    closeSync(this.#file);
    this.#options.marker?.close();
    await this.#lock.release();
  }

  /** Runs a read, and converts LMDB's errors about missing or invalid pages to a `StoreError`. */
  #readable<Result>(read: () => Result): Result {
    try {
      return read();
    } catch (error) {
      this.#options.marker?.markSuspect();
      const message = `The data file cannot be read: ${(error as Error).message}.`;
      this.#options.onUnreadablePage?.(message);
      throw new StoreError('DATA_FILE_DAMAGED', message, {}, error);
    }
  }

  #checkOpen(): void {
    assert(this.#state !== 'closed', 'nothing is read after close');
  }

  #hasFailed(): boolean {
    return this.#state === 'failed';
  }

  #start(): void {
    if (this.#running || this.#hasFailed() || this.#waiting.length === 0) return;
    this.#running = true;
    const group = takeGroup(this.#waiting);
    const operations = operationsOf(group);
    this.#timeout.start();
    this.#write(operations).then(
      () => {
        this.#timeout.stop();
        this.#committed(group);
      },
      (error: unknown) => {
        this.#timeout.stop();
        void causeOf(error).then((cause) => this.fail(writeFailedError(cause)));
      },
    );
  }

  async #write(operations: readonly DiskOperation[]): Promise<void> {
    this.#freeList.observe(operations);
    if (this.#freeList.shouldUnload) await unloadFreeList(this.#database);
    if (this.#freeList.limits !== this.#limits && this.#copies.size === 0) await this.#reopen();
    this.#extendFile(operations);
    await this.#database.batch(() => {
      for (const operation of operations) {
        if (operation.type === 'put') this.#database.put(operation.key, operation.value);
        else this.#database.remove(operation.key);
      }
    });
    // LMDB writes the meta page with O_DSYNC. On macOS, that leaves it in the drive's cache, which
    // only F_FULLFSYNC flushes (see Apple's fsync(2)). Node.js implements `fsync` with that call.
    if (!isLinux()) await promisify(fsync)(this.#file);
  }

  /**
   * No other code may run while the database is closed (I6). That holds if an idle database is
   * closed in a fresh turn of the event loop, so this method first waits for such a turn.
   */
  async #reopen(): Promise<void> {
    await setImmediate();
    if (this.#copies.size > 0 || this.#hasFailed()) return;
    this.#checkSameFile();
    await this.#database.close();
    this.#limits = this.#freeList.limits;
    this.#database = this.#open(this.#limits);
  }

  #checkSameFile(): void {
    const { directory } = this.#options;
    const [named, opened] = [statSync(join(directory, DATA_FILE)), fstatSync(this.#file)];
    if (named.ino !== opened.ino || named.dev !== opened.dev)
      throw directoryRemovedError(directory);
  }

  #committed(group: readonly PendingCommit[]): void {
    if (this.#hasFailed()) return;
    this.#running = false;
    this.#start();
    for (const { done } of group) done();
    if (!this.#running) this.#idle?.();
  }

  unlessFailed(work: (done: () => void) => void): Promise<void> {
    const { signal } = this.#failure;
    return new Promise((resolve, reject) => {
      signal.throwIfAborted();
      const failed = (): void => reject(signal.reason);
      signal.addEventListener('abort', failed);
      work(() => {
        signal.removeEventListener('abort', failed);
        resolve();
      });
    });
  }

  fail(error: StoreError): void {
    if (this.#hasFailed()) return;
    this.#state = 'failed';
    this.#waiting = [];
    this.#idle?.();
    this.#failure.abort(error);
    this.#options.marker?.markSuspect({ isStalled: error.code === 'WRITE_STALLED' });
    this.#options.fatal(error);
  }

  /**
   * Extends the file for the next transaction. The extension is sparse, so it uses no disk space.
   */
  #extendFile(operations: readonly DiskOperation[]): void {
    const pageBytes = this.#pageBytes;
    let newPages = PAGES_PER_TRANSACTION;
    for (const operation of operations) {
      newPages += PAGES_PER_OPERATION;
      if (operation.type === 'put') newPages += Math.ceil(operation.value.length / pageBytes);
    }
    this.#pagesMax += newPages;
    if (this.#pagesMax * pageBytes <= this.#fileBytes) return;
    this.#pagesMax = this.#database.env.info().lastPageNumber + 1 + newPages;
    if (this.#pagesMax * pageBytes <= this.#fileBytes) return;
    const bytes =
      Math.ceil((this.#pagesMax * pageBytes) / FILE_EXTENSION_BYTES) * FILE_EXTENSION_BYTES;
    ftruncateSync(this.#file, bytes);
    this.#fileBytes = bytes;
  }
}

function directoryRemovedError(path: string, cause?: unknown): StoreError {
  const message = `The data directory ${path} is gone: the directory or its data file was deleted or unmounted while the orderer was running. Mount it again. If it is lost, start the orderer with an empty directory to replicate the blocks from the other members, or restore a backup if it is the only voter.`;
  return new StoreError('DATA_FILE_UNUSABLE', message, { path }, cause);
}

/**
 * Returns a plain `Uint8Array` without the properties that lmdb-js adds. Small arrays are copied,
 * because accessing their `buffer` would move them off the V8 heap.
 */
function plainBytes(bytes: Uint8Array): Uint8Array {
  if (bytes.length <= ON_HEAP_ARRAY_BYTES_MAX) return new Uint8Array(bytes);
  return new Uint8Array(bytes.buffer, bytes.byteOffset, bytes.byteLength);
}
