/** `DIRECTORY/place`: a random name, which shows whether two addresses lead to one archive. */
import { randomUUID } from 'node:crypto';
import { open, readdir, readFile } from 'node:fs/promises';
import { join } from 'node:path';
import { giveTo } from '@cairn/store/whole-file';
import { makeDirectory, unavailable } from '@cairn/toolkit';
import { ArchiveWriter } from './files.ts';

const placeIn = (directory: string): Promise<string | null> =>
  readFile(join(directory, 'place'), 'utf8').catch(() => null);

export interface HeldPlace {
  /** Whether the archive begins now. */
  readonly isNew: boolean;
  /** Rejects once the directory is another one. */
  readonly requireSame: () => Promise<void>;
}

/** Where a file system was mounted there is an empty directory without it, and an archiver would begin anew in it. */
export async function pinArchiveDirectory(directory: string): Promise<HeldPlace> {
  await namePlace(directory);
  const before = await placeIn(directory);
  const requireSame = async (): Promise<void> => {
    if ((await placeIn(directory)) === before) return;
    const message = `${directory} is no longer the archive that it was: the file "place" is missing or another one. See whether its file system is mounted.`;
    throw unavailable('FILE_UNWRITABLE', message);
  };
  return { isNew: (await readdir(directory)).length === 1, requireSame };
}

async function namePlace(directory: string): Promise<void> {
  makeDirectory(directory);
  const path = join(directory, 'place');
  const name = `${randomUUID()}\n`;
  // Of two archivers that begin at once, one makes the file.
  const file = await open(path, 'wx').catch((error: NodeJS.ErrnoException) => {
    if (error.code === 'EEXIST') return null;
    throw error;
  });
  if (file !== null) {
    await file.writeFile(name);
    await file.sync();
    await file.close();
    return giveTo(directory, path);
  }
  // It is empty after a power cut.
  if ((await readFile(path, 'utf8')) !== '') return;
  await new ArchiveWriter().write(path, async () => [Buffer.from(name)]);
}
