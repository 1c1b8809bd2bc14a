/**
 * Index pages: the record of every transaction, in the order of the chain. A page is written once
 * and never changes, so it costs the same whatever the ids look like.
 *
 *   page   := records | crc32
 *   record := id length u8 | id | block u64 | position u32 | first 16 bytes of the leaf hash
 *
 * Records are handled in place, without an object or a string for each, because a batch has
 * thousands of them.
 */
import { crc32 } from 'node:zlib';
import { compareSlices, readAscii, readU32, readU64, writeU32, writeU64 } from '@cairn/ledger';
import type { Disk, DiskOperation } from '../disk.ts';
import { assert, type DamageReason, damagedRecord, ID_INDEX, StoreError } from '../errors.ts';
import { numberedKey, type TABLES } from '../format/keys.ts';
import { CHECKSUM_BYTES, hasValidChecksum, LEAF_BYTES } from '../format/records.ts';
import type { CatalogEntry, IndexedTransaction, IndexSource } from '../types.ts';

const POSITION_BYTES = 8 + 4;
const RECORD_FIXED_BYTES = 1 + POSITION_BYTES + LEAF_BYTES;
const ID_BYTES_MAX = 64;
const LEAF_HASH_BYTES = 32;
/**
 * With its checksum and LMDB's 24-byte header, a full page fits one 4 KiB page of the data file.
 */
const PAGE_BYTES_MAX = 4_096 - 24 - CHECKSUM_BYTES;

export const damagedIndex = (channel: CatalogEntry, why: DamageReason): StoreError =>
  damagedRecord(channel, ID_INDEX, null, why);

export const isIndexDamage = (error: unknown): error is StoreError =>
  error instanceof StoreError && error.details.record === ID_INDEX;

/** The tables of the index whose records are numbered byte strings with a checksum. */
export type IndexTable = (typeof TABLES)['indexPage' | 'indexEntries' | 'indexFilter'];

/** Returns a record without its checksum. Throws `RECORD_DAMAGED` if it is missing or damaged. */
export function readChecked(
  disk: Disk,
  channel: CatalogEntry,
  table: IndexTable,
  number: number,
): Uint8Array {
  const key = numberedKey(channel.slot, table, number);
  const value = disk.get(key);
  if (value === undefined) throw damagedIndex(channel, 'missing');
  if (!hasValidChecksum(key, value)) throw damagedIndex(channel, 'checksum');
  return value.subarray(0, -CHECKSUM_BYTES);
}

/** Writes the checksum into the last four bytes of `value`, without copying the rest. */
export function putWithChecksum(key: Uint8Array, value: Buffer): DiskOperation {
  const end = value.length - CHECKSUM_BYTES;
  value.writeUInt32LE(crc32(value.subarray(0, end), crc32(key)), end);
  return { type: 'put', key, value };
}

export const recordEnd = (records: Uint8Array, at: number): number =>
  at + RECORD_FIXED_BYTES + records[at]!;

export const idOfRecord = (records: Uint8Array, at: number): string =>
  readAscii(records, at + 1, records[at]!);

export const blockOfRecord = (records: Uint8Array, at: number): number =>
  readU64(records, at + 1 + records[at]!);

/** Returns the first record of the id at [start, start + length) of `id`, or null. */
export function findRecord(
  records: Uint8Array,
  id: Uint8Array,
  start: number,
  length: number,
): IndexedTransaction | null {
  for (let at = 0; at < records.length; at = recordEnd(records, at)) {
    if (compareSlices(records, at + 1, records[at]!, id, start, length) !== 0) continue;
    const leaf = at + 1 + length + POSITION_BYTES;
    return {
      block: blockOfRecord(records, at),
      index: readU32(records, leaf - 4),
      leaf16: new Uint8Array(records.subarray(leaf, leaf + LEAF_BYTES)),
    };
  }
  return null;
}

/** Returns the pages for a batch. Each ends with four unused bytes for its checksum. */
export function buildPages(sources: readonly IndexSource[]): Buffer[] {
  const recordBytes = sources.reduce((sum, source) => sum + recordBytesOf(source), 0);
  const pagesMax = Math.ceil(recordBytes / (PAGE_BYTES_MAX - RECORD_FIXED_BYTES - ID_BYTES_MAX));
  const target = Buffer.allocUnsafe(recordBytes + pagesMax * CHECKSUM_BYTES);
  const pages: Buffer[] = [];
  let pageStart = 0;
  let at = 0;
  const endPage = (): void => {
    at += CHECKSUM_BYTES;
    pages.push(target.subarray(pageStart, at));
    pageStart = at;
  };
  for (const source of sources) {
    const { count, idLengths } = source.ids;
    for (let position = 0; position < count; position += 1) {
      if (at - pageStart + RECORD_FIXED_BYTES + idLengths[position]! > PAGE_BYTES_MAX) endPage();
      at = writeRecord(target, at, source, position);
    }
  }
  if (at > pageStart) endPage();
  assert(at <= target.length, 'index pages fit their buffer');
  return pages;
}

function recordBytesOf({ block, ids: { count, idLengths }, leaves }: IndexSource): number {
  assert(Number.isSafeInteger(block) && block >= 0, 'a block number is an unsigned safe integer');
  assert(leaves.length === count * LEAF_HASH_BYTES, 'every indexed transaction has a leaf hash');
  let bytes = count * RECORD_FIXED_BYTES;
  for (let position = 0; position < count; position += 1) bytes += idLengths[position]!;
  return bytes;
}

/** Returns where the record ends. Copies byte by byte, which is faster for so few bytes. */
function writeRecord(
  target: Uint8Array,
  at: number,
  { block, ids, leaves }: IndexSource,
  position: number,
): number {
  const { bytes } = ids;
  const start = ids.idStarts[position]!;
  const length = ids.idLengths[position]!;
  let isValid = length >= 1 && length <= ID_BYTES_MAX;
  target[at] = length;
  for (let i = 0; i < length; i += 1) {
    const byte = bytes[start + i]!;
    if (byte < 0x21 || byte > 0x7e) isValid = false;
    target[at + 1 + i] = byte;
  }
  assert(isValid, 'an id has 1 to 64 bytes of printable ASCII');
  const positionOffset = at + 1 + length;
  writeU64(target, positionOffset, block);
  writeU32(target, positionOffset + 8, position);
  const leaf = positionOffset + POSITION_BYTES;
  const from = position * LEAF_HASH_BYTES;
  for (let i = 0; i < LEAF_BYTES; i += 1) target[leaf + i] = leaves[from + i]!;
  return leaf + LEAF_BYTES;
}
