/**
 * One orderer per data directory: two processes on one directory would be two voters with one
 * identity.
 *
 * The lock is that of the folder `lock/`, which only the directory's owner can open
 * (`folder-lock.ts`). Containers that share a volume exclude one another, too; machines do not.
 *
 * Earlier releases have other locks, which are taken as well: that of 0.1 in `first-release/lock.ts`, that of 0.2
 * and 0.3 here. It is a small LMDB environment in the same folder. A process registers there as a
 * reader, which LMDB backs with a file lock of the kernel, and a write transaction decides which process
 * holds the directory. Alone it is not enough: a process that closes the environment can take away the
 * mutex of another one that opens it at that moment, and then two hold the directory.
 */
import { statSync } from 'node:fs';
import { hostname } from 'node:os';
import { join } from 'node:path';
import type { Database } from 'lmdb';
import { StoreError } from './errors.ts';
import { mayHaveFirstLock, takeFirstLock } from './first-release/lock.ts';
import { type FolderLock, type Holder, lockFolder } from './folder-lock.ts';
import { DATA_FILE, loadLmdb } from './lmdb-file.ts';
import { giveToOwner } from './whole-file.ts';

const LOCK_DIRECTORY = 'lock';
const HOLDER = 'holder';

type LockFile = Database<string, string>;

/**
 * Rejects with `DATA_DIRECTORY_IN_USE`, also if this process holds it. Removes copies that a killed
 * process has left. `readOnly`: a directory in which this process may not write is inspected without a lock.
 */
export async function lockDirectory(directory: string, readOnly = false): Promise<FolderLock> {
  const releases: (() => Promise<void>)[] = [];
  const release = async (): Promise<void> => {
    for (const each of releases.splice(0).reverse()) await each();
  };
  try {
    releases.push(await lockOfToday(directory));
    if (mayHaveFirstLock(directory)) releases.push(await takeFirstLock(directory));
    releases.push(await claim(directory));
    giveToOwner(directory);
    return { release };
  } catch (error) {
    await release();
    if (readOnly && isForbidden(error)) return unlocked(directory);
    throw error;
  }
}

/** The system refuses to write there: `ENOENT` is what Node.js says of a read-only file system. */
const isForbidden = (error: unknown): boolean =>
  ['EROFS', 'EACCES', 'EPERM', 'ENOENT'].includes((error as NodeJS.ErrnoException).code ?? '');

/**
 * For a copy on a read-only medium, or data of another user. An orderer may still write there from
 * elsewhere, and what was read meanwhile is worthless: then the release rejects.
 */
function unlocked(directory: string): FolderLock {
  const path = join(directory, DATA_FILE);
  const version = (): string => {
    const { ino, size, mtimeNs } = statSync(path, { bigint: true });
    return `${ino} ${size} ${mtimeNs}`;
  };
  const before = version();
  return {
    release: async () => {
      if (version() === before) return;
      const message = `The data in ${directory} changed while it was read, so an orderer uses it: stop it, or read a copy of "cairn orderer backup".`;
      throw new StoreError('DATA_DIRECTORY_IN_USE', message, { path: directory });
    },
  };
}

async function lockOfToday(directory: string): Promise<() => Promise<void>> {
  const path = join(directory, LOCK_DIRECTORY);
  const lock = await lockFolder(path, 0);
  if ('pid' in lock) throw inUse(directory, lock);
  return lock.release;
}

async function claim(directory: string): Promise<() => Promise<void>> {
  const path = join(directory, LOCK_DIRECTORY);
  const { open } = await loadLmdb();
  // Its content is not needed after a power cut, so no write is synced.
  const options = { encoding: 'string', noSubdir: false, mapSize: 2 ** 20, noSync: true } as const;
  const file: LockFile = open(path, { ...options, permissionsMode: 0o600 } as typeof options);
  const reader = isListed(file, process.pid) ? null : register(file);
  const holder = reader === null ? process.pid : take(file);
  if (reader !== null && holder === null) {
    return async () => {
      reader.done();
      await file.close();
    };
  }
  reader?.done();
  await file.close();
  throw inUse(directory, { pid: holder ?? process.pid, host: hostname() });
}

/** Null if a process of the same id, in another container, has registered. */
function register(file: LockFile): { done(): void } | null {
  try {
    return file.useReadTransaction();
  } catch {
    return null;
  }
}

/** Null if this process now holds the directory, otherwise the id of the process that does. */
function take(file: LockFile): number | null {
  return file.transactionSync(() => {
    file.readerCheck();
    const holder = Number(file.get(HOLDER) ?? 0);
    if (holder !== process.pid && isListed(file, holder)) return holder;
    file.putSync(HOLDER, `${process.pid}`);
    return null;
  });
}

/** Whether a process is among the readers, whose lines begin with their ids. */
function isListed(file: LockFile, pid: number): boolean {
  return new RegExp(`^ *${pid} `, 'm').test(file.readerList());
}

function inUse(directory: string, { pid, host }: Holder): StoreError {
  const where = hostname().startsWith(host) ? '' : ` on ${host}`;
  return new StoreError(
    'DATA_DIRECTORY_IN_USE',
    `The data directory ${directory} is in use by process ${pid}${where}: stop it first.`,
    { pid, path: directory },
  );
}
