/**
 * Deletes partial backups and restores that a killed process left in a data directory. Only the
 * holder of the directory lock creates them, so any that exist when the lock is acquired are stale.
 */

import { join } from 'node:path';
import { errnoOf, namesIn, PARTIAL_SUFFIX, removeTree } from '@cairn/platform/files';

/** The subdirectory in which a running orderer writes its backups. */
export const BACKUPS = 'backups';

export async function removeUnfinished(directory: string): Promise<void> {
  for (const folder of [directory, join(directory, BACKUPS)]) {
    for (const name of namesIn(folder).filter((each) => each.endsWith(PARTIAL_SUFFIX))) {
      await removeTree(join(folder, name)).catch((error: unknown) => {
        // Ignore file system errors. For example, root refuses to follow a `backups` link that
        // another user owns, and that user's orderer then cleans up instead.
        if (errnoOf(error) !== '') throw error;
      });
    }
  }
}
