/** What the system says of files with secrets: who else can read them, and whether they were replaced. */
import { statSync } from 'node:fs';

interface Stats {
  readonly mode: number;
  readonly uid: number;
}

/**
 * As in OpenSSH, the group of a file counts only if the file is this user's own: a seed that root
 * provides (a Kubernetes secret, a systemd credential) is readable by a group, or by an access list
 * that looks like one, because this process could not read it otherwise.
 */
function isExposed({ mode, uid }: Stats): boolean {
  const isOwn = uid === process.getuid?.();
  return process.platform !== 'win32' && (mode & (isOwn ? 0o077 : 0o027)) !== 0;
}

/** Null if only its owner can read the file; otherwise a sentence with the remedy. */
export function exposureOf(path: string, stats: Stats = statSync(path)): string | null {
  if (!isExposed(stats)) return null;
  const mode = (stats.mode & 0o777).toString(8);
  return `The key file ${path} can be read by other users (mode ${mode}); run: chmod 600 ${path}`;
}

/** A container that has only this file mounted keeps it when it is replaced outside. */
export const wasReplaced = (path: string): boolean =>
  statSync(path, { throwIfNoEntry: false })?.nlink === 0;
