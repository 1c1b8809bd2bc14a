/** The file of the write-ahead log. It exists from an orderer's start until its clean stop. */
import { randomBytes } from 'node:crypto';
import { closeSync, existsSync, fstatSync, fsync, statSync, write, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import {
  errnoOf,
  movePath,
  openFile,
  removeFile,
  syncPath,
  withDescriptor,
} from '@cairn/platform/files';
import { isLinux } from '@cairn/platform/system';
import { StoreError } from '../errors.ts';
import type { DataFile } from '../lmdb/lmdb-disk.ts';
import { DATA_FILE } from '../lmdb/lmdb-file.ts';
import { WriteTimeout, writeFailedError, writeStalledError } from '../lmdb/write-errors.ts';
import { encodeFiller, LOG_ID_BYTES, type LogContent } from './log-format.ts';
import { readLog } from './log-reader.ts';
import { isRedundant } from './replay.ts';
import type { LogDevice } from './write-ahead-log.ts';

export const LOG_FILE = 'data.wal';
export const LOG_BYTES = 8 * 1024 * 1024;

/** Returns null only if there is no log. A log that cannot be opened may still be intact. */
export function readLogFile(
  directory: string,
  expectedBytes: number,
  warn: (message: string) => void = () => {},
): LogContent | null {
  const path = join(directory, LOG_FILE);
  try {
    // The extra byte reveals a file that is too long.
    return readLog(path, expectedBytes + 1, warn);
  } catch (error) {
    if (errnoOf(error) === 'ENOENT') return null;
    throw unusableLog(path, error);
  }
}

function unusableLog(path: string, cause: unknown): StoreError {
  const message = `The write-ahead log ${path} cannot be used. ${(cause as Error).message}`;
  return new StoreError('DATA_FILE_UNUSABLE', message, { path }, cause);
}

/** Renames any log to `stem`.wal, and returns that path. It may hold the last copy of a commit. */
export function setLogAside(directory: string, stem: string): string | null {
  const path = join(directory, LOG_FILE);
  if (!existsSync(path)) return null;
  let kept = join(directory, `${stem}.wal`);
  for (let copy = 2; existsSync(kept); copy += 1) kept = join(directory, `${stem}-${copy}.wal`);
  movePath(path, kept);
  return kept;
}

/**
 * Deletes a log that adds nothing to a data file whose gate is lowered. Such a log remains if a crash
 * or a full disk interrupts a start or a stop.
 */
export function removeRedundantLog(
  directory: string,
  dataFile: DataFile,
  warn?: (message: string) => void,
): void {
  const file = readLogFile(directory, LOG_BYTES, warn);
  if (file !== null && isRedundant(file, dataFile)) removeFile(join(directory, LOG_FILE));
}

export class LogFile implements LogDevice {
  readonly logId = randomBytes(LOG_ID_BYTES);
  readonly bytes: number;
  readonly #path: string;
  readonly #descriptor: number;
  readonly #dataFile: DataFile;
  readonly #timeout: WriteTimeout;

  /** Creates the file. A failure of either file fails `dataFile`, and ends all acknowledgements. */
  constructor(directory: string, dataFile: DataFile, bytes: number) {
    this.bytes = bytes;
    this.#path = join(directory, LOG_FILE);
    this.#dataFile = dataFile;
    const { stallMs } = dataFile;
    this.#timeout = new WriteTimeout(stallMs, () => dataFile.fail(writeStalledError(stallMs)));
    const { mode } = statSync(join(directory, DATA_FILE));
    withDescriptor(openFile(this.#path, 'wx', mode & 0o666), (descriptor) => {
      // A write to a hole would also wait for the file system's journal. The file is filled in
      // small pieces, because Linux caches a large write in large units, and syncs whole units.
      const filler = encodeFiller(this.logId);
      for (let at = 0; at < bytes; at += filler.length) writeFileSync(descriptor, filler);
    });
    syncPath(this.#path);
    syncPath(directory);
    this.#descriptor = openFile(this.#path, 'r+-synced');
  }

  write(bytes: Uint8Array, offset: number, done: () => void): void {
    const dataFile = this.#dataFile;
    this.#timeout.start();
    const finish = (error: Error | null): void => {
      this.#timeout.stop();
      if (error !== null) dataFile.fail(writeFailedError(error));
      else if (dataFile.isOpen) done();
    };
    const writeFrom = (start: number): void =>
      write(
        this.#descriptor,
        bytes,
        start,
        bytes.length - start,
        offset + start,
        (error, count) => {
          if (error !== null) finish(error);
          else if (start + count < bytes.length) writeFrom(start + count);
          else if (isLinux()) finish(null);
          // On macOS, O_DSYNC leaves the bytes in the drive's cache.
          else fsync(this.#descriptor, finish);
        },
      );
    writeFrom(0);
  }

  /** Returns an error if the next start would not find this log. */
  findLoss(): StoreError | null {
    try {
      const named = statSync(this.#path, { throwIfNoEntry: false });
      if (named?.size === this.bytes && named.ino === fstatSync(this.#descriptor).ino) return null;
    } catch (error) {
      return unusableLog(this.#path, error);
    }
    const message = `The write-ahead log ${this.#path} was deleted, replaced or truncated while the orderer was running. It is part of the data, so exclude it from any cleanup of log files. Then start the orderer again.`;
    return new StoreError('DATA_FILE_UNUSABLE', message, { path: this.#path });
  }

  remove(): void {
    closeSync(this.#descriptor);
    removeFile(this.#path);
  }
}
