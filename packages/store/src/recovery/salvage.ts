/**
 * Copies the intact records of a damaged data file into a new one, without letting LMDB read the
 * damaged file. One bad page then costs only the records that it hides, not the whole ledger.
 *
 * The store detects a missing record, but an outdated record passes its checksum. The orderer may
 * keep its Raft identity only if the copy cannot contain outdated votes or logs, which can come from:
 *
 * - the older meta page, which `newestMeta` excludes;
 * - a freed page, which `readLeaves` finds in the free list;
 * - the unused space of a leaf, which `liveNodesOf` excludes;
 * - a page whose last write the disk lost. `readLeaves` detects a changed number of records. Other
 *   traces are two versions of a record, and a state that is older than the log, which
 *   `readChannelState` rejects.
 *
 * If one of these cannot be excluded, the records are still copied, and the result says so.
 */
import { type FileHandle, open } from 'node:fs/promises';
import { dirname } from 'node:path';
import { equalBytes, toHex } from '@cairn/ledger';
import { removeTree } from '@cairn/platform/files';
import { freeBytesAt } from '@cairn/platform/free-space';
import {
  commitDurably,
  type Disk,
  type DiskOperation,
  type DiskRecord,
  KEY_BYTES_MAX,
} from '../disk.ts';
import { isDamage } from '../errors.ts';
import { currentFormatView, readStoreRecord, rebuiltStoreRecord } from '../format/catalog.ts';
import { hasOwnChecksum, KEY_SUFFIX_OFFSET, TABLES } from '../format/keys.ts';
import { blockChecksum, CODECS, hasValidChecksum, readIntact } from '../format/records.ts';
import {
  damagedFile,
  type Meta,
  newestMeta,
  PAGE_HEADER_BYTES,
  u16,
  u32,
  u64,
  usableMetas,
} from '../lmdb/data-file.ts';
import { BIG_DATA_FLAG, keyOf, type Leaf, liveNodesOf, readLeaves } from '../lmdb/data-pages.ts';
import { type DiskOptions, withLmdbDisk } from '../open-disk.ts';
import { readGate } from '../wal/gate.ts';
import { markAllUnverified } from './unverified.ts';

const BATCH_BYTES = 16 * 1024 * 1024;
/** No record is this large, so a greater length is damaged. */
const VALUE_BYTES_MAX = 64 * 1024 * 1024;

/**
 * - `current`: every copied record is the latest version.
 * - `possiblyStale`: the latest writes may be missing, so the data needs a new identity.
 * - `failed`: the result is not a usable store, or does not fit on the disk.
 */
export type Salvage = 'current' | 'possiblyStale' | 'failed';

/** Writes the intact records of the file at `path`, and those of its log, to a new data directory. */
export async function salvageRecords(path: string, options: DiskOptions): Promise<Salvage> {
  const file = await open(path, 'r');
  try {
    const newest = await unlessDamaged(() => newestMeta(path, file.fd));
    const usable = (await unlessDamaged(() => usableMetas(path, file.fd))) ?? [];
    const isNewest = ({ trees }: Meta): boolean => trees[1]!.root === newest?.trees[1]?.root;
    for (const meta of [...usable.filter(isNewest), ...usable.filter((it) => !isNewest(it))]) {
      await removeTree(options.directory);
      const isCurrent = await unlessDamaged(() => copyTree(path, file, meta, options));
      if (isCurrent !== null) return isCurrent && isNewest(meta) ? 'current' : 'possiblyStale';
    }
    return 'failed';
  } finally {
    await file.close();
  }
}

async function unlessDamaged<Result>(work: () => Result): Promise<Awaited<Result> | null> {
  try {
    return await work();
  } catch (error) {
    if (isDamage(error)) return null;
    throw error;
  }
}

