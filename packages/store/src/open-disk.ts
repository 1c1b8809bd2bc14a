/**
 * Opens a data directory together with its write-ahead log. Every orderer and every tool opens data
 * through this module, so none can overlook the commits that a crash left in the log.
 */
import { randomBytes } from 'node:crypto';
import { join } from 'node:path';
import { removeFile } from '@cairn/platform/files';
import type { Disk, DiskOperation } from './disk.ts';
import { StoreError } from './errors.ts';
import { renumberedStore } from './format/catalog.ts';
import { storeKey } from './format/keys.ts';
import {
  type DataFile,
  type FileDisk,
  type LmdbDiskOptions,
  openDataFile,
} from './lmdb/lmdb-disk.ts';
import { deriveDirectoryId } from './store.ts';
import { lowerGate, readGate } from './wal/gate.ts';
import { LOG_FILE, readLogFile, setLogAside } from './wal/log-file.ts';
import { replayedView } from './wal/logged-disk.ts';
import { type LogLoss, type Replay, replayLog } from './wal/replay.ts';

export interface DiskOptions extends LmdbDiskOptions {
  /**
   * Called if commits may be missing from the log. Unless the disk is read-only, the data then gets
   * a new identity. Without this option, or if it throws, opening fails and nothing is changed.
   * `remaining` shows the data with the commits that could be replayed.
   */
  readonly acceptLostLog?: ((error: StoreError, remaining: Disk) => void) | undefined;
  /** Reports read errors, including those that the second copy of a record makes up for. */
  readonly warn?: ((message: string) => void) | undefined;
  /** For a working copy: the directory of the original, whose log is read but not modified. */
  readonly logDirectory?: string;
}

const LOSS_DESCRIPTIONS: Readonly<Record<LogLoss, string>> = {
  missing: 'is missing',
  unreadable: 'cannot be read',
  foreign: 'does not belong to this data file',
  damaged: 'is damaged',
  outdated: 'is older than the data file',
  gap: 'is damaged, or newer than the data file',
};

/** Returns null if the gate is lowered, in which case no log may be replayed. */
function readReplay(dataFile: DataFile, options: DiskOptions): Replay | null {
  const { directory, logDirectory = directory, acceptLostLog } = options;
  const gate = readGate(dataFile);
  if (gate === null) return null;
  const replay = replayLog(gate, readLogFile(logDirectory, gate.logBytes, options.warn));
  if (replay.loss === null) return replay;
  const path = join(logDirectory, LOG_FILE);
  const problem = `The write-ahead log ${path} ${LOSS_DESCRIPTIONS[replay.loss]}, so the latest blocks may be missing.`;
  const remedy =
    'Make the original log available, or see "Lost write-ahead log" in docs/operations/recover.md.';
  if (acceptLostLog === undefined)
    throw new StoreError('DATA_FILE_DAMAGED', `${problem} ${remedy}`, { path });
  acceptLostLog(
    new StoreError('DATA_FILE_DAMAGED', problem, { path }),
    replayedView(dataFile, replay.operations),
  );
  return replay;
}

async function closeOnError<Result>(
  dataFile: DataFile,
  work: () => Result,
): Promise<Awaited<Result>> {
  try {
    return await work();
  } catch (error) {
    await dataFile.close();
    throw error;
  }
}

/** Opens the data file for writing, once it durably contains the commits of its log. */
export async function openReplayed(options: DiskOptions): Promise<DataFile> {
  const dataFile = await openDataFile(options);
  const commit = (operations: readonly DiskOperation[]) =>
    dataFile.unlessFailed((done) => dataFile.commit(operations, done));
  await closeOnError(dataFile, async () => {
    const replay = readReplay(dataFile, options);
    if (replay === null) return;
    const { operations, loss } = replay;
    const renumber = () =>
      renumberedStore(replayedView(dataFile, operations), deriveDirectoryId(randomBytes(8)));
    // One transaction, because lowering the gate erases the only evidence of the loss.
    await commit(loss === null ? operations : operations.concat(renumber()));
    // LMDB alternates between two meta pages, and the older page still has the gate raised. This
    // second commit overwrites that page, so that neither page needs the log that is removed next.
    await commit(lowerGate(dataFile.get(storeKey())!));
    if (loss === null) removeFile(join(options.directory, LOG_FILE));
    else setLogAside(options.directory, `damaged-${Date.now()}`);
  });
  return dataFile;
}

/**
 * Opens a stopped orderer's data. Commits go straight to the data file. Rejects with
 * `DATA_DIRECTORY_IN_USE`, `DATA_FILE_UNUSABLE` or `DATA_FILE_DAMAGED`.
 */
export async function openLmdbDisk(options: DiskOptions): Promise<FileDisk> {
  if (!options.readOnly) return openReplayed(options);
  const dataFile = await openDataFile(options);
  const replay = await closeOnError(dataFile, () => readReplay(dataFile, options));
  return replay === null ? dataFile : replayedView(dataFile, replay.operations);
}

/** Opens a disk for `work`, and closes it even if `work` throws. */
export async function withLmdbDisk<T>(options: DiskOptions, work: (disk: FileDisk) => T) {
  const disk = await openLmdbDisk(options);
  try {
    return await work(disk);
  } finally {
    await disk.close();
  }
}

/** Modifies the data of a stopped orderer in a single atomic transaction. */
export async function changeData(
  directory: string,
  operationsOf: (disk: Disk) => readonly DiskOperation[],
  options: Pick<DiskOptions, 'acceptLostLog' | 'logDirectory' | 'warn'> = {},
): Promise<void> {
  const dataFile = await openReplayed({ ...options, directory, fatal: () => {} });
  try {
    await dataFile.unlessFailed((done) => dataFile.commit(operationsOf(dataFile), done));
  } finally {
    await dataFile.close();
  }
}
