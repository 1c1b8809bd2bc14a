/**
 * Converts the data of a stopped orderer so that releases 0.2 to 0.5 can open it. It copies the ids
 * that were indexed since the upgrade into the legacy table, and then lowers the store format.
 *
 * The legacy table is sorted, so the ids are copied in sorted order. If they were copied in chain
 * order, every random id would rewrite a page. A partly copied table holds ids beyond its recorded
 * last block, which older releases must not see. The store therefore has format 5, which they
 * reject, until the last step. The current index is left intact, so an interrupted conversion can
 * be repeated or abandoned. Damage and a lack of space are detected before the first write.
 */

import { join } from 'node:path';
import { crc32 } from 'node:zlib';
import { ByteWriter } from '@cairn/ledger';
import { readInput } from '@cairn/platform';
import { AppendOnlyFile, PARTIAL_SUFFIX, removeFile } from '@cairn/platform/files';
import { NO_WRITES, StoredChannel } from '../channel/channel-store.ts';
import { putState } from '../channel/operations.ts';
import { type Disk, type DiskOperation, remove } from '../disk.ts';
import { StoreError } from '../errors.ts';
import { putStore, readCatalog, requireStoreRecord } from '../format/catalog.ts';
import { legacyIndexKey, TABLES } from '../format/keys.ts';
import { readChannelState } from '../format/reading.ts';
import { FORMAT_VERSION, FORMAT_VERSION_PRUNED, FORMAT_VERSION_RUNS } from '../format/records.ts';
import {
  damagedIndex,
  idOfRecord,
  putWithChecksum,
  readChecked,
  recordEnd,
} from '../id-index/pages.ts';
import { prepareDirectory } from '../lmdb/data-directory.ts';
import { removeUnfinished } from '../lmdb/partial-copies.ts';
import { openLmdbDisk } from '../open-disk.ts';
import type { CatalogEntry, LegacyIndex } from '../types.ts';
import { isFirstFormat } from './first-release-format.ts';
import { type LegacyPage, readLegacyPage } from './id-table.ts';
import { memorySpill, type Spill, sampleBounds, sortedRecords } from './sorted-records.ts';

const IDS_PER_STEP = 20_000;
/** Index pages that are sorted together: 256 MiB, which hold about four million UUIDs. */
const PAGES_PER_SORT = 65_536;
/**
 * The space needed per byte of new records: one byte for sorting, and two for half-full legacy
 * pages.
 */
const SPACE_FACTOR = 3;
/** The default disk reserve, which an orderer needs to accept transactions afterwards. */
const RESERVE_BYTES = 64 * 1024 * 1024;
/** Older releases split a page once its records reach this size. */
const LEGACY_PAGE_BYTES = 3_900;

export interface DowngradeStep {
  /** These writes must be durable before the next step is taken. */
  readonly operations: readonly DiskOperation[];
  /** The number of ids converted so far, including this step. `total` counts all ids to convert. */
  readonly converted: number;
  readonly total: number;
}

type RecordsById = Map<string, Uint8Array>;

/**
 * Converts a data directory, and returns false if it needed no conversion. Rejects with a
 * `StoreError` if it is in use, missing or damaged.
 */
export async function downgradeData(
  directory: string,
  onProgress: (converted: number, total: number) => void,
): Promise<boolean> {
  prepareDirectory(directory, true);
  let fail: (error: StoreError) => void = () => {};
  const disk = await openLmdbDisk({ directory, fatal: (error) => fail(error) });
  try {
    let isChanged = false;
    const steps = downgradeSteps(disk, PAGES_PER_SORT, fileSpill(directory));
    for (const { operations, converted, total } of steps) {
      await new Promise<void>((resolve, reject) => {
        fail = reject;
        disk.commit(operations, resolve);
      });
      isChanged = true;
      onProgress(converted, total);
    }
    return isChanged;
  } finally {
    await removeUnfinished(directory);
    await disk.close();
  }
}

function fileSpill(directory: string): Spill {
  const pathOf = (group: number): string => join(directory, `sorted-${group}${PARTIAL_SUFFIX}`);
  const checksums: number[] = [];
  return {
    append(group, records) {
      const file = new AppendOnlyFile(pathOf(group));
      file.append(records);
      file.close();
      if (records.length > 0) checksums[group] = crc32(records, checksums[group]);
    },
    take(group) {
      const path = pathOf(group);
      const records = readInput(path);
      if (crc32(records) !== (checksums[group] ?? 0)) {
        const message = `The temporary file ${path} was corrupted. Check the disk, and run the command again.`;
        throw new StoreError('WRITE_FAILED', message, { path });
      }
      checksums[group] = 0;
      removeFile(path);
      return records;
    },
  };
}

export function* downgradeSteps(
  disk: Disk,
  sortedPages = PAGES_PER_SORT,
  spill = memorySpill(),
): Generator<DowngradeStep, void> {
  if (isFirstFormat(disk)) return;
  const store = requireStoreRecord(disk);
  const channels = openChannels(disk).map(({ state, channel }) => {
    return { state, channel, ...survey(disk, channel, state.legacyIndex, sortedPages) };
  });
  const total = channels.reduce((sum, { newIds }) => sum + newIds, 0);
  const newBytes = channels.reduce((sum, each) => sum + each.newBytes, 0);
  checkSpace(disk, newBytes);
  const putFormat = (formatVersion: number) => putStore({ ...store, formatVersion });
  const last: DiskOperation[] = [];
  let converted = 0;
  for (const { state, channel, bounds } of channels) {
    const { mark } = channel.index.manifest;
    let { legacyIndex } = state;
    if (mark <= legacyIndex.mark) continue;
    const sorted = sortedRecords(readIndexPages(disk, channel), legacyIndex.mark, bounds, spill);
    for (const records of inSteps(sorted)) {
      const { operations, count, greatestId } = insert(disk, channel, legacyIndex, records);
      converted += count - legacyIndex.count;
      legacyIndex = { ...legacyIndex, count, greatestId };
      const progress = putState(channel.slot, { ...state, legacyIndex });
      operations.push(progress, putFormat(FORMAT_VERSION_RUNS));
      yield { operations, converted, total };
    }
    last.push(putState(channel.slot, { ...state, legacyIndex: { ...legacyIndex, mark } }));
  }
  const format = hasPrunedBlocks(disk) ? FORMAT_VERSION_PRUNED : FORMAT_VERSION;
  if (last.length === 0 && format === store.formatVersion) return;
  yield { operations: [...last, putFormat(format)], converted: total, total };
}

