/**
 * Keeps root from following links that another user controls, who could otherwise make root
 * overwrite, delete or give away any file.
 *
 * A check alone is not enough, because the user can swap a directory for a link after the check. On
 * Linux, root therefore opens the directory, and accesses its entries through `/proc/self/fd`.
 */

import {
  closeSync,
  constants,
  lstatSync,
  openSync,
  readlinkSync,
  type Stats,
  statSync,
} from 'node:fs';
import { basename, dirname, isAbsolute, join, resolve } from 'node:path';
import { isLinux } from '../system.ts';
import { FileError } from './errors.ts';

const WRITABLE_BY_OTHERS = 0o022;
const STICKY = 0o1000;
/**
 * Linux's flag for a descriptor that only names a file. It needs no read permission, and closing it
 * releases no file locks.
 */
export const O_PATH = 0o10_000_000;

export const isRoot = (): boolean => process.geteuid?.() === 0;

/** Returns whether a user other than root can replace root's entries in the directory. */
function isWritableByOthers(directory: string): boolean {
  const { uid, mode } = statSync(directory);
  return uid !== 0 || ((mode & WRITABLE_BY_OTHERS) !== 0 && (mode & STICKY) === 0);
}

const hasSharedPart = (directory: string): boolean =>
  isWritableByOthers(directory) ||
  (dirname(directory) !== directory && hasSharedPart(dirname(directory)));

/** Returns whether root must access this resolved directory through a file descriptor. */
export const needsPinning = (directory: string): boolean =>
  isRoot() && isLinux() && hasSharedPart(directory);

export const pathOfDescriptor = (descriptor: number): string => `/proc/self/fd/${descriptor}`;

/** Returns whether a resolved path names an open file, as /dev/stdout does. */
export const isDescriptorPath = (path: string): boolean =>
  /^\/(dev|proc\/\d+(\/task\/\d+)?)\/fd\/\d+$/.test(path);

export const untrustedLink = (path: string): FileError =>
  new FileError(
    `${path} is a link in a directory that another user can write to, so root does not follow it. Remove the link, or run the command as that user.`,
  );

function mayFollow(directory: string, link: Stats, target: Stats | undefined): boolean {
  const { uid, mode } = statSync(directory);
  const controller = uid || ((mode & WRITABLE_BY_OTHERS) === 0 ? 0 : link.uid);
  // In a user namespace, /proc appears to belong to another user.
  if ((controller === 0 && !isWritableByOthers(directory)) || directory === '/proc') return true;
  // Allow only links to directories, because a data directory can be a link to another disk.
  // Following such a link is safe if root created it, or if the target belongs to the user who
  // controls the link and could therefore already modify the target.
  if (target?.isDirectory() !== true) return false;
  return controller === 0 || target.uid === controller || (link.uid === 0 && target.uid !== 0);
}

/**
 * Returns the absolute path with all symbolic links resolved. The path does not have to exist. When
 * running as root, throws if the path contains a link that another user controls. With `isInput`,
 * two more kinds of link are allowed: a link that root created, as in a Kubernetes volume, and a
 * user's link to that user's own file.
 */
export function resolveLinks(path: string, { isInput = false } = {}): string {
  if (dirname(path) === path) return resolve(path);
  const directory = resolveLinks(dirname(path), { isInput });
  const entry = join(directory, basename(path));
  const own = lstatSync(entry, { throwIfNoEntry: false });
  if (own?.isSymbolicLink() !== true) return entry;
  // This throws if the links form a loop.
  statSync(entry, { throwIfNoEntry: false });
  const text = readlinkSync(entry);
  // The link can be replaced at any moment. The check must apply to the link that was read.
  const { ino, uid } = lstatSync(entry);
  if (ino !== own.ino || uid !== own.uid) return resolveLinks(path, { isInput });
  // A descriptor stands for an open file, which may have no name, and is not the same as that name.
  const hasNoPath = isDescriptorPath(entry) && !statSync(entry).isDirectory();
  const next = isAbsolute(text) ? text : `${directory}/${text}`;
  const resolved = hasNoPath ? entry : resolveLinks(next, { isInput });
  const target = (hasNoPath ? statSync : lstatSync)(resolved, { throwIfNoEntry: false });
  const isHarmless = isInput && (own.uid === 0 || own.uid === target?.uid);
  if (isRoot() && !isHarmless && !mayFollow(directory, own, target)) throw untrustedLink(entry);
  return resolved;
}

export interface PinnedEntry {
  /** A path to the entry in which no other user can replace a directory with a link. */
  readonly path: string;
  release(): void;
}

/**
 * Prevents another user from replacing the directory that contains `path` with a link, by holding
 * the directory open. This applies only to root on Linux, and only if other users can write to the
 * directory or an ancestor. If the last component of `path` is a link, it is not resolved.
 */
export function pinEntry(path: string): PinnedEntry {
  const directory = resolveLinks(dirname(path));
  if (!needsPinning(directory)) return { path: join(directory, basename(path)), release: () => {} };
  const descriptor = openSync(directory, O_PATH | constants.O_DIRECTORY);
  const release = (): void => closeSync(descriptor);
  const pinned = pathOfDescriptor(descriptor);
  if (readlinkSync(pinned) === directory) return { path: join(pinned, basename(path)), release };
  release();
  throw untrustedLink(directory);
}

export function withEntry<Result>(path: string, work: (pinned: string) => Result): Result {
  const entry = pinEntry(path);
  try {
    return work(entry.path);
  } finally {
    entry.release();
  }
}
