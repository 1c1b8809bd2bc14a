/**
 * Converts the data of a stopped orderer so that releases 0.2 to 0.5 can open it. It copies the ids
 * that were indexed since the upgrade into the legacy table, and then lowers the store format.
 *
 * Each transaction copies whole blocks and advances the legacy table's mark with them. The current
 * index is left intact, so an interrupted conversion can be repeated or abandoned.
 */
import { ByteWriter } from '@cairn/ledger';
import { NO_WRITES, StoredChannel } from './channel-store.ts';
import { prepareDirectory } from './data-directory.ts';
import type { Disk, DiskOperation } from './disk.ts';
import { StoreError } from './errors.ts';
import { isFirstFormat } from './first-release/format.ts';
import { type LegacyPage, legacyPageOf } from './id-index/legacy-table.ts';
import { blockOfRecord, idOfRecord, putChecked, readChecked, recordEnd } from './id-index/pages.ts';
import { legacyIndexKey, storeKey, TABLES } from './keys.ts';
import { openLmdbDisk } from './lmdb-disk.ts';
import { putState } from './operations.ts';
import { readChannelState } from './reading.ts';
import { FORMAT_VERSION, FORMAT_VERSION_CUT, FORMS, put } from './records.ts';
import { readPlaces, readStoreRecord } from './store.ts';
import type { ChannelPlace, LegacyIndex } from './types.ts';

const STEP_IDS = 50_000;
/** Older releases split a page once its records reach this size. */
const LEGACY_PAGE_BYTES = 3_900;

export interface DowngradeStep {
  /** Must be durable before the next step is taken. */
  readonly operations: readonly DiskOperation[];
  /** The number of ids converted so far, including this step. `total` counts all ids to convert. */
  readonly converted: number;
  readonly total: number;
}

type RecordsById = Map<string, Uint8Array>;

/** Converts a data directory. Rejects with a `StoreError` if it is in use, missing or damaged. */
export async function downgradeData(
  directory: string,
  onProgress: (converted: number, total: number) => void,
): Promise<void> {
  prepareDirectory(directory, true);
  let fail: (error: StoreError) => void = () => {};
  const disk = await openLmdbDisk({ directory, fatal: (error) => fail(error) });
  try {
    for (const { operations, converted, total } of downgradeSteps(disk)) {
      await new Promise<void>((resolve, reject) => {
        fail = reject;
        disk.commit(operations, resolve);
      });
      onProgress(converted, total);
    }
  } finally {
    await disk.close();
  }
}

export function* downgradeSteps(disk: Disk): Generator<DowngradeStep, void> {
  if (isFirstFormat(disk)) return;
  const store = readStoreRecord(disk);
  if (store === null) throw new StoreError('STORE_MISSING', 'The data directory holds no store.');
  const { places, unreadable } = readPlaces(disk, store);
  if (unreadable[0] !== undefined) throw unreadable[0];
  const channels = places.map((place) => {
    const state = readChannelState(disk, place);
    return { state, channel: new StoredChannel(disk, place, state, NO_WRITES) };
  });
  let total = 0;
  for (const { state, channel } of channels) {
    total += channel.index.manifest.count - state.legacyIndex.count;
  }
  let converted = 0;
  for (const { state, channel } of channels) {
    let { legacyIndex } = state;
    for (const { mark, records } of newerRecords(disk, channel, legacyIndex.mark)) {
      const inserted = insert(disk, channel, legacyIndex, records);
      legacyIndex = { mark, count: inserted.count, greatestId: inserted.greatestId };
      converted += records.size;
      const operations = [
        ...inserted.operations,
        putState(channel.slot, { ...state, legacyIndex }),
      ];
      yield { operations, converted, total };
    }
  }
  const isPruned = channels.some(({ channel }) => channel.kept > 0);
  const formatVersion = isPruned ? FORMAT_VERSION_CUT : FORMAT_VERSION;
  const operations = [put(storeKey(), FORMS.store, { ...store, formatVersion })];
  yield { operations, converted: total, total };
}

/** Yields the records of the blocks above `after`, in groups of whole blocks. */
function* newerRecords(disk: Disk, channel: StoredChannel, after: number) {
  const { firstPage, nextPage, mark } = channel.index.manifest;
  let records: RecordsById = new Map();
  let lastBlock = after;
  for (let number = firstPage; number < nextPage && mark > after; number += 1) {
    const page = readChecked(disk, channel, TABLES.indexPage, number);
    for (let at = 0; at < page.length; at = recordEnd(page, at)) {
      const block = blockOfRecord(page, at);
      if (block <= after) continue;
      if (block > lastBlock && records.size >= STEP_IDS) {
        yield { mark: lastBlock, records };
        records = new Map();
      }
      lastBlock = block;
      const id = idOfRecord(page, at);
      if (!records.has(id)) records.set(id, page.subarray(at, recordEnd(page, at)));
    }
  }
  if (mark > after) yield { mark, records };
}

/** Rewrites the legacy pages that receive records. Ids above all others go to the last page. */
function insert(disk: Disk, channel: ChannelPlace, legacy: LegacyIndex, added: RecordsById) {
  const operations: DiskOperation[] = [];
  const ids = [...added.keys()].sort();
  const last = legacy.greatestId ?? '';
  let { count } = legacy;
  for (let next = 0; next < ids.length; ) {
    const first = ids[next]!;
    const isAboveAll = first > last;
    const page: LegacyPage =
      last === ''
        ? { lower: '', greatest: '', records: new Uint8Array(0) }
        : legacyPageOf(disk, channel, isAboveAll ? last : first);
    const records: RecordsById = new Map();
    for (let at = 0; at < page.records.length; at = recordEnd(page.records, at)) {
      records.set(
        idOfRecord(page.records, at),
        page.records.subarray(at, recordEnd(page.records, at)),
      );
    }
    count -= records.size;
    for (; next < ids.length && (page.greatest === last || ids[next]! <= page.greatest); next++) {
      if (!records.has(ids[next]!)) records.set(ids[next]!, added.get(ids[next]!)!);
    }
    count += records.size;
    if (page.greatest !== '') {
      operations.push({ type: 'remove', key: legacyIndexKey(channel.slot, page.greatest) });
    }
    for (const each of legacyPagesOf(channel.slot, page.lower, records)) operations.push(each);
  }
  const greatest = ids.at(-1) ?? '';
  return { operations, count, greatestId: greatest > last ? greatest : legacy.greatestId };
}

/** Splits records evenly into pages. */
function* legacyPagesOf(slot: number, lower: string, records: RecordsById) {
  const ids = [...records.keys()].sort();
  const bytes = [...records.values()].reduce((sum, { length }) => sum + length, 0);
  const perPage = Math.ceil(ids.length / Math.ceil(bytes / LEGACY_PAGE_BYTES));
  for (let from = 0; from < ids.length; from += perPage) {
    const own = ids.slice(from, from + perPage);
    const bound = ids[from - 1] ?? lower;
    const page = new ByteWriter().u8(bound.length).ascii(bound).u16(own.length);
    for (const id of own) page.put(records.get(id)!);
    yield putChecked(legacyIndexKey(slot, own.at(-1)!), Buffer.from(page.u32(0).finish()));
  }
}
