/**
 * Records when a data directory was last backed up. The time is kept beside the data file, so that
 * it survives restarts and is not copied into the backup.
 */
import { join } from 'node:path';
import { readTextFile } from '@cairn/platform';
import { FileError, writeFile } from '@cairn/platform/files';
import { DATA_FILE } from './lmdb/lmdb-file.ts';

const LAST_BACKUP_FILE = 'last-backup';

export function recordBackup(directory: string, atMs = Date.now()): void {
  try {
    writeFile(join(directory, LAST_BACKUP_FILE), `${new Date(atMs).toISOString()}\n`, {
      like: join(directory, DATA_FILE),
    });
  } catch (error) {
    // A backup of a full or read-only volume is still a good backup.
    if (!(error instanceof FileError)) throw error;
  }
}

/** Returns the time of the last backup in Unix milliseconds, or null if none is recorded. */
export function lastBackupMs(directory: string): number | null {
  try {
    const text = readTextFile(join(directory, LAST_BACKUP_FILE)).trim();
    const time = new Date(text);
    return time.toJSON() === text ? time.getTime() : null;
  } catch {
    return null;
  }
}