/** Returns whether the copy is known to be current, or null if it is not a store. */
async function copyTree(path: string, file: FileHandle, meta: Meta, options: DiskOptions) {
  const { directory, fatal, warn, signal, onCheckProgress: onProgress } = options;
  let isCurrent = await withLmdbDisk({ directory, fatal }, async (disk) => {
    const copy = new RecordCopy(path, file, disk, directory);
    const salvageLeaves = (leaves: readonly Leaf[]) => copy.add(leaves);
    const reading = { includeValues: false, salvageLeaves, signal, onProgress };
    const areLeavesCurrent = await readLeaves(file, meta, reading);
    await copy.finish();
    const rebuilt = readGate(disk) === null ? rebuiltStoreRecord(disk) : [];
    if (rebuilt.length > 0) await commitDurably(disk, rebuilt);
    return areLeavesCurrent && !copy.hasTwoVersions && rebuilt.length === 0;
  });
  const acceptLostLog: DiskOptions['acceptLostLog'] = (error, remaining) => {
    options.acceptLostLog?.(error, remaining);
    isCurrent = false;
  };
  return withLmdbDisk(
    { directory, fatal, logDirectory: dirname(path), acceptLostLog, warn },
    async (disk) => {
      if (readStoreRecord(currentFormatView(disk)) === null) return null;
      await commitDurably(disk, markAllUnverified(disk));
      return isCurrent;
    },
  );
}

class RecordCopy {
  hasTwoVersions = false;
  readonly #path: string;
  readonly #file: FileHandle;
  readonly #disk: Disk;
  /** The directory of the copy. A backup is on another volume, which may be full or read-only. */
  readonly #directory: string;
  readonly #batch = new Map<string, DiskOperation & DiskRecord>();
  #batchBytes = 0;
  /** Blocks whose key was already taken. One of the two keys is damaged. */
  readonly #rivals: { readonly page: Buffer; readonly node: number }[] = [];

  constructor(path: string, file: FileHandle, disk: Disk, directory: string) {
    this.#directory = directory;
    this.#path = path;
    this.#file = file;
    this.#disk = disk;
  }

  async add(leaves: readonly Leaf[]): Promise<void> {
    for (const { page, isValid } of leaves) {
      for (const node of liveNodesOf(page)) {
        const record = await readIntactRecord(this.#file, page, node);
        if (record === null) continue;
        const { key, value } = record;
        const other = this.#batch.get(toHex(key))?.value ?? this.#disk.get(key);
        if (other === undefined) await this.#put(record);
        else if (equalBytes(other, value)) continue;
        else if (!hasOwnChecksum(key)) this.#rivals.push({ page, node });
        else {
          this.hasTwoVersions = true;
          if (isValid) await this.#put(record);
        }
      }
    }
    await this.#flush();
  }

  /** Of two blocks with the same key, keeps the one that matches the stored checksum. */
  async finish(): Promise<void> {
    for (const { page, node } of this.#rivals) {
      const { key, value } = (await readIntactRecord(this.#file, page, node))!;
      const numberKey = Uint8Array.from(key).fill(
        TABLES.number,
        KEY_SUFFIX_OFFSET - 1,
        KEY_SUFFIX_OFFSET,
      );
      const expected = readIntact(this.#disk, numberKey, CODECS.number);
      if (expected?.checksum === blockChecksum(key, value)) await this.#put({ key, value });
    }
    await this.#flush();
  }

  async #put({ key, value }: DiskRecord): Promise<void> {
    this.#batch.set(toHex(key), { type: 'put', key, value });
    this.#batchBytes += key.length + value.length;
    if (this.#batchBytes >= BATCH_BYTES) await this.#flush();
  }

  #flush(): Promise<void> {
    if (freeBytesAt(this.#directory) < 2 * this.#batchBytes) {
      throw damagedFile(this.#path, 'no copy of it fits');
    }
    const operations = [...this.#batch.values()];
    this.#batch.clear();
    this.#batchBytes = 0;
    return commitDurably(this.#disk, operations);
  }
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
  if ((u16(leaf, node + 4) & BIG_DATA_FLAG) !== 0 && end + 8 <= leaf.length) {
    const position = u64(leaf, end) * leaf.length + PAGE_HEADER_BYTES;
    if (!Number.isSafeInteger(position + valueBytes)) return null;
    value = Buffer.alloc(valueBytes);
    await file.read(value, 0, valueBytes, position);
  }
  // The checksum does not cover where the key ends. At the end of a page, a longer key takes its
  // extra bytes from the value, so only the value's length shows the damage.
  const isIntact =
    !hasOwnChecksum(key) || (value.length === valueBytes && hasValidChecksum(key, value));
  return isIntact ? { key, value } : null;
}
