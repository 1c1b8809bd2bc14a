/** Combines a data file and its write-ahead log into one `FileDisk`. */
import { realClock } from '@cairn/platform';
import { errnoOf } from '@cairn/platform/files';
import type { DiskOperation } from '../disk.ts';
import { assert } from '../errors.ts';
import { type DataFile, type FileDisk, STOPPING_REASON } from '../lmdb/lmdb-disk.ts';
import { LOG_BYTES, LogFile, removeRedundantLog, setLogAside } from './log-file.ts';
import { Overlay } from './overlay.ts';
import { WriteAheadLog } from './write-ahead-log.ts';

/** With less free space, the data file needs all of it, and the orderer runs without a log. */
const FREE_BYTES_MIN = 4 * LOG_BYTES;

export interface LogOptions {
  readonly directory: string;
  /** For tests: the size of the new log, as a multiple of 8 KiB. */
  readonly logBytes?: number;
}

const methodsOf = (dataFile: DataFile): Omit<FileDisk, 'isOpen' | 'get' | 'range'> => ({
  pageCache: dataFile.pageCache,
  limitBytes: dataFile.limitBytes,
  commit: (operations, done) => dataFile.commit(operations, done),
  diskBytes: () => dataFile.diskBytes(),
  reusableBytes: () => dataFile.reusableBytes(),
  freeBytes: () => dataFile.freeBytes(),
  sizeLimitMessage: () => dataFile.sizeLimitMessage(),
  copyTo: (...request) => dataFile.copyTo(...request),
  close: () => dataFile.close(),
});

/** Returns a view for reading, in which the operations appear to be committed. */
export function replayedView(dataFile: DataFile, operations: readonly DiskOperation[]): FileDisk {
  const overlay = new Overlay(dataFile);
  overlay.add(operations, 1);
  return {
    ...methodsOf(dataFile),
    get: (key) => overlay.get(key),
    range: (range) => overlay.range(range),
    get isOpen() {
      return dataFile.isOpen;
    },
  };
}

function createIfItFits(dataFile: DataFile, directory: string, bytes: number): LogFile | null {
  try {
    return dataFile.freeBytes() < FREE_BYTES_MIN ? null : new LogFile(directory, dataFile, bytes);
  } catch (error) {
    if (!['ENOSPC', 'EDQUOT', 'EFBIG'].includes(errnoOf(error))) throw error;
    removeRedundantLog(directory, dataFile);
    return null;
  }
}

/** Puts a new log in front of a data file whose gate is lowered. */
export function startLog(
  dataFile: DataFile,
  { directory, logBytes = LOG_BYTES }: LogOptions,
  warn: (message: string) => void,
): FileDisk {
  removeRedundantLog(directory, dataFile, warn);
  const kept = setLogAside(directory, `replaced-${realClock.wallMs()}`);
  if (kept !== null)
    warn(
      `The data file does not refer to the write-ahead log beside it, so the log was not replayed. It may hold other blocks, and was kept as ${kept}. If you replaced the data file by hand, use "cairn orderer restore" instead.`,
    );
  const file = createIfItFits(dataFile, directory, logBytes);
  if (file === null) {
    warn(
      'The disk has no room for a write-ahead log, so commits are slower. Free some space, and restart the orderer.',
    );
    return dataFile;
  }
  const log = new WriteAheadLog(dataFile, file, realClock);
  let isClosing = false;
  const isOpen = (): boolean => !isClosing && dataFile.isOpen;
  return {
    ...methodsOf(dataFile),
    get: (key) => log.get(key),
    range: (range) => log.range(range),
    commit(operations, done, options) {
      assert(!isClosing, 'nothing is committed after close');
      log.commit(operations, done, options);
    },
    get isOpen() {
      return isOpen();
    },
    freeBytes() {
      const bytes = dataFile.freeBytes();
      const loss = isOpen() ? file.findLoss() : null;
      // The logged commits are still in memory, so they are saved before the process exits.
      if (loss !== null) log.stop(() => dataFile.fail(loss));
      return isOpen() ? bytes : 0;
    },
    async copyTo(...request) {
      if (!isOpen()) throw new Error(STOPPING_REASON);
      await dataFile.unlessFailed((done) => log.flush(done));
      await dataFile.copyTo(...request);
    },
    async close() {
      if (!isOpen()) return;
      isClosing = true;
      try {
        await dataFile.unlessFailed((done) => log.stop(done));
      } catch {
        // The failure was reported as fatal, and the next start needs the log.
        return;
      }
      try {
        file.remove();
      } finally {
        await dataFile.close();
      }
    },
  };
}
