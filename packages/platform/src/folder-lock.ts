/**
 * A directory lock for CLI commands and orderers on one machine, including containers that share
 * the directory. The lock is released when its process exits, even after a crash.
 *
 * A process listens on its own Unix socket in the directory, and holds the lock if no other socket
 * there accepts connections.
 *
 * I1  A socket gets its final name only after it is listening. A socket that refuses connections
 *     therefore belongs to a dead process and can be deleted.
 * I2  If two processes compete, the one that renames its socket later sees the other's socket.
 *     If both see each other, both retry.
 */

import { randomBytes } from 'node:crypto';
import { closeSync, mkdtempSync, readdirSync, rmSync, symlinkSync } from 'node:fs';
import { connect, createServer, type ListenOptions, type Server } from 'node:net';
import { hostname, tmpdir } from 'node:os';
import { resolve as absolute, dirname, join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { isMainThread } from 'node:worker_threads';
import { errnoOf, makeDirectory, movePath, namesIn, openFile, removeFile } from './files/index.ts';
import { isLinux } from './system.ts';

export interface FolderLock {
  release(): Promise<void>;
}

export interface Holder {
  readonly pid: number;
  /** The name of the machine or container in which `pid` is valid. */
  readonly host: string;
}

const SOCKET_SUFFIX = '.socket';
/** Matches `PID-RANDOM-HOST.socket`. */
const SOCKET_NAME_PATTERN = /^(\d+)-[0-9a-f]+-(.*)\.socket$/;
const HOST_BYTES_MAX = 30;
const RETRY_MS = 10;
const UNSYNCED = { unsyncedBecause: 'no lock outlives a power failure' };
/** The limit of macOS, without the terminating null byte. Linux allows 107 bytes. */
const SOCKET_PATH_BYTES_MAX = 103;
/** The errors with which a file system that does not support sockets rejects `listen`. */
const SOCKETS_UNSUPPORTED_CODES = ['EPERM', 'EINVAL', 'ENOTSUP', 'EOPNOTSUPP', 'ENOSYS', 'ENXIO'];

/**
 * Locks the directory, creating it if necessary. Resolves to the holder instead if another process
 * still has the lock after `timeoutMs`. If the file system cannot hold the lock, emits the process
 * warning `LOCK_UNAVAILABLE` and continues without the lock, or rejects with the error of `listen` if
 * `isRequired` is set.
 */
export async function lockFolder(
  folder: string,
  timeoutMs: number,
  { isRequired = false } = {},
): Promise<FolderLock | Holder> {
  makeDirectory(folder, 0o700);
  const startMs = performance.now();
  for (;;) {
    const lock = (await holderOf(folder)) ?? (await tryToLock(folder, isRequired));
    const waitedMs = performance.now() - startMs;
    if (!('pid' in lock) || waitedMs >= timeoutMs) return lock;
    // Back off, because macOS refuses connections once 128 are waiting for a busy holder, which
    // would then be mistaken for a dead one.
    await sleep(Math.max(RETRY_MS, waitedMs / 10) * (0.5 + Math.random()));
  }
}

/** Returns the start of the host name. The limit is in bytes, like that of a socket's path. */
function shortHostName(): string {
  const { read } = new TextEncoder().encodeInto(hostname(), new Uint8Array(HOST_BYTES_MAX));
  return hostname().slice(0, read);
}

async function tryToLock(folder: string, isRequired: boolean): Promise<FolderLock | Holder> {
  const own = `${process.pid}-${randomBytes(4).toString('hex')}-${shortHostName()}${SOCKET_SUFFIX}`;
  const alias = createShortPath(folder, `${own}.new`);
  const path = join(folder, own);
  let server: Server | null = null;
  const release = async (): Promise<void> => {
    removeFile(path, UNSYNCED);
    await new Promise<void>((done) => (server === null ? done() : server.close(() => done())));
    alias.end();
  };
  try {
    server = await listenForAllUsers(alias.path);
    movePath(`${path}.new`, path, UNSYNCED);
    const holder = await holderOf(folder, own);
    if (holder === null) return { release };
    await release();
    return holder;
  } catch (error) {
    await release();
    const { code = '' } = error as NodeJS.ErrnoException;
    // exfat-fuse creates a regular file in place of the socket, and then fails.
    if (namesIn(folder).includes(`${own}.new`)) removeFile(`${path}.new`, UNSYNCED);
    if (server !== null || isRequired || !SOCKETS_UNSUPPORTED_CODES.includes(code)) throw error;
    // Only warn, because an error would stop deployments that already run on such a file system
    // with an earlier release.
    const message = `Cannot lock ${dirname(folder)}, because its file system does not allow Unix sockets (${code}). Two processes that use the directory at the same time can corrupt it. Move it to a local file system such as ext4 or XFS.`;
    process.emitWarning(message, { code: 'LOCK_UNAVAILABLE' });
    return { release: async () => {} };
  }
}

/**
 * Returns a short alias for a socket in the directory. Depending on its version, Node.js truncates
 * a path that is too long, or reports it like a file system without sockets.
 */
function createShortPath(folder: string, name: string): { readonly path: string; end(): void } {
  if (isLinux()) {
    const descriptor = openFile(folder, 'r');
    return { path: `/proc/self/fd/${descriptor}/${name}`, end: () => closeSync(descriptor) };
  }
  // Fall back to /tmp if the path would be too long. On macOS, the path of the temporary directory
  // alone takes 48 bytes.
  const fits = Buffer.byteLength(join(tmpdir(), 'cairn-random/f', name)) <= SOCKET_PATH_BYTES_MAX;
  const directory = mkdtempSync(join(fits ? tmpdir() : '/tmp', 'cairn-'));
  symlinkSync(absolute(folder), join(directory, 'f'));
  return { path: join(directory, 'f', name), end: () => rmSync(directory, { recursive: true }) };
}

/** Other users of a shared directory must be able to connect, to see that this process is alive. */
function listenForAllUsers(path: string): Promise<Server> {
  if (process.geteuid?.() !== 0 || !isMainThread) return listen({ path, writableAll: true });
  // `writableAll` calls chmod, which would follow a link that another user put in the socket's
  // place. The socket is created before `listen` returns.
  const umask = process.umask(0);
  const listening = listen({ path });
  process.umask(umask);
  return listening;
}

/** Starts a server that closes every connection. It only proves that this process is alive. */
export function listen(options: ListenOptions): Promise<Server> {
  return new Promise((resolve, reject) => {
    const server = createServer((socket) => socket.destroy());
    server.once('error', reject);
    server.listen(options, () => resolve(server.unref()));
  });
}

/** Returns the first other live process, or null. Deletes the sockets of dead processes. */
async function holderOf(folder: string, own?: string): Promise<Holder | null> {
  const others = readdirSync(folder).filter(
    (name) => SOCKET_NAME_PATTERN.test(name) && name !== own,
  );
  for (const name of others) {
    const alias = createShortPath(folder, name);
    if (await acceptsConnections(alias.path).finally(alias.end)) {
      const [, pid, host = ''] = SOCKET_NAME_PATTERN.exec(name)!;
      return { pid: Number(pid), host };
    }
    removeFile(join(folder, name), UNSYNCED);
  }
  return null;
}

const DEAD_PROCESS_CODES = ['ECONNREFUSED', 'ENOENT'];

export function acceptsConnections(path: string): Promise<boolean> {
  return new Promise((resolve) => {
    const socket = connect(path);
    socket.once('connect', () => {
      socket.destroy();
      resolve(true);
    });
    socket.once('error', (error) => resolve(!DEAD_PROCESS_CODES.includes(errnoOf(error))));
  });
}
