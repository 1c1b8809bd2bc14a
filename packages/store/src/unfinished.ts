/**
 * Deletes partial backups and restores that a killed process left in a data directory. Only the
 * holder of the directory lock creates them, so any that exist when the lock is acquired are stale.
 */
import { rm } from 'node:fs/promises';
import { join } from 'node:path';
import { namesIn } from './whole-file.ts';

/** The suffix of a copy's name until the copy is complete. */
export const UNFINISHED = '.part';
/** The subdirectory in which a running orderer writes its backups. */
export const BACKUPS = 'backups';

export async function removeUnfinished(directory: string): Promise<void> {
  for (const folder of [directory, join(directory, BACKUPS)]) {
    for (const name of namesIn(folder).filter((each) => each.endsWith(UNFINISHED))) {
      await rm(join(folder, name), { recursive: true, force: true });
    }
  }
}
