/**
 * Manages `DIRECTORY/place`, a random id that reveals whether two addresses refer to the same
 * archive.
 */

import { randomUUID } from 'node:crypto';
import { existsSync } from 'node:fs';
import { readdir, readFile } from 'node:fs/promises';
import { join } from 'node:path';
import { createFile, writeFile } from '@cairn/platform/files';
import { isBlankFile, readFileOrFail, unavailable } from '@cairn/toolkit';

export interface PinnedArchive {
  /** Whether the archive was just created. */
  readonly isNew: boolean;
  /** Whether the archive has channels but had no usable id, so that a new id was generated. */
  readonly isIdReplaced: boolean;
  /** Rejects if the directory no longer holds the same archive. */
  readonly requireSame: () => Promise<void>;
}

/**
 * Records the id of the archive in the directory, so that the caller can detect a change later.
 * Unmounting a file system leaves an empty directory, in which the archiver would otherwise start a
 * new archive.
 */
export async function pinArchiveDirectory(directory: string): Promise<PinnedArchive> {
  const path = join(directory, 'place');
  const isGenerated = ensureArchiveId(path);
  const before = `${readFileOrFail(path)}`;
  const requireSame = async (): Promise<void> => {
    if ((await readFile(path, 'utf8').catch(() => null)) === before) return;
    const message = `${directory} no longer holds the same archive: its "place" file is missing or has changed. Check that the file system is mounted.`;
    throw unavailable('FILE_UNWRITABLE', message);
  };
  const names = await readdir(directory);
  const isIdReplaced = isGenerated && names.some((name) => /^[0-9a-f]{64}$/.test(name));
  return { isNew: names.length === 1, isIdReplaced, requireSame };
}

/** Returns false if the archive already has an id. */
function ensureArchiveId(path: string): boolean {
  const hasId = existsSync(path) && !isBlankFile(path);
  const id = `${randomUUID()}\n`;
  // If two archivers start at the same time, only one creates the file.
  createFile(path, id);
  // A full disk or a power failure can leave the file empty or zero-filled.
  if (isBlankFile(path)) writeFile(path, id);
  return !hasId;
}
