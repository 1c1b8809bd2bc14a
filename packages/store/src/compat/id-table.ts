/**
 * Reads the id index of releases 0.1 to 0.5: one table of pages, sorted by id. An orderer never
 * writes to it. Its records stay where they are, and the runs point to them.
 *
 *   key   := table prefix | greatest id of the page
 *   value := length u8 | lower bound | count u16 | records | crc32
 *
 * A page holds the ids in (lower bound, greatest id], and its lower bound is the greatest id of the
 * page before it. A missing page is therefore detected instead of being read as "no such id".
 */
import { readAscii } from '@cairn/ledger';
import type { Disk, DiskRecord } from '../disk.ts';
import { KEY_SUFFIX_OFFSET, legacyIndexKey, TABLES, tableRange } from '../format/keys.ts';
import {
  blockMark,
  CHECKSUM_BYTES,
  fields,
  hasValidChecksum,
  text,
  u64,
} from '../format/records.ts';
import { damagedIndex, idOfRecord } from '../id-index/pages.ts';
import type { CatalogEntry, LegacyIndex } from '../types.ts';

export const NO_LEGACY_INDEX: LegacyIndex = { mark: -1, count: 0, greatestId: null };

/** The page number in the entry of an id whose record is in the legacy table. */
export const LEGACY_PAGE = 0;

/** Progress in adding entries for the ids of the legacy table to the runs. */
export interface LegacyIndexMigration {
  /**
   * The last block that the legacy table covered, and the table's size, when the manifest was
   * created.
   */
  readonly mark: number;
  readonly count: number;
  readonly migrated: number;
  /** All ids of the legacy table up to this one have an entry. */
  readonly cursor: string;
}

export const NO_MIGRATION: LegacyIndexMigration = { mark: -1, count: 0, migrated: 0, cursor: '' };

export const migrationCodec = fields<LegacyIndexMigration>({
  mark: blockMark,
  count: u64(),
  migrated: u64(),
  cursor: text,
});

export interface LegacyPage {
  readonly lower: string;
  readonly greatest: string;
  readonly records: Uint8Array;
}

function parseLegacyPage(channel: CatalogEntry, { key, value }: DiskRecord): LegacyPage {
  if (!hasValidChecksum(key, value)) throw damagedIndex(channel, 'checksum');
  return {
    lower: idOfRecord(value, 0),
    greatest: readAscii(key, KEY_SUFFIX_OFFSET, key.length - KEY_SUFFIX_OFFSET),
    records: value.subarray(1 + value[0]! + 2, -CHECKSUM_BYTES),
  };
}

/** Returns up to `limit` pages, starting with the first whose greatest id is at least `id`. */
function pagesFrom(disk: Disk, channel: CatalogEntry, id: string, limit: number): LegacyPage[] {
  const { to } = tableRange(channel.slot, TABLES.legacyIndex);
  const records = disk.range({ from: legacyIndexKey(channel.slot, id), to, limit });
  return records.map((record) => parseLegacyPage(channel, record));
}

/** Returns the page that covers an id, which must not be greater than all ids in the table. */
export function readLegacyPage(disk: Disk, channel: CatalogEntry, id: string): LegacyPage {
  const [page] = pagesFrom(disk, channel, id, 1);
  if (page === undefined || page.lower >= id) throw damagedIndex(channel, 'missing');
  return page;
}

/**
 * Returns up to `limit` consecutive pages, starting with the one that covers the ids above `id`.
 */
export function legacyPagesAfter(
  disk: Disk,
  channel: CatalogEntry,
  id: string,
  limit: number,
): LegacyPage[] {
  const pages = pagesFrom(disk, channel, `${id}\0`, limit);
  const isContiguous = pages.every(({ lower }, at) =>
    at === 0 ? lower <= id : lower === pages[at - 1]!.greatest,
  );
  if (!isContiguous) throw damagedIndex(channel, 'missing');
  return pages;
}
