/**
 * Opens an orderer's data directory, whichever release wrote it.
 *
 * A data file that fails its check is replaced by a new file with its intact records, or by an
 * empty one if the records cannot be located. The damaged file is kept because it may hold the only
 * copy of some blocks. Crashes alone never replace a file, because a bug can crash every member at
 * once.
 *
 * A lost write-ahead log gives the data a new identity, unless only an operator may accept the loss
 * (only-voter.ts).
 */
import { randomBytes } from 'node:crypto';
import { readdirSync } from 'node:fs';
import { basename, join } from 'node:path';
import { linkFile, movePath, PARTIAL_SUFFIX, removeTree } from '@cairn/platform/files';
import {
  type DirectoryNumbers,
  isFirstFormat,
  migrationOf,
} from '../compat/first-release-format.ts';
import { forgetFirstLock, mayHaveFirstLock, takeFirstLock } from '../compat/first-release-lock.ts';
import { commitDurably, type Disk } from '../disk.ts';
import { isDamage, StoreError } from '../errors.ts';
import { readStoreRecord } from '../format/catalog.ts';
import { prepareDirectory } from '../lmdb/data-directory.ts';
import { lockDirectory } from '../lmdb/directory-lock.ts';
import type { FileDisk, LmdbDiskOptions } from '../lmdb/lmdb-disk.ts';
import { DATA_FILE } from '../lmdb/lmdb-file.ts';
import { type DiskOptions, openReplayed, withLmdbDisk } from '../open-disk.ts';
import { deriveDirectoryId } from '../store.ts';
import { setLogAside } from '../wal/log-file.ts';
import { type LogOptions, startLog } from '../wal/logged-disk.ts';
import { whyLogIsNeeded } from './only-voter.ts';
import { renumberData } from './restore.ts';
import { type Salvage, salvageRecords } from './salvage.ts';

export interface DataSetAside {
  readonly error: StoreError;
  readonly path: string;
  /** Whether the new data file has the intact records of the damaged one. If not, it is empty. */
  readonly isSalvaged: boolean;
  /** Whether the salvaged data got a new identity, because its latest writes may be missing. */
  readonly isRenumbered: boolean;
}

const DAMAGED_FILE_PATTERN = /^damaged-(\d+)\.mdb$/;

export interface DataDirectoryPorts {
  wallMs(): number;
  setAside(data: DataSetAside): void;
  /** Called only if the data has the format of release 0.1, or needs a new identity. */
  numbers(): DirectoryNumbers;
  migrated(): void;
  /** Called if the data gets a new identity because its write-ahead log is lost. */
  logLost?(error: StoreError): void;
  warn?(message: string): void;
}

export interface DataDirectoryOptions extends LmdbDiskOptions, LogOptions {
  /** For tests whose blocks are not real: replaces the check of the channels' membership. */
  readonly whyLogIsNeeded?: typeof whyLogIsNeeded;
}

/**
 * Like `openLmdbDisk`, but also migrates data from release 0.1, sets a damaged file aside, and starts
 * a new write-ahead log.
 */
export async function openDataDirectory(
  given: DataDirectoryOptions,
  ports: DataDirectoryPorts,
): Promise<FileDisk> {
  const acceptLostLog = (error: StoreError, remaining: Disk): void => {
    const reason = (given.whyLogIsNeeded ?? whyLogIsNeeded)(remaining);
    if (reason !== null) throw logNeededError(error, reason, given.directory);
    ports.logLost?.(error);
  };
  const options = { ...given, acceptLostLog, warn: (message: string) => ports.warn?.(message) };
  try {
    return await openAndValidate(options, ports);
  } catch (error) {
    if (!isDamage(error)) throw error;
    const path = damagedFilePath(options.directory, ports.wallMs());
    const salvage = await replaceDataFile(options, path, () => ports.numbers().fresh);
    const [isSalvaged, isRenumbered] = [salvage !== 'failed', salvage === 'possiblyStale'];
    ports.setAside({ error, path, isSalvaged, isRenumbered });
    return await openAndValidate(options, ports);
  }
}

/** An error code that reports damage would start a salvage, so this error has another code. */
function logNeededError(loss: StoreError, reason: string, directory: string): StoreError {
  const remedies = `Make the original log available, and start the orderer again. If the log is permanently lost, run "cairn orderer accept-log-loss ${directory}" to continue without those blocks.`;
  const message = `${loss.message} ${reason}, so it did not start, and changed nothing. ${remedies} See "Lost write-ahead log" in docs/operations/recover.md.`;
  return new StoreError('DATA_FILE_UNUSABLE', message, loss.details);
}

