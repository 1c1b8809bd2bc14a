/**
 * Restores an orderer's data directory from a backup.
 *
 * A backup does not contain the votes and acknowledgements that the orderer sent after the backup
 * was taken. Before the data is moved into place, it therefore gets a new identity: a directory
 * number that appears in no channel configuration. The orderer keeps its blocks, but votes only
 * after the other members have added it again as a new Raft node.
 */

import { randomBytes } from 'node:crypto';
import { existsSync, statSync } from 'node:fs';
import { basename, join } from 'node:path';
import { cloneFile, movePath, PARTIAL_SUFFIX, removeTree, syncPath } from '@cairn/platform/files';
import { isDamage, StoreError, type StoreErrorDetails } from '../errors.ts';
import { currentFormatView, readStoreRecord, renumberedStore } from '../format/catalog.ts';
import { isIndexDamage } from '../id-index/pages.ts';
import { prepareDirectory } from '../lmdb/data-directory.ts';
import { lockDirectory } from '../lmdb/directory-lock.ts';
import { DATA_FILE } from '../lmdb/lmdb-file.ts';
import { removeUnfinished } from '../lmdb/partial-copies.ts';
import { changeData, withLmdbDisk } from '../open-disk.ts';
import { Store } from '../store.ts';
import { setLogAside } from '../wal/log-file.ts';
import { type ListedChannel, listStoredChannels } from './listing.ts';
import { type Salvage, salvageRecords } from './salvage.ts';
import { markAllUnverified, unverifiedMarkOperation } from './unverified.ts';
import { attempt, verifyStore } from './verify.ts';

type OnProgress = (fraction: number) => void;

export interface RestoreOptions {
  /** The backup directory. It is not modified. */
  readonly from: string;
  readonly to: string;
  /** The new identity of the restored data. */
  readonly directoryId: number;
  /** The name under which an existing data file is kept. If null, existing data is an error. */
  readonly replacedName: string | null;
  /** Whether to restore the remaining records if damaged pages have lost some. */
  readonly isLossAccepted?: boolean;
  /** Reports progress as a fraction from 0 to 1. */
  readonly onProgress?: OnProgress;
  /** Reports damage, and errors in reading the write-ahead log, before any data is replaced. */
  readonly warn?: (message: string) => void;
  /**
   * Receives the backup's channels before any data is replaced, and throws to cancel the restore.
   * Unless the backup must be salvaged first, the target has not been created or locked yet.
   */
  readonly review?: (channels: readonly ListedChannel[]) => void;
}

/** The `record` in the details of the error that `isLossAccepted` prevents. */
export const LOST_RECORDS = 'lost records';

export interface Restored {
  /** The channels whose id index is damaged and will be rebuilt. */
  readonly damagedIndexes: string[];
  /** Describes all other damage, such as "blocks 17 to 20 of mychannel". */
  readonly damage: string[];
  /** Describes a write-ahead log that the source needs, but that is missing or unusable. */
  readonly lostLog?: string;
}

/**
 * Rejects with a `StoreError` if the target is locked or has data, or if the backup's pages are too
 * damaged to be read.
 */
