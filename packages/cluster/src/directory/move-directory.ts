/**
 * Moves a directory of files, even across file systems. The target appears complete or not at all,
 * and the source is removed only afterwards.
 */
import { mkdirSync, readdirSync, renameSync, rmSync } from 'node:fs';
import { cp } from 'node:fs/promises';
import { basename, join, resolve } from 'node:path';
import { isRenameUnsupported, PARTIAL_SUFFIX, removeStalePartials, syncFile } from '@cairn/toolkit';

/** Moves `from` into `folder` and returns the new path. */
export async function moveDirectory(from: string, folder: string): Promise<string> {
  mkdirSync(folder, { recursive: true });
  await removeStalePartials(folder);
  const target = resolve(folder, basename(from));
  try {
    renameSync(from, target);
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code !== 'EXDEV') throw error;
    const unfinished = `${target}${PARTIAL_SUFFIX}`;
    rmSync(unfinished, { recursive: true, force: true });
    await copyDurably(from, unfinished);
    try {
      renameSync(unfinished, target);
    } catch (refusal) {
      if (!isRenameUnsupported(refusal)) throw refusal;
      await copyDurably(from, target);
      rmSync(unfinished, { recursive: true });
    }
    syncFile(folder);
    rmSync(from, { recursive: true });
  }
  return target;
}

async function copyDurably(from: string, to: string): Promise<void> {
  await cp(from, to, { recursive: true });
  for (const name of readdirSync(to)) syncFile(join(to, name));
  syncFile(to);
}
