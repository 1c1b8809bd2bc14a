/**
 * Copies the intact records of a damaged data file into a new one, without letting LMDB read the
 * damaged file. One bad page then costs only the records that it hides, not the whole ledger.
 *
 * The orderer keeps its Raft identity with the new file, so the file must not contain outdated
 * votes or logs. The store detects a missing record, but an outdated record passes its checksum. An
 * outdated record can come from:
 *
 * - a freed page, which `findDamagedPage` finds in the free list;
 * - the unused space of a leaf, which `liveNodesOf` excludes;
 * - a page whose last write the disk lost. The salvage fails if it finds two versions of a record,
 *   and `readChannelState` rejects a state that is older than the log.
 */
import { type FileHandle, open } from 'node:fs/promises';
import { dirname } from 'node:path';
import { equalBytes, toHex } from '@cairn/ledger';
import { freeBytesAt } from '@cairn/platform/free-space';
import { currentFormatView, readStoreRecord } from './catalog.ts';
import { damagedFile, PAGE_HEADER_BYTES, u16, u32, u64 } from './data-file.ts';
import { BIG, findDamagedPage, keyOf, liveNodesOf } from './data-pages.ts';
import { type Disk, type DiskOperation, type DiskRecord, KEY_BYTES_MAX } from './disk.ts';
import { isDamage } from './errors.ts';
import { hasOwnChecksum } from './keys.ts';
import { type LmdbDiskOptions, openLmdbDisk } from './lmdb-disk.ts';
import { isSound } from './records.ts';
import { allUnverified } from './unverified.ts';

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
    await new Promise<void>((done) => disk.commit(allUnverified(disk), done));
    return readStoreRecord(currentFormatView(disk)) !== null;
  } catch (error) {
    if (isDamage(error)) return false;
    throw error;
  } finally {
    await disk.close();
    await file.close();
  }
}

async function copyLeaves(path: string, file: FileHandle, leaves: readonly Buffer[], disk: Disk) {
  const batch = new Map<string, DiskOperation & DiskRecord>();
  let batchBytes = 0;
  const flush = (): Promise<void> => {
    if (freeBytesAt(dirname(path)) < 2 * batchBytes) throw damagedFile(path, 'no copy of it fits');
    const operations = [...batch.values()];
    batch.clear();
    batchBytes = 0;
    return new Promise((done) => disk.commit(operations, done));
  };
  for (const leaf of leaves) {
    for (const node of liveNodesOf(leaf)) {
      const record = await readIntactRecord(file, leaf, node);
      if (record === null) continue;
      const { key, value } = record;
      const name = toHex(key);
      const other = hasOwnChecksum(key) ? (batch.get(name)?.value ?? disk.get(key)) : undefined;
      if (other !== undefined && !equalBytes(other, value)) {
        throw damagedFile(path, 'it has two versions of a record');
      }
      batch.set(name, { type: 'put', key, value });
      batchBytes += value.length;
      if (batchBytes >= BATCH_BYTES) await flush();
    }
  }
  await flush();
}

/**
 * A block has no checksum of its own. Its checksum is in a separate record, and is verified when
 * the block is read.
 */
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
