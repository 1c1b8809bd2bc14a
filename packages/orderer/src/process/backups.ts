/**
 * Copies of the data directory, made while the orderer runs: beside the data, one directory for each.
 */
import { join } from 'node:path';
import { BACKUPS, type FileDisk } from '@cairn/store';
import type { BackupOutcome } from '../endpoints/orderer-endpoints.ts';
import type { OrdererOptions } from '../orderer.ts';
import { type Logger, silentLogger } from '../telemetry.ts';
import { Progress } from './progress.ts';

type CopiedDisk = Pick<FileDisk, 'copyTo' | 'freeBytes' | 'diskBytes' | 'reusableBytes'>;

/** Simultaneous requests get one copy. It leaves `reserveBytes` free for the orderer. */
export function backupsOf(
  directory: string,
  reserveBytes: number,
  disk: CopiedDisk,
  log: Logger = silentLogger,
): NonNullable<OrdererOptions['backUp']> {
  let running: Promise<BackupOutcome> | null = null;
  const copy = async (): Promise<BackupOutcome> => {
    const path = join(directory, BACKUPS, new Date().toISOString().replaceAll(':', '-'));
    // It lacks the free pages of the data file.
    const copyBytes = disk.diskBytes() - disk.reusableBytes();
    if (disk.freeBytes() - copyBytes < reserveBytes) {
      return { fault: `There is no room for a copy in ${directory}: move older ones away first.` };
    }
    try {
      const progress = new Progress('Writing the backup', log);
      await disk.copyTo(path, progress.update);
      progress.finish();
      return { path };
    } catch (error) {
      return { fault: `The copy to ${path} failed: ${(error as Error).message}.` };
    }
  };
  return (done) => {
    running ??= copy().finally(() => {
      running = null;
    });
    void running.then(done);
  };
}
