/** Creates, replaces, moves and deletes small files and directories, synchronously and durably. */
import { randomBytes } from 'node:crypto';
import {
  constants,
  existsSync,
  fsyncSync,
  ftruncateSync,
  linkSync,
  lstatSync,
  mkdirSync,
  openSync,
  readdirSync,
  renameSync,
  rmdirSync,
  rmSync,
  statSync,
  symlinkSync,
  unlinkSync,
  writeFileSync,
} from 'node:fs';
import { basename, dirname, join } from 'node:path';
import { isWindows } from '../system.ts';
import { attempt, errnoOf, ignoreUnsupported, isRenameUnsupported } from './errors.ts';
import { isDescriptorPath, isRoot, resolveLinks, withEntry } from './links.ts';
import { createEntry, inheritOwner, openFile, withDescriptor } from './open.ts';

type Content = string | Uint8Array;

export interface SyncOptions {
  /** Skips syncing, and states why the change may be lost in a power failure. */
  readonly unsyncedBecause?: string;
}

export interface WriteOptions extends SyncOptions {
  /** The mode of a new file. Defaults to 0644. */
  readonly mode?: number;
  /** A file whose mode and owner to copy. Defaults to the file that is replaced. */
  readonly like?: string | undefined;
}

function syncDescriptor(descriptor: number): void {
  try {
    fsyncSync(descriptor);
  } catch (error) {
    ignoreUnsupported(error);
  }
}

/** Syncs a file, or the entries of a directory. */
export function syncPath(path: string): void {
  // Windows syncs only files, and only if they are open for writing.
  if (isWindows() && statSync(path).isDirectory()) return;
  const open = () => openSync(path, isWindows() ? 'r+' : 'r');
  attempt('sync', path, () => withDescriptor(open(), syncDescriptor));
}

/**
 * Syncs the directory entry of `path`. A drop directory cannot be opened without read permission.
 * There, syncing the file itself is the most that can be done.
 */
function syncEntry(path: string): void {
  try {
    syncPath(dirname(path));
  } catch (error) {
    if (errnoOf(error) !== 'EACCES') throw error;
    syncPath(path);
  }
}

/** Writes all the content and closes the file. Unlike `writeSync`, resumes after a short write. */
function writeAndClose(descriptor: number, content: Content, isSynced = true): void {
  withDescriptor(descriptor, () => {
    writeFileSync(descriptor, content);
    if (isSynced) syncDescriptor(descriptor);
  });
}

/**
 * Creates a directory and its parents. As with `mkdir -p -m`, the parents do not get `mode`, because
 * another user may be given the directory later, and must then be able to reach it. Avoids the
 * `recursive` option, with which Node.js hangs where directories cannot be created, as in /proc.
 */
export function makeDirectory(path: string, mode = 0o777): void {
  attempt('create', path, () => {
    if (existsSync(resolveLinks(path))) return;
    makeDirectory(dirname(path));
    try {
      withEntry(path, (pinned) => {
        mkdirSync(pinned, mode);
        if (!isRoot()) return;
        const descriptor = openSync(pinned, constants.O_DIRECTORY | constants.O_NOFOLLOW);
        withDescriptor(descriptor, () => inheritOwner(descriptor, pinned));
      });
    } catch (error) {
      // Another process has created the directory, but may not have synced it yet.
      if (errnoOf(error) !== 'EEXIST') throw error;
    }
    syncEntry(path);
  });
}

/** Returns whether `path` is a pipe, a device or an open file, which must never be replaced. */
export function isStream(path: string): boolean {
  const target = resolveLinks(path);
  const stats = statSync(target, { throwIfNoEntry: false });
  return isDescriptorPath(target) || stats?.isFile() === false;
}

function writeStream(path: string, content: Content): void {
  const target = resolveLinks(path);
  // Reopening a redirected file would give it a second offset, and the shell's next write would
  // overwrite this one. A pipe is reopened, because its descriptor may be non-blocking.
  const isOwnFile = statSync(target).isFile() && dirname(target) === resolveLinks('/dev/fd');
  if (isOwnFile) writeFileSync(Number(basename(target)), content);
  else writeAndClose(openFile(path, 'a'), content, false);
}

/**
 * Replaces a file atomically, and creates missing directories. If `path` is a symbolic link, the
 * link's target is replaced. A stream is written directly.
 */
export function writeFile(path: string, content: Content, options: WriteOptions = {}): void {
  makeDirectory(dirname(path));
  replaceFile(path, content, options);
}

/**
 * Writes a command's result to the file that the user named. Creates no directories. A file that is
 * writable but not replaceable, such as a mount point, is overwritten in place.
 */
