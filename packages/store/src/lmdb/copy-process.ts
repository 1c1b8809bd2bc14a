/**
 * Writes a compacted copy of an open data file in a child process.
 *
 * LMDB reuses no pages while a copy reads its snapshot, so the data file grows quickly, and a copy
 * must be able to stop before the disk is full. LMDB cannot interrupt a copy, but a process can be
 * killed. A killed process stays in LMDB's table of readers, so the caller must call `readerCheck`.
 */
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { createRequire } from 'node:module';
import { openSafeFiles } from '@cairn/platform/files';
import { LMDB_FILE_ACCESS, lmdbOptions } from './lmdb-file.ts';

/**
 * Inline JavaScript, so that the child runs the same from sources, builds and bundles. Its standard
 * input ends if the parent dies. `process.exit` would wait for the copy, so the child kills itself.
 */
const PROGRAM = `
const { lmdbPath, from, to, options } = JSON.parse(process.argv[1]);
process.stdin.on('close', () => process.kill(process.pid, 'SIGKILL')).resume();
(async () => {
  const database = require(lmdbPath).open(from, options);
  await database.backup(to, true).finally(() => database.close());
})().then(
  () => process.exit(0),
  (error) => process.stdout.write(error.message, () => process.exit(1)),
);`;

export interface CopyRequest {
  /** A data directory that this process has open. */
  readonly from: string;
  /** An empty directory. */
  readonly to: string;
  readonly mapBytes: number;
  readonly signal: AbortSignal;
}

/** Settles only after the child has exited. If cancelled, rejects with the signal's reason. */
export async function copyInChildProcess({ from, to, mapBytes, signal }: CopyRequest) {
  signal.throwIfAborted();
  const lmdbPath = createRequire(import.meta.url).resolve('lmdb');
  const files = openSafeFiles(from, LMDB_FILE_ACCESS);
  try {
    const input = { lmdbPath, from: files.directory, to, options: lmdbOptions(mapBytes, true) };
    const child = spawn(process.execPath, ['--eval', PROGRAM, JSON.stringify(input)], {
      stdio: ['pipe', 'pipe', 'ignore'],
      // The parent's options may load instrumentation, or open a debugger port.
      env: { ...process.env, NODE_OPTIONS: '' },
    });
    let message = '';
    // A child that could not be started has no streams, and reports an error below.
    child.stdout?.on('data', (text) => (message += text));
    const kill = (): void => void child.kill('SIGKILL');
    signal.addEventListener('abort', kill);
    const [exitCode, signalName] = await once(child, 'close').finally(() =>
      signal.removeEventListener('abort', kill),
    );
    signal.throwIfAborted();
    if (exitCode === 0) return;
    throw new Error(message || `the copying process exited with ${signalName ?? exitCode}`);
  } finally {
    files.close();
  }
}
