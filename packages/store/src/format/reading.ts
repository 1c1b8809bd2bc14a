/**
 * Reads and verifies records. The `requireRecord` functions read records that must exist, and
 * report a missing record as damage.
 */

import { readU64 } from '@cairn/ledger';
import type { Index } from '@cairn/raft';
import { type Disk, type DiskOperation, type DiskRange, type DiskRecord, remove } from '../disk.ts';
import { damagedRecord } from '../errors.ts';
import type { CatalogEntry, ChannelState, ConfigBlockPosition } from '../types.ts';
import {
  KEY_SUFFIX_OFFSET,
  numberedKey,
  singletonKey,
  TABLES,
  type Table,
  tableRange,
} from './keys.ts';
import {
  blockChecksum,
  CODECS,
  type Codec,
  hasValidChecksum,
  type LogRecord,
  type NumberRecord,
  open,
  readIntact,
} from './records.ts';

function requireRecord<T>(
  disk: Disk,
  catalogEntry: CatalogEntry,
  key: Uint8Array,
  form: Codec<T>,
  record: string,
  number: number | null = null,
): T {
  const bytes = disk.get(key);
  const value = open(key, bytes, form);
  if (value !== null) return value;
  throw damagedRecord(catalogEntry, record, number, bytes === undefined ? 'missing' : 'checksum');
}

export const requireLogRecord = (disk: Disk, catalogEntry: CatalogEntry, index: Index): LogRecord =>
  requireRecord(
    disk,
    catalogEntry,
    numberedKey(catalogEntry.slot, TABLES.log, index),
    CODECS.log,
    'entry',
    index,
  );

export function requireNumberRecord(
  disk: Disk,
  catalogEntry: CatalogEntry,
  number: number,
): NumberRecord {
  const key = numberedKey(catalogEntry.slot, TABLES.number, number);
  return requireRecord(disk, catalogEntry, key, CODECS.number, 'block', number);
}

export function requireBlock(disk: Disk, catalogEntry: CatalogEntry, number: number): Uint8Array {
  const record = requireNumberRecord(disk, catalogEntry, number);
  const key = numberedKey(catalogEntry.slot, TABLES.block, number);
  const bytes = disk.get(key);
  if (bytes === undefined) throw damagedRecord(catalogEntry, 'block', number, 'missing');
  if (bytes.length !== record.length || blockChecksum(key, bytes) !== record.checksum) {
    throw damagedRecord(catalogEntry, 'block', number, 'checksum');
  }
  return bytes;
}

/** Reads the state needed at startup. This takes only a few records, however long the log is. */
export function readChannelState(disk: Disk, catalogEntry: CatalogEntry): ChannelState {
  const { slot } = catalogEntry;
  const state = requireRecord(
    disk,
    catalogEntry,
    singletonKey(slot, TABLES.state),
    CODECS.state,
    'state',
  );
  const { termCount, configCount, ...core } = state;
  const terms = requireRecord(
    disk,
    catalogEntry,
    singletonKey(slot, TABLES.terms),
    CODECS.terms,
    'terms',
  );
  const configBlocks = readConfigBlocks(disk, catalogEntry);
  if (terms.length !== termCount) throw damagedRecord(catalogEntry, 'terms', null, 'contradiction');
  if (configBlocks.length !== configCount) {
    throw damagedRecord(catalogEntry, 'list of config blocks', null, 'missing');
  }
  // If an entry exists beyond the last index in the state record, that record is outdated, and the
  // vote in it might be outdated too.
  if (readIntact(disk, numberedKey(slot, TABLES.log, core.last + 1), CODECS.log) !== null) {
    throw damagedRecord(catalogEntry, 'state', null, 'contradiction');
  }
  const newest = requireLogRecord(disk, catalogEntry, core.last);
  if (newest.term !== terms.at(-1)?.term || newest.newestNumber !== core.newestNumber) {
    throw damagedRecord(catalogEntry, 'entry', core.last, 'contradiction');
  }
  return { ...core, terms, configBlocks };
}

function readConfigBlocks(disk: Disk, catalogEntry: CatalogEntry): ConfigBlockPosition[] {
  return readAllIn(disk, tableRange(catalogEntry.slot, TABLES.configBlock)).map(
    ({ key, value }) => {
      const index = open(key, value, CODECS.configBlock);
      if (index === null)
        throw damagedRecord(catalogEntry, 'list of config blocks', null, 'checksum');
      return { number: readU64(key, KEY_SUFFIX_OFFSET), index };
    },
  );
}

type KeyRange = Pick<DiskRange, 'from' | 'to'>;

export const readAllIn = (disk: Disk, range: KeyRange): DiskRecord[] =>
  disk.range({ ...range, limit: Number.MAX_SAFE_INTEGER });

export const hasRecords = (disk: Disk, range: KeyRange): boolean =>
  disk.range({ ...range, limit: 1 }).length > 0;

export const removalsOf = (disk: Disk, range: KeyRange): DiskOperation[] =>
  readAllIn(disk, range).map(({ key }) => remove(key));

/** Returns the last key in a table whose record passes its checksum, which also covers the key. */
export function lastIntactKey(disk: Disk, slot: number, table: Table): Uint8Array | null {
  for (let limit = 1; ; limit *= 2) {
    const records = disk.range({ ...tableRange(slot, table), reverse: true, limit });
    const last = records.find(({ key, value }) => hasValidChecksum(key, value));
    if (last !== undefined || records.length < limit) return last?.key ?? null;
  }
}

/** Returns the number of a table's last intact record, or -1 if there is none. */
export function lastIntactNumber(disk: Disk, slot: number, table: Table): number {
  const key = lastIntactKey(disk, slot, table);
  return key === null ? -1 : readU64(key, KEY_SUFFIX_OFFSET);
}

/** Iterates over a table, reading `chunk` records at a time. The table may change between reads. */
export function* recordsIn(
  disk: Disk,
  { slot }: CatalogEntry,
  table: Table,
  chunk = 1_000,
): Generator<DiskRecord, void> {
  const { from: start, to } = tableRange(slot, table);
  for (let from = start; ;) {
    const records = disk.range({ from, to, limit: chunk });
    yield* records;
    if (records.length < chunk) return;
    from = Buffer.concat([records.at(-1)!.key, Uint8Array.of(0)]);
  }
}

/**
 * The value of the fork record while a copy waits for a recovery that it can still apply. No copy
 * can fork at block 0. Releases up to 0.13 take it for a fork, so the copy stays fenced there.
 */
export const AWAITS_RECOVERY = 0;

export const readForkRecord = (disk: Disk, slot: number): number | null =>
  readIntact(disk, numberedKey(slot, TABLES.fork, 0), CODECS.fork);

/** Returns the block number at which a channel forked, or null if no intact record says so. */
export function readFork(disk: Disk, slot: number): number | null {
  const number = readForkRecord(disk, slot);
  return number === AWAITS_RECOVERY ? null : number;
}
