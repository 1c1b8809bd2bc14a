/**
 * What a process was copying into or out of a data directory when it was killed. Only the holder of the
 * directory's lock makes such copies, so whoever gets the lock finds nothing but leftovers.
 */
import { rm } from 'node:fs/promises';
import { join } from 'node:path';
import { namesIn } from './whole-file.ts';

/** The end of a copy's name until it is complete. */
export const UNFINISHED = '.part';
/** Folder of the copies that a running orderer makes. */
export const BACKUPS = 'backups';

export async function removeUnfinished(directory: string): Promise<void> {
  for (const folder of [directory, join(directory, BACKUPS)]) {
    for (const name of namesIn(folder).filter((each) => each.endsWith(UNFINISHED))) {
      await rm(join(folder, name), { recursive: true, force: true });
    }
  }
}
