/**
 * Writes a compacted copy of an open data file in a child process.
 *
 * LMDB reuses no pages while a copy reads its snapshot, so the data file grows quickly, and a copy
 * must be able to stop before the disk is full. LMDB cannot interrupt a copy, but a process can be
 * killed.
 *
 * The child opens the data file read-only, and never opens LMDB's lock file. It therefore cannot
 * affect a writer, even if it outlives its parent. Without the lock file, the writer does not know of
 * the child's snapshot, so the caller must hold a read transaction until the child has exited. That
 * transaction preserves the pages of its own snapshot and of every later one.
 *
 * A private lock file would not work. It keeps the transaction id from when the file was opened, so
 * the copy's header could be older than its pages.
 *
 * Only the orderer completes the copy's headers and renames it, so a child that outlives the
 * orderer leaves no valid backup.
 *
 * LMDB does not read the newest header atomically, with or without its lock file. If the child is
 * suspended within those few instructions for two or more commits, the backup can fail, or have a
 * header that does not match its pages. `cairn verify --data` reports that mismatch, and
 * `cairn orderer restore` salvages the backup. No test reproduces this race.
 */
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { existsSync } from 'node:fs';
import { createRequire } from 'node:module';
import { openSafeFiles } from '@cairn/platform/files';
import { DATA_FILE, LMDB_FILE_ACCESS } from './lmdb-file.ts';

/** Flags of `mdb_env_open`. Only the native class of lmdb-js accepts `MDB_NOLOCK`. */
const MDB_RDONLY = 0x2_0000;
const MDB_NOLOCK = 0x40_0000;
const COPIED_MESSAGE = 'copied';

/**
 * Inline JavaScript, so that the child runs the same from sources, builds and bundles. Its standard
 * input ends if the parent dies.
 *
 * The child reports its result on standard output, and always ends by killing itself. A normal exit
 * waits for a running copy, and can deadlock with V8's compiler threads (nodejs/node#54918).
 */
const CHILD_SOURCE = `
const { lmdbPath, from, to, mapBytes } = JSON.parse(process.argv[1]);
const end = () => process.kill(process.pid, 'SIGKILL');
process.stdin.on('close', end).resume();
(async () => {
  const environment = new (require(lmdbPath).nativeAddon.Env)();
  const options = { path: from, mapSize: mapBytes, keyBytes: Buffer.alloc(4096) };
  environment.open(options, ${MDB_RDONLY | MDB_NOLOCK}, 0);
  // Garbage collection would close the environment during the copy.
  globalThis.environment = environment;
  await require('node:util').promisify(environment.copy).call(environment, to, true);
})()
  .then(() => '${COPIED_MESSAGE}', (error) => error.message)
  .then((result) => process.stdout.write(result, end));`;

export interface CopyRequest {
  /** A data directory in which this process holds a read transaction. */
  readonly from: string;
  /** An empty directory. */
  readonly to: string;
  readonly mapBytes: number;
  readonly signal: AbortSignal;
}

/** Settles only after the child has exited. If cancelled, rejects with the signal's reason. */
export async function copyInChildProcess(request: CopyRequest): Promise<void> {
  const { from, to, mapBytes, signal } = request;
  signal.throwIfAborted();
  const lmdbPath = createRequire(import.meta.url).resolve('lmdb');
  const files = openSafeFiles(from, { ...LMDB_FILE_ACCESS, names: [DATA_FILE] });
  // An upgrade may have deleted this Node.js. Linux can still start it through the running process.
  const isInstalled = existsSync(process.execPath);
  const node = isInstalled ? process.execPath : '/proc/self/exe';
  let result = '';
  try {
    const input = { lmdbPath, from: files.directory, to, mapBytes };
    const child = spawn(node, ['--eval', CHILD_SOURCE, JSON.stringify(input)], {
      stdio: ['pipe', 'pipe', 'ignore'],
      // The parent's options may load instrumentation, or open a debugger port.
      env: { ...process.env, NODE_OPTIONS: '' },
    });
    // A child that could not be started has no streams, and emits an error.
    child.stdout?.setEncoding('utf8').on('data', (text: string) => (result += text));
    const kill = (): void => void child.kill('SIGKILL');
    signal.addEventListener('abort', kill);
    const [exitCode, signalName] = await once(child, 'close').finally(() =>
      signal.removeEventListener('abort', kill),
    );
    signal.throwIfAborted();
    if (result === COPIED_MESSAGE) return;
    throw new Error(result || `the copying process exited with ${signalName ?? exitCode}`);
  } catch (cause) {
    if (isInstalled || signal.aborted || result !== '') throw cause;
    const message = `the orderer's Node.js (${process.execPath}) is no longer installed. Restart the orderer, and run the backup again`;
    throw new Error(message, { cause });
  } finally {
    files.close();
  }
}
