/**
 * A temporary directory that cannot outlive the test: a small shell removes it when the test process
 * exits, even after SIGKILL. The shell first copies the end of each log file to `TEST_LOGS` (see
 * runner/setup.ts), and repeats the removal while dying processes are still writing.
 */
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdtempSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';

export interface GuardedDirectory {
  readonly path: string;
  remove(): Promise<void>;
}

const guardScript = `
  cat >/dev/null
  if [ -n "$TEST_LOGS" ]; then
    find "$1" -maxdepth 4 -type f -name '*.log' -exec sh -c \\
      'mkdir -p "$0" && for log; do tail -c 4000000 "$log" >>"$0/\${log##*/}"; done' \\
      "$TEST_LOGS/\${1##*/}" {} +
  fi
  for attempt in 1 2 3 4 5; do
    [ -n "$2" ] && pkill -KILL -f "$1/"
    rm -rf "$1" && [ ! -e "$1" ] && exit
    sleep 0.2
  done
`;

/**
 * With `hasDetached`, it also kills the processes whose command line mentions the directory. A
 * detached cluster needs this, because its processes have no guard of their own.
 */
export function makeGuardedDirectory(
  prefix: string,
  { hasDetached = false, parent = tmpdir() } = {},
): GuardedDirectory {
  const path = mkdtempSync(join(parent, prefix));
  const words = ['-c', guardScript, 'guard', path, hasDetached ? 'detached' : ''];
  const guard = spawn('/bin/sh', words, { stdio: ['pipe', 'ignore', 'ignore'], detached: true });
  const ended = once(guard, 'exit');
  return {
    path,
    remove: async () => {
      guard.stdin?.end();
      await ended;
    },
  };
}
