/**
 * The data directory lock of release 0.1: an endpoint that only one process can bind. It is an
 * abstract Unix socket on Linux, a named pipe on Windows, and a socket file in the temporary
 * directory elsewhere. Its name contains the data directory's device and inode numbers.
 *
 * A 0.1 orderer ignores the current lock, so this lock is acquired whenever such an orderer might
 * be using the directory. A 0.1 orderer writes `orderer.pid` when it starts.
 */
import { existsSync, readFileSync, statSync } from 'node:fs';
import type { Server } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { removeFile } from '@cairn/platform/files';
import { acceptsConnections, listen } from '@cairn/platform/lock';
import { isLinux, isWindows } from '@cairn/platform/system';
import { StoreError } from '../errors.ts';

const PID_FILE = 'orderer.pid';

function endpointOf(directory: string): string {
  const { dev, ino } = statSync(directory, { bigint: true });
  const name = `cairn-data-${dev.toString(16)}-${ino.toString(16)}`;
  if (isLinux()) return `\0${name}`;
  return isWindows() ? `\\\\.\\pipe\\${name}` : join(tmpdir(), `${name}.sock`);
}

export const mayHaveFirstLock = (directory: string): boolean =>
  existsSync(join(directory, PID_FILE));

/** Deletes the pid file. Release 0.1 rejects a migrated directory, so its lock is unnecessary. */
export function forgetFirstLock(directory: string): void {
  removeFile(join(directory, PID_FILE));
}

/** Resolves to a function that releases the lock. Rejects with `DATA_DIRECTORY_IN_USE`. */
export async function takeFirstLock(directory: string): Promise<() => Promise<void>> {
  const endpoint = endpointOf(directory);
  let server = await listenAt(endpoint);
  // Of the three kinds of endpoint, only a socket file can outlive its process.
  const isFile = !isLinux() && !isWindows();
  if (server === null && isFile && !(await acceptsConnections(endpoint))) {
    removeFile(endpoint);
    server = await listenAt(endpoint);
  }
  if (server !== null) return () => new Promise((resolve) => server.close(() => resolve()));
  const pid = pidIn(directory);
  const holder = pid === null ? 'another process' : `process ${pid}`;
  throw new StoreError(
    'DATA_DIRECTORY_IN_USE',
    `The data directory ${directory} is in use by ${holder}, an orderer of an earlier release: stop it first.`,
    { pid, path: directory },
  );
}

const listenAt = (path: string): Promise<Server | null> =>
  listen({ path, exclusive: true }).catch((error: NodeJS.ErrnoException) => {
    if (error.code === 'EADDRINUSE') return null;
    throw error;
  });

function pidIn(directory: string): number | null {
  try {
    const pid = Number.parseInt(readFileSync(join(directory, PID_FILE), 'utf8'), 10);
    return Number.isSafeInteger(pid) && pid > 0 ? pid : null;
  } catch {
    return null;
  }
}