function openChannels(disk: Disk) {
  const { catalogEntries, unreadable } = readCatalog(disk, requireStoreRecord(disk));
  if (unreadable[0] !== undefined) throw unreadable[0];
  return catalogEntries.map((catalogEntry) => {
    const state = readChannelState(disk, catalogEntry);
    return { state, channel: new StoredChannel(disk, catalogEntry, state, NO_WRITES) };
  });
}

export const hasPrunedBlocks = (disk: Disk): boolean =>
  openChannels(disk).some(({ channel }) => channel.kept > 0);

function* readIndexPages(disk: Disk, channel: StoredChannel): Generator<Uint8Array, void> {
  const { firstPage, nextPage } = channel.index.manifest;
  for (let number = firstPage; number < nextPage; number += 1) {
    yield readChecked(disk, channel, TABLES.indexPage, number);
  }
}

/** Reads every record that the conversion needs. Throws `RECORD_DAMAGED` if one is damaged. */
function survey(disk: Disk, channel: StoredChannel, legacy: LegacyIndex, sortedPages: number) {
  if (channel.index.needsRebuild) throw damagedIndex(channel, 'incomplete');
  for (let id = ''; id < (legacy.greatestId ?? '');)
    id = readLegacyPage(disk, channel, `${id}\0`).greatest;
  const { firstPage, nextPage, count, migration, pageBytes } = channel.index.manifest;
  const groups = Math.ceil((nextPage - firstPage) / sortedPages);
  const bounds = sampleBounds(readIndexPages(disk, channel), count - migration.count, groups);
  const newIds = count - legacy.count;
  const recordBytes = pageBytes / Math.max(1, count - migration.count + migration.migrated);
  return { bounds, newIds, newBytes: newIds * recordBytes };
}

function checkSpace(disk: Disk, newBytes: number): void {
  const missingBytes = SPACE_FACTOR * newBytes + RESERVE_BYTES - disk.freeBytes();
  if (newBytes === 0 || missingBytes <= 0) return;
  const message = `The disk is too full for the conversion, so nothing was changed. Free ${Math.ceil(missingBytes / 1024 ** 2)} MiB, and run the command again.`;
  throw new StoreError('WRITE_FAILED', message);
}

/** Divides sorted records into steps. A repeated id keeps its first record. */
function* inSteps(sorted: Iterable<Uint8Array>): Generator<RecordsById, void> {
  let records: RecordsById = new Map();
  for (const record of sorted) {
    const id = idOfRecord(record, 0);
    if (!records.has(id)) records.set(id, record);
    if (records.size < IDS_PER_STEP) continue;
    yield records;
    records = new Map();
  }
  if (records.size > 0) yield records;
}

/** Rewrites the legacy pages that receive records. Ids above all others go to the last page. */
function insert(disk: Disk, channel: CatalogEntry, legacy: LegacyIndex, added: RecordsById) {
  const operations: DiskOperation[] = [];
  const ids = [...added.keys()].sort();
  const last = legacy.greatestId ?? '';
  let { count } = legacy;
  for (let next = 0; next < ids.length;) {
    const first = ids[next]!;
    const isAboveAll = first > last;
    const page: LegacyPage =
      last === ''
        ? { lower: '', greatest: '', records: new Uint8Array(0) }
        : readLegacyPage(disk, channel, isAboveAll ? last : first);
    const records: RecordsById = new Map();
    for (let at = 0; at < page.records.length; at = recordEnd(page.records, at)) {
      const record = page.records.subarray(at, recordEnd(page.records, at));
      records.set(idOfRecord(record, 0), record);
    }
    count -= records.size;
    for (; next < ids.length && (page.greatest === last || ids[next]! <= page.greatest); next++) {
      if (!records.has(ids[next]!)) records.set(ids[next]!, added.get(ids[next]!)!);
    }
    count += records.size;
    if (page.greatest !== '') operations.push(remove(legacyIndexKey(channel.slot, page.greatest)));
    for (const each of buildLegacyPagePuts(channel.slot, page.lower, records))
      operations.push(each);
  }
  const greatest = ids.at(-1) ?? '';
  return { operations, count, greatestId: greatest > last ? greatest : legacy.greatestId };
}

/** Splits records evenly into pages. */
function* buildLegacyPagePuts(slot: number, lower: string, records: RecordsById) {
  const ids = [...records.keys()].sort();
  const bytes = [...records.values()].reduce((sum, { length }) => sum + length, 0);
  const perPage = Math.ceil(ids.length / Math.ceil(bytes / LEGACY_PAGE_BYTES));
  for (let from = 0; from < ids.length; from += perPage) {
    const own = ids.slice(from, from + perPage);
    const bound = ids[from - 1] ?? lower;
    const page = new ByteWriter().u8(bound.length).ascii(bound).u16(own.length);
    for (const id of own) page.put(records.get(id)!);
    yield putWithChecksum(legacyIndexKey(slot, own.at(-1)!), Buffer.from(page.u32(0).finish()));
  }
}
