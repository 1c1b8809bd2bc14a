/** Writes files atomically, and secrets so that only their owner can read them. */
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

/** A sentence with exit code 3 (not there), 1 (not readable) or 2 (not text). */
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

/** The text of a file that people write. Throws `FILE_UNREADABLE`, also for other encodings. */
export function readTextOrFail(path: string): string {
  const bytes = readFileOrFail(path);
  try {
    return decodeText(bytes, path);
  } catch (error) {
    throw readError(path, error);
  }
}

/** Without the ending. Hidden files belong to editors and systems, as for `*.yaml` in a shell. */
export function listFileStems(folder: string, ending: string): string[] {
  if (!existsSync(folder) || !statSync(folder).isDirectory()) return [];
  return readdirSync(folder)
    .filter((file) => file.endsWith(ending) && !file.startsWith('.'))
    .map((file) => file.slice(0, -ending.length))
    .sort();
}

/** Not with `recursive`: Node.js never returns where the system refuses them, as in /proc. */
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

/** Replaces the file in one step: readers see the old content or the new. */
export function writeFileAtomically(
  path: string,
  content: string | Uint8Array,
  mode = 0o644,
): void {
  writing(path, () => {
    makeDirectory(dirname(path));
    writeWhole(path, content, { mode });
  });
}

/** What file systems answer that cannot rename. Others say with these codes that they do not allow it. */
const CANNOT_RENAME: readonly (string | undefined)[] = ['ENOSYS', 'ENOTSUP', 'EPERM', 'EINVAL'];

/** Mounted buckets refuse to rename. They show a file only once it is closed, so it can be written under its name. */
export function isRenameUnsupported(error: unknown): boolean {
  const { code, syscall } = error as NodeJS.ErrnoException;
  return syscall === 'rename' && CANNOT_RENAME.includes(code);
}

/** A file is replaced in one step, also behind a link; a pipe or device is written to. */
export function writeOutputFile(path: string, content: Uint8Array): void {
  writing(path, () => {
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

/** As `writeFileAtomically`, and on disk when it returns: a power cut leaves the file whole. */
export function writeDurably(path: string, content: string | Uint8Array, mode = 0o644): void {
  writing(path, () => {
    makeDirectory(dirname(path));
    writeWhole(path, content, { mode, flush: true });
    syncFile(dirname(path));
  });
}

/** Also for a directory, which knows the names of its files. */
export function syncFile(path: string): void {
  const file = openSync(path, 'r');
  fsyncSync(file);
  closeSync(file);
}

/**
 * Changes the file itself, because a container that was given only this file keeps the old one when
 * it is replaced. Readers find the old text or the new one: one write makes the change, and spaces
 * fill up what is longer now. After a power cut `readInPlaceFile` finds the new text beside the file, and
 * `finishInPlaceWrite` puts it in place.
 */
export function writeInPlace(path: string, text: string): void {
  const next = nextOf(path);
  // It is missing, or another user has made it in a directory of this one.
  if (!isAccessible(path, constants.W_OK)) {
    rmSync(next, { force: true });
    return writeFileAtomically(path, text);
  }
  writeDurably(next, text);
  writing(path, () => {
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

/** For the next process that may write the file, if the one before was killed. */
export function finishInPlaceWrite(path: string): void {
  if (existsSync(nextOf(path))) writeInPlace(path, readTextOrFail(nextOf(path)));
}

/** The text of a file that `writeInPlace` writes. Null: there is none. */
export function readInPlaceFile(path: string): string | null {
  const present = [nextOf(path), path].find((each) => existsSync(each));
  return present === undefined ? null : readTextOrFail(present);
}

function writing(path: string, write: () => void): void {
  try {
    write();
  } catch (error) {
    if (error instanceof CommandError) throw error;
    const sentence = `Cannot write ${path}: ${systemReason(error)}.`;
    throw new CommandError('FILE_UNWRITABLE', exitCodes.refused, sentence);
  }
}

/** Writes what would be lost otherwise to a temporary file, and returns its path. */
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
