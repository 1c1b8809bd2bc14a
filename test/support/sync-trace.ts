/** Analyzes a process's system calls to find the changes that a power failure could undo. */

import { spawnSync } from 'node:child_process';
import { dirname } from 'node:path';
import { hasProgram } from './programs.ts';

export const canTrace =
  hasProgram('strace') && spawnSync('strace', ['-qq', '-o', '/dev/null', 'true']).status === 0;

const CALLS =
  '/^(open(at)?|p?writev?(64)?|ftruncate|copy_file_range|f(data)?sync|(rename|mkdir|(un|sym)?link)(at2?)?|rmdir)$';

/** The options of strace. The traced process keeps its pid, and its child processes are not traced. */
export const traceOptions = (file: string): string[] => [
  ...['-D', '-f', '-y', '-qq', '-b', 'execve', '-s', '0', '-e', 'status=successful'],
  ...['-e', `trace=${CALLS}`, '-o', file],
];

/**
 * Locks, logs and process records are deliberately not synced. Nor is `open.stamp`, because its loss
 * only makes the next start check the whole data file.
 */
const TRANSIENT = /\/(\.?lock|run|logs)(\/|$)|\/(lock\.mdb|open(\.stamp)?)$|\.log$/;

export interface SyncReport {
  /** The files under `root` that were written, by their final names. */
  readonly written: readonly string[];
  readonly problems: readonly string[];
}

/**
 * Checks that a file is synced before it is renamed, and that all files and directories under
 * `root` are synced whenever the process writes to standard output, and at the end of the trace.
 */
export function checkSyncs(trace: string, root: string, checksOutput = true): SyncReport {
  const isKept = (path = ''): boolean => path.startsWith(`${root}/`) && !TRANSIENT.test(path);
  const unsynced = new Set<string>();
  const written = new Set<string>();
  const problems = new Set<string>();
  const changeEntry = (path = ''): void => void (isKept(path) && unsynced.add(dirname(path)));
  const requireSynced = (when: string): void => {
    for (const path of unsynced) problems.add(`${path} is not synced ${when}`);
  };
  for (const line of trace.split('\n')) {
    const [, call = '', rest = ''] = /^\d+ +(\w+)\((.*)/.exec(line) ?? [];
    const files = [...rest.matchAll(/\d+<([^>]*)>/g)].map(([, path]) => path);
    const [first = '', second = ''] = [...rest.matchAll(/"([^"]*)"/g)].map(([, path]) => path);
    if (call.startsWith('open')) {
      if (rest.includes('O_EXCL') || rest.includes('O_APPEND')) changeEntry(files.at(-1));
    } else if (call.endsWith('sync')) {
      unsynced.delete(files[0]!);
    } else if (/write|truncate|copy/.test(call)) {
      const path = (call === 'copy_file_range' ? files[1] : files[0]) ?? '';
      if (checksOutput && rest.startsWith('1<')) requireSynced('when the result is printed');
      if (!isKept(path)) continue;
      written.add(path);
      // The store's own tests trace the data files that LMDB has open.
      if (!/(?<!\.part)\/data\.mdb$/.test(path)) unsynced.add(path);
    } else if (call.startsWith('rename')) {
      if (unsynced.delete(first)) problems.add(`${second} is renamed before it is synced`);
      if (written.delete(first)) written.add(second);
      changeEntry(first);
      changeEntry(second);
    } else if (/^(unlink|rmdir)/.test(call)) {
      unsynced.delete(first);
      changeEntry(first);
    } else {
      changeEntry(second || first);
    }
  }
  requireSynced('at the end');
  return {
    written: [...written].map((path) => path.slice(root.length + 1)),
    problems: [...problems],
  };
}
