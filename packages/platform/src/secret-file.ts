/** Checks whether a secret file is readable by other users or has been replaced. */
import { statSync } from 'node:fs';
import { isWindows } from './system.ts';

interface Stats {
  readonly mode: number;
  readonly uid: number;
}

/**
 * Returns whether other users can access the file. As in OpenSSH, group permissions count only if
 * this user owns the file. A seed that root provides, such as a Kubernetes secret or a systemd
 * credential, must be readable through a group (or an ACL that looks like one), or this process
 * could not read it.
 */
function isExposed({ mode, uid }: Stats): boolean {
  const isOwn = uid === process.getuid?.();
  return !isWindows() && (mode & (isOwn ? 0o077 : 0o027)) !== 0;
}

/** Returns a warning with the fix if other users can read the file, and null otherwise. */
export function exposureOf(path: string, stats: Stats = statSync(path)): string | null {
  if (!isExposed(stats)) return null;
  const mode = (stats.mode & 0o777).toString(8);
  return `The key file ${path} can be read by other users (mode ${mode}); run: chmod 600 ${path}`;
}

/**
 * Detects a file that was replaced on the host. A container that mounts only that file continues to
 * see the old, unlinked file.
 */
export const wasReplaced = (path: string): boolean =>
  statSync(path, { throwIfNoEntry: false })?.nlink === 0;
