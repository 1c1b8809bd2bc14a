/** Reads files with user-friendly errors, and defines how the tools write secrets and lists. */

import { randomBytes } from 'node:crypto';
import { constants, existsSync, readdirSync, statSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { exitCodes, readInput, readTextFile, shownPath, TextError } from '@cairn/platform';
import {
  accessErrorOf,
  errnoOf,
  makeDirectory,
  overwriteFile,
  removeFile,
  syncPath,
  systemReason,
  writeFile,
} from '@cairn/platform/files';
import { CommandError } from './errors.ts';

export type Writer = (path: string, text: string) => void;

/** Creates an error with exit code 3 (missing file), 1 (unreadable file) or 2 (invalid text). */
export function readError(path: string, error: unknown): CommandError {
  if (error instanceof TextError) {
    return new CommandError('FILE_UNREADABLE', exitCodes.usage, error.message);
  }
  const missing = (error as NodeJS.ErrnoException).code === 'ENOENT';
  const exitCode = missing ? exitCodes.notFound : exitCodes.rejected;
  const sentence = `Cannot read ${shownPath(path)}: ${systemReason(error).replace(/\.$/, '')}.`;
  return new CommandError('FILE_UNREADABLE', exitCode, sentence);
}

export function readOrFail<Content>(path: string, read: (path: string) => Content): Content {
  try {
    return read(path);
  } catch (error) {
    throw readError(path, error);
  }
}

export const readFileOrFail = (path: string): Buffer => readOrFail(path, readInput);

/** Reads a user-edited text file. Throws `FILE_UNREADABLE` if it cannot be read or decoded. */
export const readTextOrFail = (path: string): string => readOrFail(path, readTextFile);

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
 * Overwrites the file without replacing its inode, because a container that mounts only this file
 * would keep seeing the old one. Readers see either the old or the new text, because the change is
 * a single write, in which shorter text is padded with spaces.
 *
 * The new text is first saved next to the file. After a power failure, `readInPlaceFile` reads that
 * copy and `finishInPlaceWrite` completes the write.
 */
export function writeInPlace(path: string, text: string): void {
  const next = pendingPathOf(path);
  // The file is missing, or another user created it in this user's directory.
  if (!isAccessible(path, constants.W_OK)) {
    writeFile(path, text);
    return removeFile(next);
  }
  const bytes = Buffer.from(text);
  // Allocate the space first, so that a full disk leaves the old text intact.
  const present = readFileOrFail(path);
  const padding = Buffer.alloc(Math.max(0, bytes.length - present.length), ' ');
  if (padding.length > 0) overwriteFile(path, Buffer.concat([present, padding]));
  writeFile(next, bytes, { like: path });
  overwriteFile(path, bytes);
  removeFile(next);
}

/**
 * Writes a list from which an entry was removed. If `write` fails, overwrites the file in place,
 * which is not atomic but needs no free space. The original error is then suppressed only if the
 * disk was full. Any other error is rethrown, because the change has taken effect but may not be
 * durable.
 */
export function writeShorterList(path: string, text: string, write: Writer): void {
  try {
    write(path, text);
  } catch (error) {
    const bytes = Buffer.from(text);
    if (!existsSync(path) || statSync(path).size < bytes.length) throw error;
    overwriteFile(path, bytes);
    if (!['ENOSPC', 'EDQUOT'].includes(errnoOf(error))) throw error;
    syncPath(dirname(path));
  }
}

export const isAccessible = (path: string, mode: number): boolean =>
  accessErrorOf(path, mode) === null;

const pendingPathOf = (path: string): string => `${path}.next`;

/** Returns whether the file is empty or zero-filled, as a power failure can leave it. */
export const isBlankFile = (path: string): boolean =>
  readFileOrFail(path).every((byte) => byte === 0 || byte === 0x0a || byte === 0x20);

/**
 * Returns whether an interrupted write left a copy of the new text. A blank copy is ignored: the
 * file is overwritten only after the copy is synced, so the file is still intact.
 */
const hasPendingCopy = (path: string): boolean =>
  existsSync(pendingPathOf(path)) && !isBlankFile(pendingPathOf(path));

/** Completes a `writeInPlace` call whose process was killed. */
export function finishInPlaceWrite(path: string): void {
  if (hasPendingCopy(path)) {
    // Avoid `writeInPlace`, which would write the temporary copy again, because the disk may be
    // full.
    const write = isAccessible(path, constants.W_OK) ? overwriteFile : writeFile;
    write(path, readFileOrFail(pendingPathOf(path)));
  }
  removeFile(pendingPathOf(path));
}

/** Reads a file written by `writeInPlace`. Returns null if it does not exist. */
export function readInPlaceFile(path: string): string | null {
  if (hasPendingCopy(path)) return readTextOrFail(pendingPathOf(path));
  return existsSync(path) ? readTextOrFail(path) : null;
}

/** Saves content that would otherwise be lost to a temporary file, and returns the path. */
export function saveToTempFile(name: string, content: string | Uint8Array): string {
  const path = join(tmpdir(), `cairn-typed-${randomBytes(8).toString('hex')}`, name);
  writeSecret(path, content);
  return path;
}

export function writeIfDifferent(path: string, content: string, write: Writer = writeFile): void {
  if (!existsSync(path) || `${readInput(path)}` !== content) write(path, content);
}

export function writeSecret(path: string, content: string | Uint8Array, like?: string): void {
  makeDirectory(dirname(path), 0o700);
  writeFile(path, content, { mode: 0o600, like });
}
