/**
 * Writes files atomically, and gives files that root creates to the user who will need them.
 *
 * A file is written under a temporary name and then renamed. The next process that writes the same
 * file deletes any temporary file left by a killed process.
 */
import {
  existsSync,
  lchownSync,
  readdirSync,
  realpathSync,
  renameSync,
  rmSync,
  statSync,
  writeFileSync,
} from 'node:fs';
import { basename, dirname, join } from 'node:path';

export interface WholeFileOptions {
  readonly mode?: number;
  /** Whether to sync the content to disk before the rename. */
  readonly flush?: boolean;
}

/** Replaces the file atomically. If `path` is a symbolic link, the link's target is replaced. */
export function writeWhole(
  path: string,
  content: string | Uint8Array,
  { mode = 0o644, flush = false }: WholeFileOptions = {},
): void {
  const target = existsSync(path) ? realpathSync(path) : path;
  const temporary = `${target}.${process.pid}.tmp`;
  removeStaleTemporaries(target);
  const write = (): void => {
    writeFileSync(temporary, content, { mode, flush });
    giveTo(existsSync(target) ? target : dirname(target), temporary);
    renameSync(temporary, target);
  };
  try {
    try {
      write();
    } catch (error) {
      // A process in another container cannot see this pid, and may have deleted the file as stale.
      if ((error as NodeJS.ErrnoException).code !== 'ENOENT') throw error;
      write();
    }
  } catch (error) {
    rmSync(temporary, { force: true });
    throw error;
  }
}

function removeStaleTemporaries(target: string): void {
  const folder = dirname(target);
  const start = `${basename(target)}.`;
  for (const name of namesIn(folder)) {
    const pid = /^(\d+)\.tmp$/.exec(name.startsWith(start) ? name.slice(start.length) : '')?.[1];
    if (pid !== undefined && !isOtherLiveProcess(Number(pid)))
      rmSync(join(folder, name), { force: true });
  }
}

/** Returns whether a process other than this one is running with this pid. */
function isOtherLiveProcess(pid: number): boolean {
  if (pid === process.pid) return false;
  try {
    process.kill(pid, 0);
    return true;
  } catch (error) {
    return (error as NodeJS.ErrnoException).code !== 'ESRCH';
  }
}

/** Lists a directory. Returns an empty list if the directory cannot be read. */
export function namesIn(folder: string): readonly string[] {
  try {
    return readdirSync(folder);
  } catch {
    return [];
  }
}

const isSuperuser = (): boolean => process.getuid?.() === 0;

/** When running as root, changes the owner of `paths` to the owner of `model`. */
export function giveTo(model: string, ...paths: readonly string[]): void {
  if (!isSuperuser()) return;
  const { uid, gid } = statSync(model);
  if (uid === 0) return;
  for (const path of paths) {
    try {
      lchownSync(path, uid, gid);
    } catch {
      // Some file systems and containers forbid changing the owner. On those, root has no more
      // rights than the owner.
    }
  }
}

/** When running as root in another user's directory, gives all of its contents to that user. */
export function giveToOwner(directory: string): void {
  if (!isSuperuser() || statSync(directory).uid === 0) return;
  const names = readdirSync(directory, { recursive: true, encoding: 'utf8' });
  giveTo(directory, ...names.map((name) => join(directory, name)));
}
