/**
 * Converts the data of a stopped orderer so that releases 0.2 to 0.5 can open it. It copies the ids
 * that were indexed since the upgrade into the legacy table, and then lowers the store format.
 *
 * The legacy table is sorted, so the ids are copied in sorted order. In chain order, every random id
 * would rewrite a page. A partly copied table has ids beyond its mark, which older releases must not
 * see, so the format is 5 until the last step. The current index is left intact, so an interrupted
 * conversion can be repeated or abandoned.
 */
import { ByteWriter, compareSlices } from '@cairn/ledger';
import { NO_WRITES, StoredChannel } from './channel-store.ts';
import { prepareDirectory } from './data-directory.ts';
import type { Disk, DiskOperation } from './disk.ts';
import { StoreError } from './errors.ts';
import { isFirstFormat } from './first-release/format.ts';
import { type LegacyPage, legacyPageOf } from './id-index/legacy-table.ts';
import {
  blockOfRecord,
  damagedIndex,
  idOfRecord,
  putChecked,
  readChecked,
  recordEnd,
} from './id-index/pages.ts';
import { legacyIndexKey, storeKey, TABLES } from './keys.ts';
import { openLmdbDisk } from './lmdb-disk.ts';
import { putState } from './operations.ts';
import { readChannelState } from './reading.ts';
import { FORMAT_VERSION, FORMAT_VERSION_CUT, FORMAT_VERSION_RUNS, FORMS, put } from './records.ts';
import { readPlaces, readStoreRecord } from './store.ts';
import type { ChannelPlace, LegacyIndex } from './types.ts';

const STEP_IDS = 20_000;
/** Index pages that are sorted together: 256 MiB, which hold about four million UUIDs. */
const SORTED_PAGES = 65_536;
const INDEX_PAGE_BYTES = 4_096;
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

export function* downgradeSteps(
  disk: Disk,
  sortedPages = SORTED_PAGES,
): Generator<DowngradeStep, void> {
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
    if (channel.index.needsRebuild) throw damagedIndex(channel, 'incomplete');
    total += channel.index.manifest.count - state.legacyIndex.count;
  }
  const putFormat = (formatVersion: number) =>
    put(storeKey(), FORMS.store, { ...store, formatVersion });
  const last: DiskOperation[] = [];
  let converted = 0;
  for (const { state, channel } of channels) {
    const { firstPage, nextPage, mark } = channel.index.manifest;
    let { legacyIndex } = state;
    if (mark <= legacyIndex.mark) continue;
    for (let from = firstPage; from < nextPage; from += sortedPages) {
      const pages = { from, to: Math.min(nextPage, from + sortedPages) };
      for (const records of sortedRecords(disk, channel, pages, legacyIndex.mark)) {
        const { operations, count, greatestId } = insert(disk, channel, legacyIndex, records);
        converted += count - legacyIndex.count;
        legacyIndex = { ...legacyIndex, count, greatestId };
        operations.push(
          putState(channel.slot, { ...state, legacyIndex }),
          putFormat(FORMAT_VERSION_RUNS),
        );
        yield { operations, converted, total };
      }
    }
    last.push(putState(channel.slot, { ...state, legacyIndex: { ...legacyIndex, mark } }));
  }
  const isPruned = channels.some(({ channel }) => channel.kept > 0);
  last.push(putFormat(isPruned ? FORMAT_VERSION_CUT : FORMAT_VERSION));
  yield { operations: last, converted: total, total };
}

/** Yields the pages' records of the blocks above `after` in groups, in the order of their ids. */
function* sortedRecords(
  disk: Disk,
  channel: ChannelPlace,
  { from, to }: { readonly from: number; readonly to: number },
  after: number,
): Generator<RecordsById, void> {
  const all = Buffer.allocUnsafe((to - from) * INDEX_PAGE_BYTES);
  const starts: number[] = [];
  for (let number = from, end = 0; number < to; number += 1) {
    const page = readChecked(disk, channel, TABLES.indexPage, number);
    all.set(page, end);
    for (let at = 0; at < page.length; at = recordEnd(page, at)) {
      if (blockOfRecord(page, at) > after) starts.push(end + at);
    }
    end += page.length;
  }
  // The sort is stable, so an id that a faulty leader has repeated keeps its first place.
  starts.sort((one, other) => compareSlices(all, one + 1, all[one]!, all, other + 1, all[other]!));
  for (let first = 0; first < starts.length; first += STEP_IDS) {
    const records: RecordsById = new Map();
    for (const at of starts.slice(first, first + STEP_IDS)) {
      const id = idOfRecord(all, at);
      if (!records.has(id)) records.set(id, all.subarray(at, recordEnd(all, at)));
    }
    yield records;
  }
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
