/**
 * One command at a time changes the files of a home. Starting processes can take a minute, so that
 * has a lock of its own.
 */
import { hostname } from 'node:os';
import { join } from 'node:path';
import { finishInPlaceWrite, makeDirectory, unavailable } from '@cairn/toolkit';
import { requireAccess } from './access.ts';
import type { ClusterDirectory } from './paths.ts';

/** Longer than a queue of a hundred commands needs. */
const PATIENCE_MS = 60_000;

/**
 * Runs `change` while no other command changes files of the home. It must not call itself. What a killed command has
 * begun to write is finished first, because orderers and NATS read only the files themselves.
 */
export const withFileLock = <Result>(
  clusterDir: ClusterDirectory,
  change: () => Result | Promise<Result>,
): Promise<Result> =>
  alone(
    clusterDir,
    clusterDir.directory,
    { what: 'is changing the files', patienceMs: PATIENCE_MS },
    () => {
      for (const path of [clusterDir.httpUsers, clusterDir.natsUsers]) finishInPlaceWrite(path);
      return change();
    },
  );

/** Runs `work` while no other command starts the cluster, or adds, removes, renews or stops orderers. */
export const withProcessLock = <Result>(
  clusterDir: ClusterDirectory,
  work: () => Promise<Result>,
  waiting: Omit<Waiting, 'what'> = { patienceMs: 0 },
): Promise<Result> => {
  const what = 'is starting, stopping or changing the orderers';
  return alone(clusterDir, clusterDir.runDirectory, { what, ...waiting }, work);
};

interface Waiting {
  readonly what: string;
  readonly patienceMs: number;
  /** What else the user can do, as the end of a sentence. */
  readonly otherwise?: string;
}

async function alone<Result>(
  { directory: top }: ClusterDirectory,
  directory: string,
  { what, patienceMs, otherwise = '' }: Waiting,
  work: () => Result | Promise<Result>,
): Promise<Result> {
  makeDirectory(directory);
  requireAccess(directory, top);
  const folder = join(directory, 'lock');
  makeDirectory(folder, 0o700);
  // Loaded only here: most commands change nothing.
  const { lockFolder } = await import('@cairn/store');
  const lock = await lockFolder(folder, patienceMs);
  if ('pid' in lock) {
    const where = hostname().startsWith(lock.host) ? '' : ` on ${lock.host}`;
    const message = `Process ${lock.pid}${where} ${what} in ${top}: repeat this command when it has ended${otherwise}.`;
    throw unavailable('IN_USE', message);
  }
  try {
    return await work();
  } finally {
    await lock.release();
  }
}