/**
 * Lets a stopped orderer continue without the lost part of its log, under a new identity. Returns a
 * description of the loss, or null if there is none, in which case the log is only replayed.
 */
export async function acceptLogLoss(
  directory: string,
  warn: (message: string) => void,
): Promise<string | null> {
  prepareDirectory(directory, true);
  let loss = null as string | null;
  const acceptLostLog = ({ message }: StoreError): void => {
    loss = message;
  };
  const options = { directory, fatal: () => {}, acceptLostLog, warn };
  try {
    await withLmdbDisk(options, () => {});
  } catch (error) {
    if (!isDamage(error)) throw error;
    // A loss is detected and accepted while the log is replayed, and a damaged data file must be
    // salvaged before that replay. The salvaged copy replaces the file only if there was a loss.
    const path = damagedFilePath(directory, Date.now());
    const newIdentity = () => deriveDirectoryId(randomBytes(8));
    await replaceDataFile(options, path, newIdentity, (salvage) => {
      if (salvage === 'failed') throw error;
      return loss !== null;
    });
    if (loss !== null) warn(`The data file is damaged too. It was salvaged, and kept as ${path}.`);
  }
  return loss;
}

const damagedFilePath = (directory: string, wallMs: number): string =>
  join(directory, `damaged-${wallMs}.mdb`);

/**
 * Salvages the data file, and keeps the original as `keptPath`. Changes nothing if `isWanted`
 * rejects the result. An interrupted call can be repeated.
 */
async function replaceDataFile(
  options: DiskOptions,
  keptPath: string,
  newIdentity: () => number,
  isWanted = (_: Salvage): boolean => true,
): Promise<Salvage> {
  const { directory } = options;
  const path = join(directory, DATA_FILE);
  const unfinished = join(directory, `salvaged${PARTIAL_SUFFIX}`);
  const lock = await lockDirectory(directory);
  try {
    const salvage = await salvageRecords(path, { ...options, directory: unfinished });
    if (!isWanted(salvage)) return salvage;
    if (salvage === 'possiblyStale') await renumberData(unfinished, newIdentity());
    const isSalvaged = salvage !== 'failed';
    // A crash between two renames would leave no data file, and the orderer would then start with
    // no data. A hard link keeps the damaged file in place until the salvaged copy replaces it.
    if (!isSalvaged || !tryLink(path, keptPath)) movePath(path, keptPath);
    if (isSalvaged) movePath(join(unfinished, DATA_FILE), path);
    setLogAside(directory, basename(keptPath, '.mdb'));
    return salvage;
  } finally {
    await removeTree(unfinished).finally(lock.release);
  }
}

/** Returns false if the link cannot be created, as on a file system without hard links. */
function tryLink(target: string, path: string): boolean {
  try {
    linkFile(target, path, 'hard');
    return true;
  } catch {
    return false;
  }
}

/**
 * Returns when a damaged file was last set aside, in Unix milliseconds, or null if the directory
 * contains no such file.
 */
export function dataSetAsideMs(directory: string): number | null {
  const times = readdirSync(directory).flatMap(
    (name) => DAMAGED_FILE_PATTERN.exec(name)?.[1] ?? [],
  );
  return times.length === 0 ? null : Math.max(...times.map(Number));
}

/** Opens the disk and validates the store record, without which no other record can be found. */
async function openAndValidate(
  options: DiskOptions & LogOptions,
  ports: DataDirectoryPorts,
): Promise<FileDisk> {
  const { directory } = options;
  // If `isLocked` is true, `openReplayed` takes the lock of release 0.1. Otherwise the migration
  // must take that lock, because a 0.1 orderer could start in the meantime.
  const isLocked = mayHaveFirstLock(directory);
  const disk = await openReplayed(options);
  try {
    if (isFirstFormat(disk)) await migrate(disk, directory, isLocked, ports);
    readStoreRecord(disk);
    return startLog(disk, options, (message) => ports.warn?.(message));
  } catch (error) {
    // `Store.open` reports an unsupported format. The files of such a store must not be touched.
    const { code } = error as StoreError;
    if ((code === 'STORE_TOO_NEW' || code === 'STORE_TOO_OLD') && !isFirstFormat(disk)) return disk;
    await disk.close();
    throw error;
  }
}

/** The migration is atomic: after a crash, the data is either unchanged or fully migrated. */
async function migrate(
  disk: Disk,
  directory: string,
  isLocked: boolean,
  ports: DataDirectoryPorts,
): Promise<void> {
  const release = isLocked ? async () => {} : await takeFirstLock(directory);
  try {
    await commitDurably(disk, migrationOf(disk, ports.numbers()));
    forgetFirstLock(directory);
  } finally {
    await release();
  }
  ports.migrated();
}