export function writeOutput(path: string, content: Content): void {
  try {
    replaceFile(path, content, {});
  } catch (error) {
    const isFixed = ['EBUSY', 'EROFS', 'EACCES'].includes(errnoOf(error));
    if (!isFixed || !existsSync(path) || isStream(path)) throw error;
    attempt('write', path, () => writeAndClose(openFile(path, 'w'), content));
  }
}

function replaceFile(path: string, content: Content, options: WriteOptions): void {
  const { mode = 0o644, like = path, unsyncedBecause } = options;
  const isSynced = unsyncedBecause === undefined;
  attempt('write', path, () => {
    if (isStream(path)) return writeStream(path, content);
    const target = resolveLinks(path);
    const model = statSync(resolveLinks(like), { throwIfNoEntry: false });
    const replace = (pinned: string): void => {
      const temporary = `${pinned}.${process.pid}-${randomBytes(4).toString('hex')}.tmp`;
      removeStaleTemporaries(pinned);
      try {
        writeAndClose(createEntry(temporary, mode, model), content, isSynced);
        renameSync(temporary, pinned);
      } catch (error) {
        rmSync(temporary, { force: true });
        throw error;
      }
    };
    try {
      withEntry(target, replace);
    } catch (error) {
      if (isRenameUnsupported(error)) writeAndClose(openFile(path, 'w', mode), content, isSynced);
      // A process in another container cannot see this process's pid, and may have deleted the
      // temporary file as stale. Write the file again.
      else if (errnoOf(error) === 'ENOENT') withEntry(target, replace);
      else throw error;
    }
    if (isSynced) syncEntry(target);
  });
}

/** Deletes the temporary files that killed processes left next to `target`. */
function removeStaleTemporaries(target: string): void {
  const start = `${basename(target)}.`;
  for (const name of namesIn(dirname(target)).filter((each) => each.startsWith(start))) {
    const pid = /^(\d+)-[0-9a-f]{8}\.tmp$/.exec(name.slice(start.length))?.[1];
    if (pid === undefined || isOtherLiveProcess(Number(pid))) continue;
    rmSync(join(dirname(target), name), { force: true });
  }
}

function isOtherLiveProcess(pid: number): boolean {
  try {
    return pid !== process.pid && process.kill(pid, 0);
  } catch (error) {
    return errnoOf(error) !== 'ESRCH';
  }
}

/** Lists a directory. Returns an empty list if the directory cannot be read. */
export function namesIn(directory: string): readonly string[] {
  try {
    return readdirSync(directory);
  } catch {
    return [];
  }
}

/**
 * Creates a file unless it exists, so that only one of several processes succeeds. This is not
 * atomic: an interrupted call can leave an empty file.
 */
export function createFile(path: string, content: Content): void {
  makeDirectory(dirname(path));
  try {
    attempt('write', path, () => writeAndClose(openFile(path, 'wx'), content));
  } catch (error) {
    if (errnoOf(error) !== 'EEXIST') throw error;
  }
  syncPath(dirname(path));
}

/**
 * Overwrites an existing file without replacing its inode. This is not atomic. Until the file is
 * truncated, shorter content is padded with spaces, so that readers never see old bytes after it.
 */
export function overwriteFile(path: string, content: Uint8Array): void {
  attempt('write', path, () =>
    withDescriptor(openFile(path, 'r+'), (descriptor) => {
      const padding = Buffer.alloc(Math.max(0, statSync(path).size - content.length), ' ');
      writeFileSync(descriptor, Buffer.concat([content, padding]));
      ftruncateSync(descriptor, content.length);
      syncDescriptor(descriptor);
    }),
  );
}

/** Renames a file or directory within a file system. */
export function movePath(from: string, to: string, { unsyncedBecause }: SyncOptions = {}): void {
  attempt('move', `${from} to ${to}`, () =>
    withEntry(from, (source) => withEntry(to, (target) => renameSync(source, target))),
  );
  if (unsyncedBecause !== undefined) return;
  syncEntry(to);
  if (dirname(from) !== dirname(to)) syncPath(dirname(from));
}

/** Creates `path` as a link to `target`. */
export function linkFile(target: string, path: string, kind: 'hard' | 'symbolic'): void {
  attempt('create', path, () =>
    withEntry(path, (link) => {
      if (kind === 'symbolic') symlinkSync(target, link);
      else withEntry(target, (source) => linkSync(source, link));
    }),
  );
  syncPath(dirname(path));
}

/** Deletes a file, a link or an empty directory, if it exists. */
export function removeFile(path: string, { unsyncedBecause }: SyncOptions = {}): void {
  const remove = (pinned: string): void =>
    lstatSync(pinned).isDirectory() ? rmdirSync(pinned) : unlinkSync(pinned);
  try {
    attempt('delete', path, () => withEntry(path, remove));
    if (unsyncedBecause === undefined) syncPath(dirname(path));
  } catch (error) {
    if (errnoOf(error) !== 'ENOENT') throw error;
  }
}
