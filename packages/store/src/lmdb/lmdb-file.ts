/**
 * Opens the LMDB environment with the options that make a commit durable, and verifies that they
 * took effect.
 *
 * - `overlappingSync: false`: a commit resolves only after its pages and its meta page are synced.
 * - `safeRestore: true`: only synced meta pages are trusted after a restart.
 * - `noMemInit: false`: uninitialized heap memory, which may contain keys, never reaches the file.
 *
 * Writable maps and unsynced modes are disabled. The map is virtual address space whose size is
 * chosen when the file is opened, and Cairn stops writing before the file outgrows it.
 */
import { join } from 'node:path';
import { FileError, withSafeFiles } from '@cairn/platform/files';
import { platformName } from '@cairn/platform/system';
import type { Database } from 'lmdb';
import { StoreError } from '../errors.ts';
import type { FreeListLimits } from './free-list-policy.ts';

export const DATA_FILE = 'data.mdb';
export const LOCK_FILE = 'lock.mdb';
export const LMDB_FILES = [DATA_FILE, LOCK_FILE];
export const LMDB_FILE_ACCESS = { names: LMDB_FILES, mode: 0o664 };

/**
 * Loads LMDB on demand. npm installs its native code for one platform only, and commands that open
 * no data file must work without it.
 */
export async function loadLmdb(): Promise<typeof import('lmdb')> {
  try {
    return await import('lmdb');
  } catch (error) {
    const platform = platformName();
    const message = `LMDB is not installed for this machine (${platform}), or its native code cannot be loaded. To fix this, run "npm ci" on it without --omit=optional. A node_modules directory copied from another platform does not work.`;
    throw new StoreError('LMDB_MISSING', message, {}, error);
  }
}

export type LmdbDatabase = NativeEnvironment & Database<Uint8Array, Uint8Array>;

const REQUIRED_OPTIONS = {
  encoding: 'binary',
  keyEncoding: 'binary',
  overlappingSync: false,
  safeRestore: true,
  noMemInit: false,
  useWritemap: false,
  noSync: false,
  noMetaSync: false,
  mapAsync: false,
  remapChunks: false,
  cache: false,
  compression: false,
} as const;

/** Submits all puts as one batch, so that the writer thread never waits for the event loop. */
const BATCHING_OPTIONS = { eventTurnBatching: false, batchStartThreshold: 2 ** 31 } as const;

export function lmdbOptions(mapBytes: number, readOnly: boolean) {
  return { ...REQUIRED_OPTIONS, ...BATCHING_OPTIONS, mapSize: mapBytes, readOnly, noSubdir: false };
}

export type OpenLmdb = (limits: FreeListLimits) => LmdbDatabase;

/**
 * Returns a synchronous function, so that a disk can reopen its file between two reads. With
 * `hasPrivateLock`, LMDB creates its lock file in a temporary directory.
 */
export async function lmdbOpener(
  directory: string,
  mapBytes: number,
  readOnly: boolean,
  { hasPrivateLock = false } = {},
): Promise<OpenLmdb> {
  const { open } = await loadLmdb();
  const options = lmdbOptions(mapBytes, readOnly);
  const files = hasPrivateLock
    ? { ...LMDB_FILE_ACCESS, names: [DATA_FILE], isIsolated: true }
    : LMDB_FILE_ACCESS;
  return (limits) => {
    let database: LmdbDatabase;
    try {
      const openAt = (safe: string) => open(safe, { ...options, ...limits }) as unknown;
      database = withSafeFiles(directory, files, openAt) as LmdbDatabase;
    } catch (error) {
      if (error instanceof FileError) throw error;
      const path = join(directory, DATA_FILE);
      const message = `The data file ${path} cannot be opened: ${(error as Error).message}.`;
      throw new StoreError('DATA_FILE_UNUSABLE', message, { path }, error);
    }
    assertOptionsApplied(database, options);
    return database;
  };
}

/** Verifies the effective options, because lmdb-js reuses an environment that is already open. */
function assertOptionsApplied(database: LmdbDatabase, wanted: object): void {
  for (const [option, value] of Object.entries(wanted)) {
    const applied: unknown = Reflect.get(database, option);
    if (applied === value) continue;
    const message = `The database was opened with ${option} = ${applied} instead of ${value}.`;
    throw new StoreError('DATA_FILE_UNUSABLE', message);
  }
}

/** Members that lmdb-js provides but omits from its type declarations. */
interface NativeEnvironment {
  readonly env: { info(): { lastPageNumber: number }; stat(): { pageSize: number } };
  getStats(): { root: TreePages; free: TreePages; lastPageNumber: number };
}

interface TreePages {
  readonly treeBranchPageCount: number;
  readonly treeLeafPageCount: number;
  readonly overflowPages: number;
}

const HEADER_PAGES = 2;

/** Counts the allocated pages that hold neither data nor the free list itself. */
export function freePagesOf(database: LmdbDatabase): number {
  const { root, free, lastPageNumber } = database.getStats();
  const pagesIn = (tree: TreePages): number =>
    tree.treeBranchPageCount + tree.treeLeafPageCount + tree.overflowPages;
  return Math.max(0, lastPageNumber + 1 - HEADER_PAGES - pagesIn(root) - pagesIn(free));
}

export function freeListPagesOf(database: LmdbDatabase): number {
  const { free } = database.getStats();
  return free.treeLeafPageCount + free.overflowPages;
}

/** LMDB drops its copy of the free list when a transaction aborts, and reloads it on demand. */
export async function unloadFreeList(database: LmdbDatabase): Promise<void> {
  const { ABORT } = await loadLmdb();
  database.transactionSync(() => ABORT);
}