export async function restoreData(options: RestoreOptions): Promise<Restored> {
  const { from, to, directoryId, replacedName, onProgress = () => {}, isLossAccepted } = options;
  const { warn, review } = options;
  const stage =
    (start: number, end: number): OnProgress =>
    (fraction) =>
      onProgress(start + fraction * (end - start));
  prepareDirectory(from, true);
  const source = await inspect(from, stage(0, 0.2));
  const pageDamage = source instanceof StoreError ? source : null;
  if (!(source instanceof StoreError)) review?.(source);
  prepareDirectory(to, false);
  const lock = await lockDirectory(to);
  const unfinished = join(to, `restored${PARTIAL_SUFFIX}`);
  try {
    await removeUnfinished(to);
    const target = join(to, DATA_FILE);
    if (replacedName === null && existsSync(target)) {
      const also = pageDamage === null ? '' : `, and the backup ${from} is damaged`;
      const message = `The data directory ${to} already contains data${also}.`;
      throw new StoreError('DATA_FILE_EXISTS', message, { path: to });
    }
    prepareDirectory(unfinished, false);
    const salvage = pageDamage && (await salvageAfter(pageDamage, from, unfinished));
    if (salvage === null) await copy(from, join(unfinished, DATA_FILE), stage(0.2, 0.4));
    const warnings: { lostLog?: string } = {};
    const acceptLostLog = ({ message }: StoreError): void => {
      warnings.lostLog = message;
    };
    await changeData(unfinished, () => [], { warn, logDirectory: from, acceptLostLog });
    if (salvage !== null) review?.(await withLmdbDisk(unchecked(unfinished), listStoredChannels));
    const { damage, intactSlots } = await checkRecords(unfinished, stage(0.4, 0.9));
    if (salvage === 'possiblyStale')
      damage.unshift('the data file, whose latest write may be missing');
    if (salvage !== null && damage.length > 0 && !isLossAccepted) {
      const message = `The backup ${from} has damaged pages, which affect ${damage.join(', ')}.`;
      throw new StoreError('DATA_FILE_DAMAGED', message, { path: from, record: LOST_RECORDS });
    }
    if (damage.length > 0) warn?.(`The backup ${from} is damaged: ${damage.join(', ')}.`);
    else if (salvage !== null)
      warn?.(`The backup ${from} has damaged pages, but no block was lost. Create a new backup.`);
    // The orderer checks a channel again only to find the damage that it must repair.
    const verified = [...intactSlots].map((slot) => unverifiedMarkOperation(slot, null));
    await changeData(unfinished, (disk) => [...markAllUnverified(disk), ...verified]);
    await renumberData(unfinished, directoryId);
    const damagedIndexes = await checkIndexes(unfinished, directoryId, stage(0.9, 1));
    if (replacedName !== null && existsSync(target)) movePath(target, join(to, replacedName));
    if (replacedName !== null) setLogAside(to, basename(replacedName, '.mdb'));
    movePath(join(unfinished, DATA_FILE), target);
    return { damagedIndexes, damage, ...warnings };
  } finally {
    await removeTree(unfinished).finally(lock.release);
  }
}

/**
 * Gives a stopped orderer's data a new identity (directory number). The orderer keeps its blocks,
 * but must rejoin its channels as a new Raft node. Rejects if the write-ahead log is lost.
 */
export async function renumberData(directory: string, directoryId: number): Promise<void> {
  await changeData(directory, (disk) => renumberedStore(disk, directoryId));
  syncPath(join(directory, DATA_FILE));
}

function fatal(error: StoreError): never {
  throw error;
}

/** Opens a file whose pages have been checked already. A lost log is reported when it is replayed. */
const unchecked = (directory: string) =>
  ({ directory, fatal, readOnly: true, fullCheck: false, acceptLostLog() {} }) as const;

/** Checks every page of the backup. Returns its channels, or the damage that requires a salvage. */
async function inspect(directory: string, report: OnProgress) {
  const onCheckProgress = (done: number, total: number): void => report(done / total);
  const options = { ...unchecked(directory), fullCheck: true, onCheckProgress };
  try {
    return await withLmdbDisk(options, (disk) => {
      if (readStoreRecord(currentFormatView(disk)) !== null) return listStoredChannels(disk);
      throw new StoreError('STORE_MISSING', `${directory} holds no store.`, { path: directory });
    });
  } catch (error) {
    if (isDamage(error)) return error;
    throw error;
  }
}

/** The source may be a stopped orderer's data, so it is locked during the copy. */
async function copy(directory: string, target: string, report: OnProgress): Promise<void> {
  const source = join(directory, DATA_FILE);
  const lock = await lockDirectory(directory, true);
  const { size } = statSync(source);
  await cloneFile(source, target, (bytes) => report(bytes / size)).finally(lock.release);
}

