/** Creates online backups. Each backup is a subdirectory of `backups/` in the data directory. */
import { join } from 'node:path';
import { type BackupOutcome, type Logger, type OrdererOptions, silentLogger } from '@cairn/orderer';
import { BACKUPS, type FileDisk } from '@cairn/store';
import { Progress } from './progress.ts';

type CopiedDisk = Pick<FileDisk, 'copyTo' | 'freeBytes' | 'diskBytes' | 'reusableBytes'>;

/**
 * Returns the backup handler. Concurrent requests share one backup, and a backup is rejected unless
 * it leaves `reserveBytes` free for the orderer.
 */
export function backupsOf(
  directory: string,
  reserveBytes: number,
  disk: CopiedDisk,
  log: Logger = silentLogger,
): NonNullable<OrdererOptions['backUp']> {
  let running: Promise<BackupOutcome> | null = null;
  const copy = async (): Promise<BackupOutcome> => {
    const path = join(directory, BACKUPS, new Date().toISOString().replaceAll(':', '-'));
    // A backup omits the data file's free pages.
    const copyBytes = disk.diskBytes() - disk.reusableBytes();
    if (disk.freeBytes() - copyBytes < reserveBytes) {
      return {
        fault: `There is no room for a backup in ${directory}. Move or delete older backups first.`,
      };
    }
    try {
      const progress = new Progress('Writing the backup', log);
      await disk.copyTo(path, progress.update);
      progress.finish();
      return { path };
    } catch (error) {
      return { fault: `The backup to ${path} failed: ${(error as Error).message}.` };
    }
  };
  return (done) => {
    running ??= copy().finally(() => {
      running = null;
    });
    void running.then(done);
  };
}
