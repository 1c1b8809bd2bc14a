/** Opens and creates files. The owner or mode of a file changes only when the file is created. */
import {
  closeSync,
  constants,
  fchmodSync,
  fchownSync,
  fstatSync,
  lstatSync,
  mkdtempSync,
  openSync,
  realpathSync,
  rmSync,
  type Stats,
  statSync,
  symlinkSync,
} from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { attempt, errnoOf, FileError, ignoreUnsupported, systemReason } from './errors.ts';
import { isRoot, needsPinning, O_PATH, resolveLinks, untrustedLink, withEntry } from './links.ts';

const { O_APPEND, O_CREAT, O_EXCL, O_NOFOLLOW, O_RDONLY, O_RDWR, O_TRUNC, O_WRONLY } = constants;

/** These flags mean the same as in `fs.open`. */
const FLAGS = {
  r: O_RDONLY,
  /** Bypasses the page cache, except on macOS. Buffers and offsets must be aligned to sectors. */
  'r-direct': O_RDONLY | (constants.O_DIRECT ?? 0),
  'r+': O_RDWR,
  /** On Linux, each write returns only when it is durable. */
  'r+-synced': O_RDWR | constants.O_DSYNC,
  w: O_WRONLY | O_CREAT | O_TRUNC,
  wx: O_WRONLY | O_CREAT | O_EXCL,
  a: O_WRONLY | O_CREAT | O_APPEND,
  /** Neither opening nor writing waits for the reader of a pipe. Windows has no such flag. */
  'a-nonblocking': O_WRONLY | O_CREAT | O_APPEND | (constants.O_NONBLOCK ?? 0),
  'a+': O_RDWR | O_CREAT | O_APPEND,
};

/** Runs `work`, and closes the descriptor even if it throws. */
export function withDescriptor<Result>(descriptor: number, work: (descriptor: number) => Result) {
  try {
    return work(descriptor);
  } finally {
    closeSync(descriptor);
  }
}

/** Returns false if this user or this file system cannot change the attribute. */
function trySet(set: () => void): boolean {
  try {
    set();
    return true;
  } catch (error) {
    if (!['EPERM', 'EACCES'].includes(errnoOf(error))) ignoreUnsupported(error);
    return false;
  }
}

/** Gives a file that this process created the owner and mode of `model`. */
export function copyAttributes(descriptor: number, { uid, gid, mode }: Stats): void {
  trySet(() => fchmodSync(descriptor, mode & 0o777));
  if (!trySet(() => fchownSync(descriptor, uid, gid))) {
    trySet(() => fchownSync(descriptor, -1, gid));
  }
}

/**
 * If root created the entry, changes its owner to the owner of the parent directory, who will need
 * to use the entry.
 */
export function inheritOwner(descriptor: number, path: string): void {
  const { uid, gid } = statSync(dirname(path));
  if (isRoot() && uid !== 0) trySet(() => fchownSync(descriptor, uid, gid));
}

/**
 * Creates a file at a path that `pinEntry` returned. If `model` is given, the new file gets the
 * owner and mode of `model`.
 */
export function createEntry(path: string, mode: number, model?: Stats, flags = FLAGS.wx): number {
  const descriptor = openSync(path, flags | O_EXCL, model === undefined ? mode : 0o600);
  try {
    if (model === undefined) inheritOwner(descriptor, path);
    else copyAttributes(descriptor, model);
    return descriptor;
  } catch (error) {
    closeSync(descriptor);
    throw error;
  }
}

/** Returns a file descriptor. The caller is responsible for syncing the file and its directory. */
export function openFile(path: string, flags: keyof typeof FLAGS, mode = 0o666): number {
  const verb = flags === 'r' || flags === 'r-direct' ? 'read' : 'write';
  return attempt(verb, path, () => openWithFlags(path, FLAGS[flags], mode));
}

