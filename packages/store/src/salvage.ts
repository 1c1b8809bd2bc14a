/**
 * Copies the intact records of a damaged data file into a new one, without letting LMDB read the
 * damaged file. One bad page then costs only the records that it hides, not the whole ledger.
 *
 * The new file keeps the directory number, so it must not contain outdated votes or logs. It does
 * not: `findDamagedPage` proves that every leaf belongs to the latest transaction, and the store
 * detects a record that is missing.
 */
import { type FileHandle, open } from 'node:fs/promises';
import { dirname } from 'node:path';
import { freeBytesAt } from '@cairn/platform/free-space';
import { damagedFile, PAGE_HEADER_BYTES, u16, u32, u64 } from './data-file.ts';
import { BIG, findDamagedPage, keyOf, nodesOf } from './data-pages.ts';
import { type Disk, type DiskOperation, type DiskRecord, KEY_BYTES_MAX } from './disk.ts';
import { isDamage } from './errors.ts';
import { hasOwnChecksum } from './keys.ts';
import { type LmdbDiskOptions, openLmdbDisk } from './lmdb-disk.ts';
import { isSound } from './records.ts';
import { readStoreRecord, todaysView } from './store.ts';

const BATCH_BYTES = 16 * 1024 * 1024;
/** No record is this large, so a greater length is damaged. */
const VALUE_BYTES_MAX = 64 * 1024 * 1024;

/**
 * Writes the intact records of the file at `path` to a new data directory. Returns false if the
 * result is not a usable store, or does not fit on the disk.
 */
export async function salvageRecords(path: string, options: LmdbDiskOptions): Promise<boolean> {
  const { directory, fatal, signal, onCheckProgress: onProgress } = options;
  const file = await open(path, 'r');
  const disk = await openLmdbDisk({ directory, fatal });
  try {
    const salvageLeaves = (leaves: readonly Buffer[]) => copyLeaves(path, file, leaves, disk);
    const check = { includeValues: false, salvageLeaves, signal, onProgress };
    if ((await findDamagedPage(path, check)) !== null) return false;
    return readStoreRecord(todaysView(disk)) !== null;
  } catch (error) {
    if (isDamage(error)) return false;
    throw error;
  } finally {
    await disk.close();
    await file.close();
  }
}

async function copyLeaves(path: string, file: FileHandle, leaves: readonly Buffer[], disk: Disk) {
  const batch: DiskOperation[] = [];
  let batchBytes = 0;
  const flush = (): Promise<void> => {
    if (freeBytesAt(dirname(path)) < 2 * batchBytes) throw damagedFile(path, 'no copy of it fits');
    batchBytes = 0;
    return new Promise((done) => disk.commit(batch.splice(0), done));
  };
  for (const leaf of leaves) {
    for (const node of nodesOf(leaf)) {
      const record = await readIntactRecord(file, leaf, node);
      if (record === null) continue;
      batch.push({ type: 'put', ...record });
      batchBytes += record.value.length;
      if (batchBytes >= BATCH_BYTES) await flush();
    }
  }
  await flush();
}

/** A block has no checksum of its own. It is verified against its number record when it is read. */
async function readIntactRecord(
  file: FileHandle,
  leaf: Buffer,
  node: number,
): Promise<DiskRecord | null> {
  const { start, end } = keyOf(leaf, node);
  const key = leaf.subarray(start, end);
  const valueBytes = u32(leaf, node);
  if (key.length === 0 || key.length > KEY_BYTES_MAX || valueBytes > VALUE_BYTES_MAX) return null;
  let value = leaf.subarray(end, end + valueBytes);
  if ((u16(leaf, node + 4) & BIG) !== 0 && end + 8 <= leaf.length) {
    const position = u64(leaf, end) * leaf.length + PAGE_HEADER_BYTES;
    if (!Number.isSafeInteger(position + valueBytes)) return null;
    value = Buffer.alloc(valueBytes);
    await file.read(value, 0, valueBytes, position);
  }
  return !hasOwnChecksum(key) || isSound(key, value) ? { key, value } : null;
}
