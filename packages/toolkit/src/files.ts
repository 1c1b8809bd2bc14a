/**
 * Reads and writes files with user-friendly errors. Writes are atomic, and secrets are readable
 * only by their owner.
 */
import {
  accessSync,
  closeSync,
  constants,
  existsSync,
  fsyncSync,
  ftruncateSync,
  mkdirSync,
  mkdtempSync,
  openSync,
  readdirSync,
  readFileSync,
  rmSync,
  statSync,
  writeFileSync,
  writeSync,
} from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { decodeText, shownPath, TextError } from '@cairn/platform';
import { giveTo, writeWhole } from '@cairn/store/whole-file';
import { exitCodes } from '@cairn/transport';
import { CommandError, systemReason } from './errors.ts';

/** Creates an error with exit code 3 (missing file), 1 (unreadable file) or 2 (invalid text). */
export function readError(path: string, error: unknown): CommandError {
  if (error instanceof TextError) {
    return new CommandError('FILE_UNREADABLE', exitCodes.usage, error.message);
  }
  const missing = (error as NodeJS.ErrnoException).code === 'ENOENT';
  const exitCode = missing ? exitCodes.notFound : exitCodes.refused;
  const sentence = `Cannot read ${shownPath(path)}: ${systemReason(error)}.`;
  return new CommandError('FILE_UNREADABLE', exitCode, sentence);
}

export function readFileOrFail(path: string): Buffer {
  try {
    return readFileSync(path);
  } catch (error) {
    throw readError(path, error);
  }
}

/** Reads a user-edited text file. Throws `FILE_UNREADABLE` if it cannot be read or decoded. */
export function readTextOrFail(path: string): string {
  const bytes = readFileOrFail(path);
  try {
    return decodeText(bytes, path);
  } catch (error) {
    throw readError(path, error);
  }
}

/**
 * Returns the sorted names of the files with this extension, without the extension. Like a shell
 * glob, skips hidden files, which belong to editors and the operating system.
 */
export function listFileStems(folder: string, ending: string): string[] {
  if (!existsSync(folder) || !statSync(folder).isDirectory()) return [];
  return readdirSync(folder)
    .filter((file) => file.endsWith(ending) && !file.startsWith('.'))
    .map((file) => file.slice(0, -ending.length))
    .sort();
}

/**
 * Creates a directory and its parents. Avoids the `recursive` option, with which Node.js hangs
 * where directories cannot be created, as in /proc.
 */
export function makeDirectory(path: string, mode = 0o777): void {
  if (existsSync(path)) return;
  makeDirectory(dirname(path));
  try {
    mkdirSync(path, mode);
    giveTo(dirname(path), path);
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code === 'EEXIST') return;
    const sentence = `Cannot create ${path}: ${systemReason(error)}.`;
    throw new CommandError('FILE_UNWRITABLE', exitCodes.refused, sentence);
  }
}

/** Replaces the file atomically: readers see either the old content or the new. */
export function writeFileAtomically(
  path: string,
  content: string | Uint8Array,
  mode = 0o644,
): void {
  withWriteErrors(path, () => {
    makeDirectory(dirname(path));
    writeWhole(path, content, { mode });
  });
}

/** The error codes of file systems that do not support or do not allow renaming. */
const CANNOT_RENAME: readonly (string | undefined)[] = ['ENOSYS', 'ENOTSUP', 'EPERM', 'EINVAL'];

/**
 * Detects mounted object storage, which cannot rename. A file appears there only once it is closed,
 * so it is safe to write under its final name.
 */
export function isRenameUnsupported(error: unknown): boolean {
  const { code, syscall } = error as NodeJS.ErrnoException;
  return syscall === 'rename' && CANNOT_RENAME.includes(code);
}

/**
 * Replaces a regular file atomically, following symbolic links. Writes directly to a pipe or
 * device.
 */
export function writeOutputFile(path: string, content: Uint8Array): void {
  withWriteErrors(path, () => {
    const present = statSync(path, { throwIfNoEntry: false });
    if (present !== undefined && !present.isFile()) return writeFileSync(path, content);
    try {
      writeWhole(path, content, { mode: present === undefined ? 0o644 : present.mode & 0o777 });
    } catch (error) {
      if (!isRenameUnsupported(error)) throw error;
      writeFileSync(path, content);
    }
  });
}

/**
 * Like `writeFileAtomically`, but also syncs to disk, so that the file survives a power failure.
 */
export function writeDurably(path: string, content: string | Uint8Array, mode = 0o644): void {
  withWriteErrors(path, () => {
    makeDirectory(dirname(path));
    writeWhole(path, content, { mode, flush: true });
    syncFile(dirname(path));
  });
}

/** Syncs a file, or the entries of a directory. */
export function syncFile(path: string): void {
  const file = openSync(path, 'r');
  fsyncSync(file);
  closeSync(file);
}

/**
 * Overwrites the file without replacing its inode, because a container that mounts only this file
 * would keep seeing the old one. Readers see either the old text or the new, because a single write
 * makes the change and pads shorter text with spaces.
 *
 * The new text is first saved next to the file. After a power failure, `readInPlaceFile` reads that
 * copy and `finishInPlaceWrite` completes the write.
 */
export function writeInPlace(path: string, text: string): void {
  const next = nextOf(path);
  // The file is missing, or another user created it in this user's directory.
  if (!isAccessible(path, constants.W_OK)) {
    rmSync(next, { force: true });
    return writeFileAtomically(path, text);
  }
  writeDurably(next, text);
  withWriteErrors(path, () => {
    const file = openSync(path, 'r+');
    try {
      const bytes = Buffer.from(text);
      const spaces = Math.max(0, statSync(path).size - bytes.length);
      writeSync(file, Buffer.concat([bytes, Buffer.alloc(spaces, ' ')]), 0, undefined, 0);
      ftruncateSync(file, bytes.length);
      fsyncSync(file);
    } finally {
      closeSync(file);
    }
  });
  rmSync(next);
}

export function isAccessible(path: string, mode: number): boolean {
  try {
    accessSync(path, mode);
    return true;
  } catch {
    return false;
  }
}

const nextOf = (path: string): string => `${path}.next`;

/** Completes a `writeInPlace` call whose process was killed. */
export function finishInPlaceWrite(path: string): void {
  if (existsSync(nextOf(path))) writeInPlace(path, readTextOrFail(nextOf(path)));
}

/** Reads a file written by `writeInPlace`. Returns null if it does not exist. */
export function readInPlaceFile(path: string): string | null {
  const present = [nextOf(path), path].find((each) => existsSync(each));
  return present === undefined ? null : readTextOrFail(present);
}

function withWriteErrors(path: string, write: () => void): void {
  try {
    write();
  } catch (error) {
    if (error instanceof CommandError) throw error;
    const sentence = `Cannot write ${path}: ${systemReason(error)}.`;
    throw new CommandError('FILE_UNWRITABLE', exitCodes.refused, sentence);
  }
}

/** Saves content that would otherwise be lost to a temporary file, and returns the path. */
export function saveToTempFile(name: string, content: string | Uint8Array): string {
  const path = join(mkdtempSync(join(tmpdir(), 'cairn-typed-')), name);
  writeFileSync(path, content, { mode: 0o600 });
  return path;
}

export function writeIfDifferent(
  path: string,
  content: string,
  write: (path: string, content: string) => void = writeFileAtomically,
): void {
  if (!existsSync(path) || readFileSync(path, 'utf8') !== content) write(path, content);
}

export function writeSecret(path: string, content: string): void {
  makeDirectory(dirname(path), 0o700);
  writeFileAtomically(path, content, 0o600);
}
