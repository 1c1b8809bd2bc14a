/** Describes file system errors, and recognizes those that mean "not supported". */

import { accessSync } from 'node:fs';
import { exitCodes, OperationalError } from '../errors.ts';

/** A failed change to a file. The system's error, if any, is the `cause`. */
export class FileError extends OperationalError {
  override readonly name = 'FileError';
  readonly code = 'FILE_UNWRITABLE';
  readonly exitCode = exitCodes.rejected;
}

const systemErrorOf = (error: unknown) =>
  Object(error instanceof FileError ? error.cause : error) as NodeJS.ErrnoException;

/** Returns the system's error code, such as `ENOSPC`, or an empty string. */
export const errnoOf = (error: unknown): string => systemErrorOf(error).code ?? '';

/** Returns the error that prevents this process from accessing `path` in `mode`, or null. */
export function accessErrorOf(path: string, mode: number): unknown {
  try {
    accessSync(path, mode);
    return null;
  } catch (error) {
    return error;
  }
}

const systemReasons: Readonly<Record<string, string>> = {
  EACCES: 'permission denied',
  EPERM: 'permission denied',
  EROFS: 'the file system is read-only',
  ENOENT: 'no such file or directory',
  ENOTDIR: 'a part of the path is not a directory',
  EBUSY: 'it is a mount point or is in use',
  EISDIR: 'it is a directory',
  ENOSPC: 'the disk is full',
  EMFILE: 'too many files are open',
};

export const systemReason = (error: unknown): string =>
  systemReasons[errnoOf(error)] ?? (error as Error).message;

/** Adds the path to a system error, because errors from a file descriptor do not include it. */
export function toFileError(verb: string, path: string, error: unknown): unknown {
  if (!(error instanceof Error && 'syscall' in error)) return error;
  return new FileError(`Cannot ${verb} ${path}: ${systemReason(error)}.`, { cause: error });
}

export function attempt<Result>(verb: string, path: string, work: () => Result): Result {
  try {
    return work();
  } catch (error) {
    throw toFileError(verb, path, error);
  }
}

const UNSUPPORTED_CODES = ['ENOSYS', 'ENOTSUP', 'EOPNOTSUPP', 'EINVAL'];

/** Mounted object storage cannot sync directories. Any other sync error may mean lost data. */
export function ignoreUnsupported(error: unknown): void {
  if (!UNSUPPORTED_CODES.includes(errnoOf(error))) throw error;
}

/**
 * Detects mounted object storage, which cannot rename. A file appears there only once it is closed,
 * so it is safe to write under its final name.
 */
export const isRenameUnsupported = (error: unknown): boolean =>
  systemErrorOf(error).syscall === 'rename' &&
  [...UNSUPPORTED_CODES, 'EPERM'].includes(errnoOf(error));
