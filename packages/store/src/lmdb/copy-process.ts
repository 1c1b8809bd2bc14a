/**
 * Writes a compacted copy of an open data file in a child process.
 *
 * LMDB reuses no pages while a copy reads its snapshot, so the data file grows quickly, and a copy
 * must be able to stop before the disk is full. LMDB cannot interrupt a copy, but a process can be
 * killed. A killed process stays in LMDB's table of readers, so the caller must call `readerCheck`.
 *
 * No transaction may commit while the child opens the file. Even for a reader, `mdb_env_open2` of
 * lmdb-js copies the transaction id from the file's header to the shared lock file, without a lock.
 * After a commit in between, the writer would continue from an older id, and lose or overwrite data.
 */
import { type ChildProcess, spawn } from 'node:child_process';
import { once } from 'node:events';
import { existsSync } from 'node:fs';
import { createRequire } from 'node:module';
import { createInterface } from 'node:readline';
import { openSafeFiles } from '@cairn/platform/files';
import { LMDB_FILE_ACCESS, lmdbOptions } from './lmdb-file.ts';
import { startWriteTimeout } from './write-errors.ts';

const LOADED_MESSAGE = 'loaded';
const OPENED_MESSAGE = 'opened';
const COPIED_MESSAGE = 'copied';

/**
 * Inline JavaScript, so that the child runs the same from sources, builds and bundles. Its standard
 * input gives it permission to open the file, and ends if the parent dies.
 *
 * The child reports its result on standard output, and always ends by killing itself. A normal exit
 * waits for a running copy, and can deadlock with V8's compiler threads (nodejs/node#54918).
 */
const CHILD_SOURCE = `
const { lmdbPath, from, to, options } = JSON.parse(process.argv[1]);
const end = () => process.kill(process.pid, 'SIGKILL');
process.stdin.on('close', end);
(async () => {
  const { open } = require(lmdbPath);
  console.log('${LOADED_MESSAGE}');
  await new Promise((resolve) => process.stdin.on('data', resolve));
  const database = open(from, options);
  console.log('${OPENED_MESSAGE}');
  await database.backup(to, true);
})()
  .then(() => '${COPIED_MESSAGE}', (error) => error.message)
  .then((result) => process.stdout.write(result, end));`;

export interface CopyRequest {
  /** A data directory that this process has open. */
  readonly from: string;
  /** An empty directory. */
  readonly to: string;
  readonly mapBytes: number;
  readonly signal: AbortSignal;
  /** How long the child may delay transactions. It excludes the child's startup and the copying. */
  readonly openTimeoutMs: number;
  /** Runs `work` after the current transaction, and delays the next one until `work` has finished. */
  readonly betweenTransactions: (work: () => Promise<void>) => Promise<void>;
}

/** Settles only after the child has exited. If cancelled, rejects with the signal's reason. */
export async function copyInChildProcess(request: CopyRequest): Promise<void> {
  const { from, to, mapBytes, signal } = request;
  signal.throwIfAborted();
  const lmdbPath = createRequire(import.meta.url).resolve('lmdb');
  const files = openSafeFiles(from, LMDB_FILE_ACCESS);
  // An upgrade may have deleted this Node.js. Linux can still start it through the running process.
  const isInstalled = existsSync(process.execPath);
  const node = isInstalled ? process.execPath : '/proc/self/exe';
  let result = '';
  try {
    const input = { lmdbPath, from: files.directory, to, options: lmdbOptions(mapBytes, true) };
    const child = spawn(node, ['--eval', CHILD_SOURCE, JSON.stringify(input)], {
      stdio: ['pipe', 'pipe', 'ignore'],
      // The parent's options may load instrumentation, or open a debugger port.
      env: { ...process.env, NODE_OPTIONS: '' },
    });
    superviseChild(child, request, (text) => (result ||= text));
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

/** Lets the child open the file between two transactions, and reports its result. */
function superviseChild(
  child: ChildProcess,
  { betweenTransactions, openTimeoutMs }: CopyRequest,
  onResult: (text: string) => void,
): void {
  const { stdin, stdout } = child;
  // A child that could not be started has no streams, and emits an error.
  if (!stdin || !stdout) return;
  // The caller reports a child that has exited.
  stdin.on('error', () => {});
  const stop = (reason: string): void => {
    onResult(reason);
    child.kill('SIGKILL');
  };
  const openedOrExited = new Promise<void>((resolve) => {
    child.once('exit', () => resolve());
    createInterface(stdout).on('line', (line) => {
      if (line === LOADED_MESSAGE) betweenTransactions(letOpen).catch((error) => stop(`${error}`));
      else if (line === OPENED_MESSAGE) resolve();
      else onResult(line);
    });
  });
  const letOpen = async (): Promise<void> => {
    const cancelTimeout = startWriteTimeout(openTimeoutMs, () =>
      stop(`the copying process did not open the data file in ${openTimeoutMs / 1_000} s`),
    );
    stdin.write('\n');
    await openedOrExited;
    cancelTimeout();
  };
}
