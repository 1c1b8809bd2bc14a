/** Syncs a large file while it is being copied, and reports the progress of the copy. */
import { open } from 'node:fs/promises';
import { setTimeout as sleep } from 'node:timers/promises';

const SYNC_INTERVAL_MS = 100;
/** A copy may be read-only, but Windows syncs only files that are open for writing. */
const SYNC_FLAGS = process.platform === 'win32' ? 'r+' : 'r';

/**
 * Resolves when `copying` has finished and the file at `path` is on disk. A single sync at the end
 * would flush gigabytes at once, and would stall every other commit on the same file system.
 */
export async function syncWhileCopying(
  path: string,
  copying: Promise<void>,
  onSynced: (bytes: number) => void,
): Promise<void> {
  const finished = copying.then(() => true);
  try {
    for (let isFinished = false; !isFinished; ) {
      isFinished = await Promise.race([finished, sleep(SYNC_INTERVAL_MS, false)]);
      const file = await open(path, SYNC_FLAGS).catch((error: NodeJS.ErrnoException) => {
        // The copy may not have created the file yet.
        if (error.code === 'ENOENT' && !isFinished) return null;
        throw error;
      });
      if (file === null) continue;
      try {
        const { size } = await file.stat();
        await file.sync();
        onSynced(size);
      } finally {
        await file.close();
      }
    }
  } finally {
    // After a failed sync, the caller must not delete the file while it is still being written.
    await finished.catch(() => {});
  }
}
