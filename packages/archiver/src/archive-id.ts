/**
 * Manages `DIRECTORY/place`, a random id that reveals whether two addresses refer to the same
 * archive.
 */

import { randomUUID } from 'node:crypto';
import { readdir, readFile } from 'node:fs/promises';
import { join } from 'node:path';
import { createFile, writeFile } from '@cairn/platform/files';
import { isBlankFile, unavailable } from '@cairn/toolkit';

const readArchiveId = (directory: string): Promise<string | null> =>
  readFile(join(directory, 'place'), 'utf8').catch(() => null);

export interface PinnedArchive {
  /** Whether the archive was just created. */
  readonly isNew: boolean;
  /** Rejects if the directory no longer holds the same archive. */
  readonly requireSame: () => Promise<void>;
}

/**
 * Records the identity of the archive. Unmounting a file system leaves an empty directory, in which
 * the archiver would otherwise start a new archive.
 */
export async function pinArchiveDirectory(directory: string): Promise<PinnedArchive> {
  ensureArchiveId(directory);
  const before = await readArchiveId(directory);
  const requireSame = async (): Promise<void> => {
    if ((await readArchiveId(directory)) === before) return;
    const message = `${directory} no longer holds the same archive: its "place" file is missing or has changed. Check that the file system is mounted.`;
    throw unavailable('FILE_UNWRITABLE', message);
  };
  return { isNew: (await readdir(directory)).length === 1, requireSame };
}

function ensureArchiveId(directory: string): void {
  const path = join(directory, 'place');
  const name = `${randomUUID()}\n`;
  // If two archivers start at the same time, only one creates the file.
  createFile(path, name);
  // A full disk or a power failure can leave the file empty or zero-filled.
  if (isBlankFile(path)) writeFile(path, name);
}
