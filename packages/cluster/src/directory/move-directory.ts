/**
 * Moves a backup directory, even across file systems. The target appears complete or not at all,
 * and the source is removed only afterwards.
 */

import { createReadStream, readdirSync, statSync } from 'node:fs';
import { basename, join, resolve } from 'node:path';
import {
  errnoOf,
  isRenameUnsupported,
  makeDirectory,
  movePath,
  openFile,
  PARTIAL_SUFFIX,
  removeTree,
  writeLargeFile,
} from '@cairn/platform/files';
import { asBackupWriter, removeAbandonedBackups } from '@cairn/store';

const CHUNK_BYTES = 4 * 1024 * 1024;

/** Moves `from` into `folder` and returns the new path. */
export async function moveDirectory(from: string, folder: string): Promise<string> {
  makeDirectory(folder);
  await removeAbandonedBackups(folder);
  const target = resolve(folder, basename(from));
  try {
    movePath(from, target);
  } catch (error) {
    if (errnoOf(error) !== 'EXDEV') throw error;
    const unfinished = `${target}${PARTIAL_SUFFIX}`;
    await removeTree(unfinished);
    await asBackupWriter(unfinished, () => copyDurably(from, unfinished)).catch(
      async (failure: unknown) => {
        await removeTree(unfinished);
        throw failure;
      },
    );
    try {
      movePath(unfinished, target);
    } catch (renameError) {
      if (!isRenameUnsupported(renameError)) throw renameError;
      await copyDurably(from, target);
      await removeTree(unfinished);
    }
    await removeTree(from);
  }
  return target;
}

async function copyDurably(from: string, to: string): Promise<void> {
  makeDirectory(to, 0o700);
  for (const entry of readdirSync(from, { withFileTypes: true })) {
    const [source, target] = [join(from, entry.name), join(to, entry.name)];
    const read = async () =>
      createReadStream('', { fd: openFile(source, 'r'), highWaterMark: CHUNK_BYTES });
    if (entry.isDirectory()) await copyDurably(source, target);
    else await writeLargeFile(target, read, statSync(source).mode & 0o777);
  }
}
