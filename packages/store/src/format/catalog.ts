/** Reads the store's own record and its list of channels, and rejects unsupported formats. */
import { HASH_BYTES, readU32 } from '@cairn/ledger';
import { isFirstFormat, migratedView, migrationOf } from '../compat/first-release-format.ts';
import type { Disk, DiskOperation } from '../disk.ts';
import { DAMAGE_REMEDY, StoreError, storeMissing } from '../errors.ts';
import type { CatalogEntry } from '../types.ts';
import { channelKey, slotRange, storeKey } from './keys.ts';
import { hasRecords, readAllIn } from './reading.ts';
import {
  CODECS,
  FORMAT_VERSION,
  FORMAT_VERSION_LOGGED,
  FORMAT_VERSION_RUNS,
  open,
  put,
  readIntact,
  type StoreRecord,
  u32,
} from './records.ts';

export const putStore = (record: StoreRecord) => put(storeKey(), CODECS.store, record);

export const putChannel = (catalogEntry: CatalogEntry, isLeft: boolean): DiskOperation =>
  put(channelKey(catalogEntry.slot), CODECS.channel, { ...catalogEntry, isLeft });

/**
 * Returns the writes that give the store a new identity (directory number), so that its earlier
 * votes no longer count.
 */
export function renumberedStore(disk: Disk, directory: number): readonly DiskOperation[] {
  if (isFirstFormat(disk)) return migrationOf(disk, { known: directory, fresh: directory });
  const record = requireStoreRecord(disk);
  const { catalogEntries } = readCatalog(disk, record);
  const channels = catalogEntries.map((catalogEntry) =>
    putChannel({ ...catalogEntry, directory }, false),
  );
  return [putStore({ ...record, directory, starts: 0 }), ...channels];
}

/**
 * Returns the write that replaces a lost store record, if the channel records show its content.
 * The caller must then renumber the store. The format is unknown, so the latest one is assumed.
 */
export function rebuiltStoreRecord(disk: Disk): DiskOperation[] {
  if (disk.get(storeKey()) !== undefined) return [];
  const channels = readAllIn(disk, { from: channelKey(0), to: channelKey(0xffff_ffff) });
  // In format 1, the length of the name follows the id. In later formats, that byte is 0.
  if (channels.length === 0 || channels.some(({ value }) => value[HASH_BYTES] !== 0)) return [];
  let channelCount = readU32(channels.at(-1)!.key, 1) + 1;
  while (hasRecords(disk, slotRange(channelCount))) channelCount += 1;
  return [putStore({ formatVersion: FORMAT_VERSION_RUNS, directory: 1, channelCount, starts: 0 })];
}

/** Returns a read-only view that presents a format 1 store as if it had been migrated. */
export const currentFormatView = (disk: Disk): Disk =>
  isFirstFormat(disk) ? migratedView(disk) : disk;

export function readStoreRecord(disk: Disk): StoreRecord | null {
  const key = storeKey();
  const bytes = disk.get(key);
  if (bytes === undefined) {
    if (!hasRecords(disk, { from: Uint8Array.of(0), to: Uint8Array.of(0xff) })) return null;
    throw damagedStore('its first record is missing');
  }
  const formatVersion = open(key, bytes, u32);
  if (formatVersion === null) throw damagedStore('its first record does not match its checksum');
  if (formatVersion > FORMAT_VERSION_RUNS) {
    throw new StoreError(
      'STORE_TOO_NEW',
      `The store has format ${formatVersion}; this version of Cairn reads up to ${FORMAT_VERSION_LOGGED}. ` +
        'Use the version that wrote it, or a newer one.',
    );
  }
  if (formatVersion < FORMAT_VERSION) {
    throw new StoreError(
      'STORE_TOO_OLD',
      `The store has format ${formatVersion}, which no release of Cairn had; this version needs ${FORMAT_VERSION}. ` +
        'Nothing was changed: run the version that wrote it.',
    );
  }
  return open(key, bytes, CODECS.store);
}

export function requireStoreRecord(disk: Disk): StoreRecord {
  const record = readStoreRecord(disk);
  if (record === null) throw storeMissing();
  return record;
}

export interface Catalog {
  readonly catalogEntries: CatalogEntry[];
  readonly left: CatalogEntry[];
  readonly unreadable: StoreError[];
}

export function readCatalog(disk: Disk, { channelCount }: StoreRecord): Catalog {
  const found: Catalog = { catalogEntries: [], left: [], unreadable: [] };
  for (let slot = 0; slot < channelCount; slot += 1) {
    const record = readIntact(disk, channelKey(slot), CODECS.channel);
    if (record === null) {
      found.unreadable.push(damagedStore(`the record of channel number ${slot} is damaged`, slot));
      continue;
    }
    const { isLeft, ...catalogEntry } = record;
    (isLeft ? found.left : found.catalogEntries).push({ slot, ...catalogEntry });
  }
  return found;
}

function damagedStore(why: string, slot?: number): StoreError {
  return new StoreError('RECORD_DAMAGED', `The store is damaged: ${why}. ${DAMAGE_REMEDY}`, {
    record: 'store',
    ...(slot !== undefined && { number: slot }),
  });
}