async function salvageAfter(error: StoreError, from: string, directory: string): Promise<Salvage> {
  const salvage = await salvageRecords(join(from, DATA_FILE), { directory, fatal });
  if (salvage === 'failed') throw error;
  return salvage;
}

const LISTED_RANGES_MAX = 20;
const BLOCKS_PER_PROGRESS_REPORT = 1_024;

type DamagedRange = StoreErrorDetails & { last?: number };

/** Reads every record outside the id indexes. Returns the damage, and the channels that have none. */
async function checkRecords(directory: string, onProgress: OnProgress) {
  const ranges: DamagedRange[] = [];
  const intactSlots = new Set<number>();
  let unlisted = 0;
  const note = (details: StoreErrorDetails): void => {
    const { channel, record, number } = details;
    const range = ranges.at(-1) ?? {};
    const isNext = number !== undefined && number - 1 === (range.last ?? range.number);
    if (isNext && range.channel === channel && range.record === record) range.last = number;
    else if (ranges.length < LISTED_RANGES_MAX) ranges.push({ ...details });
    else unlisted += 1;
  };
  await withLmdbDisk(unchecked(directory), (disk) => {
    const { channelCount = 1 } = readStoreRecord(currentFormatView(disk)) ?? {};
    let current = { slot: -1, height: 1 };
    for (const finding of verifyStore(disk, { skipsIndexes: true })) {
      if (finding.type === 'channel') {
        current = { slot: finding.channel.slot, height: finding.view.newestNumber + 1 };
        intactSlots.add(current.slot);
      } else if (finding.type === 'damage' && !isIndexDamage(finding.error as unknown)) {
        // An error from LMDB specifies no channel, so all damage counts against the latest one.
        intactSlots.delete(current.slot);
        note(finding.error.details);
      } else if (finding.type === 'block' || finding.type === 'elsewhere') {
        if (finding.number % BLOCKS_PER_PROGRESS_REPORT !== 0) continue;
        onProgress((current.slot + finding.number / current.height) / channelCount);
      }
    }
  });
  return { damage: describeDamage(ranges, unlisted), intactSlots };
}

function describeDamage(ranges: readonly DamagedRange[], unlisted: number): string[] {
  const listed = ranges.map(({ channel, record = 'data file', number, last }) => {
    if (channel === undefined) return record === 'store' ? `channel number ${number}` : record;
    if (last !== undefined) return `${record}s ${number} to ${last} of ${channel}`;
    return `${number === undefined ? `the ${record}` : `${record} ${number}`} of ${channel}`;
  });
  return unlisted === 0 ? listed : [...listed, `${unlisted} more records`];
}

/**
 * Verifies every id index. For a damaged index, starts a rebuild that the orderer will continue.
 */
async function checkIndexes(
  directory: string,
  directoryId: number,
  onProgress: OnProgress,
): Promise<string[]> {
  let failure = null as StoreError | null;
  const damaged: string[] = [];
  await withLmdbDisk({ directory, fatal: (error) => (failure = error) }, (disk) => {
    const store = Store.open(disk, {
      directory: () => directoryId,
      randomBytes,
      filterCacheBytes: 0,
    });
    const catalogEntries = store.channels();
    for (const [at, { name, channelId }] of catalogEntries.entries()) {
      // The orderer reports a channel that cannot be opened, and still serves the others.
      const channel = attempt(() => store.channel(channelId));
      if (channel instanceof StoreError) continue;
      const { index } = channel;
      const { bytes } = index.statistics;
      let readBytes = 0;
      for (const [, read] of index.scrub()) {
        attempt(() => (readBytes += read()));
        onProgress((at + readBytes / Math.max(1, bytes, readBytes)) / catalogEntries.length);
      }
      if (!index.needsRebuild) continue;
      damaged.push(name);
      if (index.manifest.rebuild === null) channel.rebuildIndex(null, () => {});
    }
  });
  if (failure !== null) throw failure;
  return damaged;
}
