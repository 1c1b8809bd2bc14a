/**
 * Prepares a stopped orderer's data for any release. The older the release, the more steps it needs:
 *
 *   up to 0.9  the commits in the write-ahead log move to the data file
 *   up to 0.5  the id index is converted (`downgrade.ts`)
 *   up to 0.3  no block may have been pruned
 *   0.1        the records return to their first format (`first-release-return.ts`)
 */
import { existsSync } from 'node:fs';
import { join } from 'node:path';
import type { Disk } from '../disk.ts';
import { StoreError } from '../errors.ts';
import { currentFormatView, requireStoreRecord } from '../format/catalog.ts';
import { prepareDirectory } from '../lmdb/data-directory.ts';
import { changeData, withLmdbDisk } from '../open-disk.ts';
import { LOG_FILE } from '../wal/log-file.ts';
import { downgradeData, hasPrunedBlocks } from './downgrade.ts';
import { isFirstFormat } from './first-release-format.ts';
import { planFirstReleaseReturn } from './first-release-return.ts';

/** All releases, oldest first. */
export const RELEASES = [
  '0.1',
  '0.2',
  '0.3',
  '0.4',
  '0.5',
  '0.6',
  '0.7',
  '0.8',
  '0.9',
  '0.10',
  '0.11',
  '0.12',
  '0.13',
  '0.14',
  '0.15',
] as const;

type Release = (typeof RELEASES)[number];

/**
 * Returns false if there was nothing to do. Rejects with a `StoreError` if the directory is in use,
 * missing or damaged. Data that has no equivalent in that release is rejected before the first write.
 */
export async function downgradeTo(
  directory: string,
  release: Release,
  onProgress: (convertedIds: number, totalIds: number) => void = () => {},
): Promise<boolean> {
  const isUpTo = (last: Release) => RELEASES.indexOf(release) <= RELEASES.indexOf(last);
  const inspect = <Result>(read: (disk: Disk) => Result) =>
    withLmdbDisk({ directory, readOnly: true, fatal: () => {} }, read);
  if (!isUpTo('0.9')) {
    await inspect(requireStore);
    return false;
  }
  if (isUpTo('0.3')) {
    if (await inspect(isFirstFormat)) return false;
    await inspect((disk) => requireConvertible(disk, release));
  }
  const wasLogEmptied = await emptyLog(directory);
  const wasIndexConverted = isUpTo('0.5') && (await downgradeData(directory, onProgress));
  if (release !== '0.1') return wasLogEmptied || wasIndexConverted;
  await changeData(directory, planFirstReleaseReturn);
  return true;
}

const requireStore = (disk: Disk) => requireStoreRecord(currentFormatView(disk));

function requireConvertible(disk: Disk, release: Release): void {
  if (hasPrunedBlocks(disk)) {
    const message = `The data cannot be rolled back to release ${release}: old blocks have been pruned. See "Downgrade" in docs/operations/upgrade.md.`;
    throw new StoreError('STORE_TOO_NEW', message);
  }
  if (release === '0.1') planFirstReleaseReturn(disk);
}

/** Opening the data for writing replays and deletes the log of a crash. Returns whether it did. */
async function emptyLog(directory: string): Promise<boolean> {
  prepareDirectory(directory, true);
  const log = join(directory, LOG_FILE);
  const hadLog = existsSync(log);
  await withLmdbDisk({ directory, fatal: () => {} }, requireStore);
  return hadLog && !existsSync(log);
}
