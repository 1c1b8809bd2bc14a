/** Creates the data directory durably. */

import { closeSync, existsSync, fstatSync, fsyncSync, mkdirSync, openSync } from 'node:fs';
import { basename, dirname, join, resolve } from 'node:path';
import { StoreError } from './errors.ts';
import { DATA_FILE } from './lmdb-file.ts';

/**
 * Creates the directory, or checks that it contains data if `readOnly` is set. Returns the topmost
 * directory that was created, if any.
 */
export function prepareDirectory(directory: string, readOnly: boolean): string | undefined {
  try {
    rejectLockDirectory(resolve(directory));
    if (!readOnly) return mkdirSync(directory, { recursive: true, mode: 0o700 });
    requireContent(directory);
    return undefined;
  } catch (error) {
    const message = `The data directory ${directory} cannot be used: ${reasonOf(error, directory)}.`;
    throw new StoreError('DATA_FILE_UNUSABLE', message, { path: directory }, error);
  }
}

/** The lock is an LMDB environment too, so its directory looks like a data directory. */
function rejectLockDirectory(path: string): void {
  if (basename(path) !== 'lock' || !existsSync(join(dirname(path), DATA_FILE))) return;
  throw new Error(`it holds only the lock of the data directory ${dirname(path)}`);
}

/** LMDB crashes with SIGSEGV if it opens an empty file in read-only mode. */
function requireContent(directory: string): void {
  const file = openSync(join(directory, DATA_FILE), 'r');
  try {
    if (fstatSync(file).size === 0) throw new Error(`its ${DATA_FILE} is empty`);
  } finally {
    closeSync(file);
  }
}

function reasonOf(error: unknown, directory: string): string {
  const { code, message } = error as NodeJS.ErrnoException;
  if (code === 'ENOENT' && !existsSync(directory)) return 'it does not exist';
  if (code === 'ENOENT') return `there is no ${DATA_FILE} in it`;
  if (code === 'ENOTDIR') return 'it is not a directory';
  return message;
}

/**
 * Syncs `directory` and its ancestors up to the parent of `created`. A new file can vanish in a
 * power failure unless its directory has been synced.
 */
export function syncDirectories(directory: string, created: string | undefined): void {
  if (process.platform === 'win32') return;
  const top = created === undefined ? resolve(directory) : dirname(resolve(created));
  for (let path = resolve(directory); ; path = dirname(path)) {
    syncPath(path, 'r');
    if (path === top) return;
  }
}

export function syncPath(path: string, flags: 'r' | 'r+'): void {
  const descriptor = openSync(path, flags);
  fsyncSync(descriptor);
  closeSync(descriptor);
}
