/**
 * Locks that let only one command at a time modify a cluster directory. Starting processes can take
 * a minute, so it uses a separate lock.
 */

import { hostname } from 'node:os';
import { join } from 'node:path';
import { makeDirectory } from '@cairn/platform/files';
import { isWindows } from '@cairn/platform/system';
import { finishInPlaceWrite, unavailable } from '@cairn/toolkit';
import { requireAccess } from './access.ts';
import type { ClusterDirectory } from './paths.ts';

/** The wait is long enough for a queue of 100 commands. */
const FILE_LOCK_OPTIONS: LockWaitOptions = { what: 'is modifying the files', patienceMs: 60_000 };

/**
 * Runs `change` while holding the file lock, which is not reentrant. First completes any write that
 * a killed command left unfinished. Until then, the new content exists only in a temporary copy,
 * which orderers and NATS do not read.
 */
export const withFileLock = <Result>(
  clusterDir: ClusterDirectory,
  change: () => Result | Promise<Result>,
  finishWrite = finishInPlaceWrite,
): Promise<Result> =>
  withLock(clusterDir, clusterDir.directory, FILE_LOCK_OPTIONS, () => {
    const { httpUsers, httpAccess, natsUsers } = clusterDir;
    for (const path of [httpUsers, httpAccess, natsUsers]) finishWrite(path);
    return change();
  });

/** Runs `work` while no other command starts the cluster, or adds, removes, renews or stops orderers. */
export const withProcessLock = <Result>(
  clusterDir: ClusterDirectory,
  work: () => Promise<Result>,
  waiting: Omit<LockWaitOptions, 'what'> = { patienceMs: 0 },
): Promise<Result> => {
  if (isWindows()) {
    const message = 'A local cluster needs Linux or macOS: on Windows, run it inside WSL.';
    return Promise.reject(unavailable('START_FAILED', message));
  }
  const what = 'is starting, stopping or changing the orderers';
  return withLock(clusterDir, clusterDir.runDirectory, { what, ...waiting }, work);
};

interface LockWaitOptions {
  readonly what: string;
  readonly patienceMs: number;
}

async function withLock<Result>(
  { directory: top }: ClusterDirectory,
  directory: string,
  { what, patienceMs }: LockWaitOptions,
  work: () => Result | Promise<Result>,
): Promise<Result> {
  makeDirectory(directory);
  requireAccess(directory, top);
  const folder = join(directory, 'lock');
  // Imported lazily, because most commands do not take a lock.
  const { lockFolder } = await import('@cairn/platform/lock');
  const lock = await lockFolder(folder, patienceMs);
  if ('pid' in lock) {
    const where = hostname().startsWith(lock.host) ? '' : ` on ${lock.host}`;
    const message = `Process ${lock.pid}${where} ${what} in ${top}. Run this command again when it has finished.`;
    throw unavailable('IN_USE', message);
  }
  try {
    return await work();
  } finally {
    await lock.release();
  }
}
