/**
 * Opens an orderer's data directory, whichever release wrote it. A damaged data file is renamed,
 * and the orderer then replicates its channels from the other members. The damaged file is kept
 * because it may hold the only copy of some blocks.
 */
import { readdirSync, renameSync } from 'node:fs';
import { join } from 'node:path';
import type { Disk } from './disk.ts';
import { StoreError } from './errors.ts';
import { type DirectoryNumbers, isFirstFormat, migrationOf } from './first-release/format.ts';
import { forgetFirstLock, mayHaveFirstLock, takeFirstLock } from './first-release/lock.ts';
import { type FileDisk, type LmdbDiskOptions, openLmdbDisk } from './lmdb-disk.ts';
import { DATA_FILE } from './lmdb-file.ts';
import { FORMAT_VERSION } from './records.ts';
import { readStoreRecord } from './store.ts';

export interface DataSetAside {
  readonly error: StoreError;
  readonly path: string;
}

const NAME = /^damaged-(\d+)\.mdb$/;

export interface DataDirectoryPorts {
  wallMs(): number;
  setAside(data: DataSetAside): void;
  /** Called only if the data has the format of release 0.1. */
  numbers(): DirectoryNumbers;
  migrated(): void;
}

/** Like `openLmdbDisk`, but also migrates data from release 0.1 and sets a damaged file aside. */
export async function openDataDirectory(
  options: LmdbDiskOptions,
  ports: DataDirectoryPorts,
): Promise<FileDisk> {
  const { wallMs, setAside } = ports;
  try {
    return await openAndValidate(options, ports);
  } catch (error) {
    if (!isDamage(error)) throw error;
    const path = join(options.directory, `damaged-${wallMs()}.mdb`);
    renameSync(join(options.directory, DATA_FILE), path);
    setAside({ error, path });
    return await openLmdbDisk(options);
  }
}

/**
 * Returns when a damaged file was last set aside, in Unix milliseconds, or null if the directory
 * contains no such file.
 */
export function dataSetAsideMs(directory: string): number | null {
  const times = readdirSync(directory).flatMap((name) => Number(NAME.exec(name)?.[1] ?? []));
  return times.length === 0 ? null : Math.max(...times);
}

/** Opens the disk and validates the store record, without which no other record can be found. */
async function openAndValidate(
  options: LmdbDiskOptions,
  ports: DataDirectoryPorts,
): Promise<FileDisk> {
  // If `isLocked` is true, `openLmdbDisk` takes the lock of release 0.1. Otherwise the migration
  // must take that lock, because a 0.1 orderer could start in the meantime.
  const isLocked = mayHaveFirstLock(options.directory);
  const disk = await openLmdbDisk(options);
  try {
    if (isFirstFormat(disk)) await migrate(disk, options.directory, isLocked, ports);
    readStoreRecord(disk);
  } catch (error) {
    if (isDamage(error) || isFirstFormat(disk)) {
      await disk.close();
      throw error;
    }
  }
  return disk;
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
    const operations = migrationOf(disk, FORMAT_VERSION, ports.numbers());
    await new Promise<void>((resolve) => disk.commit(operations, resolve));
    forgetFirstLock(directory);
  } finally {
    await release();
  }
  ports.migrated();
}

const isDamage = (error: unknown): error is StoreError =>
  error instanceof StoreError &&
  (error.code === 'DATA_FILE_DAMAGED' || error.code === 'RECORD_DAMAGED');