/** Opens a file that a command reads. Throws the system's error, not a `FileError`. */
export function openInput(path: string): number {
  try {
    return openWithFlags(isRoot() ? resolveLinks(path, { isInput: true }) : path, O_RDONLY, 0);
  } catch (error) {
    // Report the path that the caller passed instead of the internal `/proc/self/fd` path.
    const { path: pinned = path, message } = error as NodeJS.ErrnoException;
    throw Object.assign(error as Error, { path, message: message.replace(pinned, () => path) });
  }
}

function openWithFlags(path: string, flags: number, mode: number): number {
  if (!isRoot()) return openSync(path, flags, mode);
  const target = resolveLinks(path);
  return withEntry(target, (pinned) => {
    const present = lstatSync(pinned, { throwIfNoEntry: false });
    if (present === undefined && (flags & O_CREAT) !== 0) {
      return createEntry(pinned, mode, undefined, flags);
    }
    const { uid } = statSync(dirname(pinned));
    const isHardLink = present?.isFile() === true && present.nlink > 1 && present.uid !== uid;
    if (isHardLink && uid !== 0 && flags !== O_RDONLY) throw untrustedLink(path);
    return openSync(pinned, target.startsWith('/proc/') ? flags : flags | O_NOFOLLOW, mode);
  });
}

/** A container with a read-only root file system can usually still write to /dev/shm. */
function createStandInDirectory(directory: string): string {
  let cause: unknown;
  for (const parent of [tmpdir(), '/dev/shm']) {
    try {
      return mkdtempSync(join(parent, 'cairn-'));
    } catch (error) {
      cause ??= error;
    }
  }
  const message = `This command needs a temporary directory to open ${directory} safely, but cannot write to ${tmpdir()}: ${systemReason(cause)}. Set TMPDIR to a writable directory.`;
  throw new FileError(message, { cause });
}

/**
 * Lets a library such as LMDB open files by name without following another user's links. `open`
 * receives a directory that contains the named files, and must open them before it returns.
 */
export function withSafeFiles<Result>(
  directory: string,
  files: NamedFiles,
  open: (directory: string) => Result,
): Result {
  const safe = openSafeFiles(directory, files);
  try {
    return open(safe.directory);
  } finally {
    safe.close();
  }
}

interface NamedFiles {
  readonly names: readonly string[];
  readonly mode: number;
  /** Keeps any other file that the library creates, such as a lock file, out of the directory. */
  readonly isIsolated?: boolean;
}

/** Like `withSafeFiles`, but the directory is valid until `close`, also in a child process. */
export function openSafeFiles(directory: string, { names, mode, isIsolated }: NamedFiles) {
  const unchanged = { directory, close: (): void => {} };
  if (!isRoot() && !isIsolated) return unchanged;
  const paths = names.map((name) => resolveLinks(join(directory, name)));
  const isPinned = needsPinning(resolveLinks(directory));
  if (!isPinned && !isIsolated) return unchanged;
  const standIn = createStandInDirectory(directory);
  const descriptors: number[] = [];
  const close = (): void => {
    for (const descriptor of descriptors) closeSync(descriptor);
    rmSync(standIn, { recursive: true });
  };
  try {
    for (const [at, path] of paths.entries()) {
      if (!isPinned) {
        symlinkSync(path, join(standIn, names[at]!));
        continue;
      }
      try {
        if (!isIsolated) closeSync(openFile(path, 'wx', mode));
      } catch (error) {
        // On read-only media, skip a missing lock file. The library then creates it in the
        // temporary directory.
        if (errnoOf(error) === 'EROFS') continue;
        if (errnoOf(error) !== 'EEXIST') throw error;
      }
      const descriptor = openWithFlags(path, O_PATH, mode);
      descriptors.push(descriptor);
      if (!fstatSync(descriptor).isFile()) throw untrustedLink(path);
      symlinkSync(`${realpathSync('/proc/self/fd')}/${descriptor}`, join(standIn, names[at]!));
    }
    return { directory: standIn, close };
  } catch (error) {
    close();
    throw error;
  }
}
