/** Checks whether a secret file is readable by other users or has been replaced. */
import { constants, type Stats, statSync } from 'node:fs';
import { accessErrorOf, errnoOf } from './files/errors.ts';
import { isWindows } from './system.ts';

type Ownership = Pick<Stats, 'mode' | 'uid'>;

const isOnReadOnlyMount = (path: string): boolean =>
  errnoOf(accessErrorOf(path, constants.W_OK)) === 'EROFS';

/**
 * Returns a warning with the fix if other users can access the file, and null otherwise.
 *
 * As in OpenSSH, a group may read the file only if it is provided to this user, as a Kubernetes
 * secret or a systemd credential is. Such a file belongs to another user, or is mounted read-only,
 * and its group (or an ACL that looks like one) is how the provider grants access.
 */
export function exposureOf(path: string, { mode, uid }: Ownership = statSync(path)): string | null {
  if (isWindows() || (mode & 0o077) === 0) return null;
  const isMounted = isOnReadOnlyMount(path);
  const isProvided = isMounted || uid !== process.getuid?.();
  if (isProvided && (mode & 0o027) === 0) return null;
  const fact = `The key file ${path} can be read by other users (mode ${(mode & 0o777).toString(8)})`;
  const canChange = !isProvided || (!isMounted && process.getuid?.() === 0);
  // Kubernetes sets this mode on a writable volume each time that it applies `fsGroup`.
  const remount =
    (mode & 0o777) === 0o660
      ? '. In Kubernetes, first set "fsGroupChangePolicy: OnRootMismatch"'
      : '';
  if (canChange) return `${fact}${remount}; run: chmod 600 ${path}`;
  return `${fact}. Provide it with mode 440 or 400. For a Kubernetes Secret, set "defaultMode: 0440" and the pod's fsGroup.`;
}

/**
 * Detects a file that was replaced on the host. A container that mounts only that file continues to
 * see the old, unlinked file.
 */
export const wasReplaced = (path: string): boolean =>
  statSync(path, { throwIfNoEntry: false })?.nlink === 0;
