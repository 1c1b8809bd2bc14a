/**
 * A temporary directory for a benchmark. A small shell script removes it when the benchmark exits
 * for any reason.
 *
 * By default, it is next to the build output, because the system's temporary directory may be in
 * memory, which would invalidate disk measurements.
 */
import { spawn } from 'node:child_process';
import { mkdirSync, mkdtempSync } from 'node:fs';
import { join, resolve } from 'node:path';

export interface Folder {
  readonly path: string;
  /** Removes the directory. Stop the processes that write to it first. */
  remove(): Promise<void>;
}

/**
 * The script waits briefly before removing the directory. If the benchmark was killed, that gives
 * the guard scripts of its processes time to stop them.
 */
const guardScript = `
  trap '' INT TERM HUP
  cat > /dev/null
  sleep 0.5
  rm -rf "$1"
`;

export function makeFolder(parent: string): Folder {
  mkdirSync(parent, { recursive: true });
  const path = mkdtempSync(join(resolve(parent), 'cairn-bench-'));
  const guard = spawn('/bin/sh', ['-c', guardScript, 'guard', path], {
    stdio: ['pipe', 'ignore', 'ignore'],
    detached: true,
  });
  const ended = new Promise<void>((resolve) => guard.once('exit', () => resolve()));
  return {
    path,
    remove: () => {
      guard.stdin?.end();
      return ended;
    },
  };
}
