/**
 * Ensures that only one orderer uses a data directory. Two processes sharing a directory would be
 * two voters with the same identity.
 *
 * The main lock is on the `lock/` subdirectory, which only the directory's owner can open (see
 * `folder-lock.ts`). It works across containers that share a volume, but not across machines.
 *
 * The locks of earlier releases are acquired as well. `compat/first-release-lock.ts` implements the lock
 * of 0.1, and this file implements the lock of 0.2 and 0.3, which is a small LMDB environment in
 * the same subdirectory. Each process registers there as a reader, which LMDB backs with a kernel
 * file lock, and a write transaction decides which process owns the directory. That lock is not
 * sufficient on its own: a process that closes the environment can destroy the mutex while another
 * process is opening it, after which two processes can own the directory.
 *
 * A reader locks only a directory that already has a lock. Reading a backup therefore needs neither
 * sockets nor write access, and adds no file to it.
 *
 * Backups are kept on buckets, exFAT disks and read-only mounts, which cannot hold a socket.
 * Without a lock, a reader keeps LMDB's lock file in a temporary directory, and fails if the data
 * file changes while it reads.
 */

import { existsSync, statSync } from 'node:fs';
import { hostname } from 'node:os';
import { join } from 'node:path';
import { errnoOf, FileError, removeFile, resolveLinks, withSafeFiles } from '@cairn/platform/files';
import { type FolderLock, type Holder, lockFolder } from '@cairn/platform/lock';
import type { Database } from 'lmdb';
import { mayHaveFirstLock, takeFirstLock } from '../compat/first-release-lock.ts';
import { StoreError } from '../errors.ts';
import { DATA_FILE, LMDB_FILES, loadLmdb } from './lmdb-file.ts';
import { isMarkedOpen } from './open-marker.ts';
import { checkBeforeOpening } from './startup-check.ts';

const LOCK_DIRECTORY = 'lock';
const HOLDER_KEY = 'holder';

type LockFile = Database<string, string>;

export interface DirectoryLock extends FolderLock {
  /**
   * False if a reader continues without a lock. It must then not open LMDB's lock file either. Even
   * for a reader, `mdb_env_open2` of lmdb-js copies the transaction id from the data file's header to
   * that file, which can undo the commit of a running orderer.
   */
  readonly isHeld: boolean;
}

/**
 * Rejects with `DATA_DIRECTORY_IN_USE` if any process, including this one, holds the lock. With
 * `readOnly`, a directory is inspected without a lock if it has none, or if this process cannot
 * create a socket there.
 */
export async function lockDirectory(directory: string, readOnly = false): Promise<DirectoryLock> {
  const folder = join(directory, LOCK_DIRECTORY);
  if (readOnly && !existsSync(folder) && !mayHaveFirstLock(directory))
    return createNoopLock(directory);
  const releases: (() => Promise<void>)[] = [];
  const release = async (): Promise<void> => {
    for (const each of releases.splice(0).reverse()) await each();
  };
  try {
    // Releases up to 0.13 left a lock in each backup that they read. Without sockets, a reader falls
    // back to the LMDB lock only if an orderer may be running.
    const lock = await lockFolder(folder, 0, { isRequired: readOnly && !isMarkedOpen(directory) });
    if ('pid' in lock) throw inUse(directory, lock);
    releases.push(lock.release);
    if (mayHaveFirstLock(directory)) releases.push(await takeFirstLock(directory));
    releases.push(await acquireLmdbLock(directory));
    return { isHeld: true, release };
  } catch (error) {
    await release();
    if (readOnly && (isForbidden(error) || Object(error).syscall === 'listen'))
      return createNoopLock(directory);
    // LMDB's errors have a numeric code and no path. It reports a short write as an I/O error.
    if (typeof Object(error).code !== 'number') throw error;
    const message = `Cannot lock ${directory}: ${(error as Error).message}. Check whether the disk is full.`;
    throw new FileError(message, { cause: error });
  }
}

/** Returns whether writing was denied. Node.js reports `ENOENT` for a read-only file system. */
const isForbidden = (error: unknown): boolean =>
  ['EROFS', 'EACCES', 'EPERM', 'ENOENT'].includes(errnoOf(error));

/**
 * Stands in for the lock of a backup, of read-only media and of another user's data. An orderer could
 * still be writing to the directory, which would invalidate everything read from it, so `release`
 * rejects if the data file has changed.
 */
function createNoopLock(directory: string): DirectoryLock {
  const path = join(directory, DATA_FILE);
  const version = (): string => {
    const { ino, size, mtimeNs } = statSync(path, { bigint: true });
    return `${ino} ${size} ${mtimeNs}`;
  };
  const before = version();
  return {
    isHeld: false,
    release: async () => {
      if (version() === before) return;
      const message = `The data in ${directory} changed while it was read, so an orderer is using it. Stop the orderer, or read a backup from "cairn orderer backup".`;
      throw new StoreError('DATA_DIRECTORY_IN_USE', message, { path: directory });
    },
  };
}

async function acquireLmdbLock(directory: string): Promise<() => Promise<void>> {
  const path = join(directory, LOCK_DIRECTORY);
  const { open } = await loadLmdb();
  // Before the check reads the file, reject any symbolic link that is unsafe for root to follow.
  resolveLinks(join(path, DATA_FILE));
  // A damaged lock would crash LMDB at every start, and it holds nothing that must be kept.
  await checkBeforeOpening({ directory: path, fullCheck: true }).catch((error: unknown) => {
    if (!(error instanceof StoreError)) throw error;
    removeFile(join(path, DATA_FILE));
  });
  // The lock's content is irrelevant after a power failure, so writes are not synced.
  const options = { encoding: 'string', noSubdir: false, mapSize: 2 ** 20, noSync: true } as const;
  const file: LockFile = withSafeFiles(path, { names: LMDB_FILES, mode: 0o600 }, (safe) =>
    open(safe, { ...options, permissionsMode: 0o600 } as typeof options),
  );
  const reader = isListed(file, process.pid) ? null : register(file);
  const holder = reader === null ? process.pid : tryAcquire(file);
  const release = async (): Promise<void> => {
    reader?.done();
    await file.close();
  };
  if (holder === null) return release;
  await release();
  throw inUse(directory, { pid: holder, host: hostname() });
}

/** Returns null if a process with the same pid in another container is already registered. */
function register(file: LockFile): { done(): void } | null {
  try {
    return file.useReadTransaction();
  } catch {
    return null;
  }
}

/** Returns null if this process acquired the directory, and otherwise the pid of the holder. */
function tryAcquire(file: LockFile): number | null {
  return file.transactionSync(() => {
    file.readerCheck();
    const holder = Number(file.get(HOLDER_KEY) ?? 0);
    if (holder !== process.pid && isListed(file, holder)) return holder;
    file.putSync(HOLDER_KEY, `${process.pid}`);
    return null;
  });
}

/** Returns whether the process is a registered reader. Each line of the list starts with a pid. */
function isListed(file: LockFile, pid: number): boolean {
  return new RegExp(`^ *${pid} `, 'm').test(file.readerList());
}

function inUse(directory: string, { pid, host }: Holder): StoreError {
  const where = hostname().startsWith(host) ? '' : ` on ${host}`;
  const message = `The data directory ${directory} is in use by process ${pid}${where}: stop it first.`;
  return new StoreError('DATA_DIRECTORY_IN_USE', message, { pid, path: directory });
}
