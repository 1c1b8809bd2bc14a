/** Creates the data directory durably. */

import { existsSync, fstatSync, openSync } from 'node:fs';
import { basename, dirname, join, resolve } from 'node:path';
import { errnoOf, makeDirectory, resolveLinks, withDescriptor } from '@cairn/platform/files';
import { StoreError } from '../errors.ts';
import { DATA_FILE } from './lmdb-file.ts';

/** Creates the directory, or checks that it contains data if `readOnly` is set. */
export function prepareDirectory(directory: string, readOnly: boolean): void {
  try {
    rejectLockDirectory(resolve(directory));
    // Before reading the data file, reject any symbolic link in its path that is unsafe for root to
    // follow.
    resolveLinks(join(directory, DATA_FILE));
    if (readOnly) requireContent(directory);
    else makeDirectory(directory, 0o700);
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
  const { size } = withDescriptor(openSync(join(directory, DATA_FILE), 'r'), (it) => fstatSync(it));
  if (size === 0) throw new Error(`its ${DATA_FILE} is empty`);
}

function reasonOf(error: unknown, directory: string): string {
  const code = errnoOf(error);
  if (code === 'ENOENT' && !existsSync(directory)) return 'it does not exist';
  if (code === 'ENOENT') return `there is no ${DATA_FILE} in it`;
  if (code === 'ENOTDIR') return 'it is not a directory';
  return (error as Error).message.replace(/\.$/, '');
}
