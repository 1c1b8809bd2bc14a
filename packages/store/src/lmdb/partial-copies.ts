/**
 * Deletes partial backups and restores that a killed process left in a data directory. Only the
 * holder of the directory lock creates them, so any that exist when the lock is acquired are stale.
 * Other programs use the suffix `.part` too, so only Cairn's own names are deleted.
 */

import { lstatSync } from 'node:fs';
import { basename, join } from 'node:path';
import { errnoOf, namesIn, removeTree } from '@cairn/platform/files';

/** The subdirectory in which a running orderer writes its backups. */
export const BACKUPS_DIRECTORY = 'backups';

/** The subdirectory in which a running orderer prepares a backup for download. */
export const DOWNLOAD_DIRECTORY = 'backup-download.part';

/** The file in a backup that describes its contents. */
export const MANIFEST_FILE = 'backup.json';

/** Matches the working copies of a download, a restore, a salvage and a downgrade. */
const isWorkingCopy = (path: string): boolean =>
  basename(path) === DOWNLOAD_DIRECTORY ||
  /^(restored|salvaged|sorted-\d+)\.part$/.test(basename(path));

export const newBackupName = (): string => new Date().toISOString().replaceAll(':', '-');

/** Recognizes an incomplete backup by its name, which is a timestamp, and by its contents. */
export const isUnfinishedBackup = (path: string): boolean =>
  /^\d{4}-\d\d-\d\dT\d\d-\d\d-\d\d\.\d{3}Z\.part$/.test(basename(path)) &&
  lstatSync(path, { throwIfNoEntry: false })?.isDirectory() === true &&
  // In release 0.13, the verification of a download creates the `lock` directory.
  namesIn(path).every(
    (name) => name === 'lock' || name.startsWith(MANIFEST_FILE) || /^(data|lock)\.mdb\b/.test(name),
  );

/** Matches a marker of `backup-writers.ts`, and captures the copy's name, the pid and the host. */
export const WRITER_MARKER = /^([\dT.-]+Z\.part)\.(\d+)@(.*)\.writer$/;

export async function removeUnfinished(directory: string): Promise<void> {
  const pathsIn = (folder: string) => namesIn(folder).map((name) => join(folder, name));
  const backups = pathsIn(join(directory, BACKUPS_DIRECTORY)).filter(
    (path) => isUnfinishedBackup(path) || WRITER_MARKER.test(basename(path)),
  );
  for (const path of [...pathsIn(directory).filter(isWorkingCopy), ...backups]) {
    await removeTree(path).catch((error: unknown) => {
      // Ignore file system errors. For example, root refuses to follow a `backups` link that
      // another user owns, and that user's orderer then cleans up instead.
      if (errnoOf(error) !== '') throw error;
    });
  }
}
