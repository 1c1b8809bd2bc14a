/**
 * Checks the meta pages of an LMDB data file before LMDB opens it.
 *
 * LMDB maps the file and trusts its content. A truncated file crashes the process with SIGBUS, and
 * a damaged meta page makes LMDB silently return an older state. This module therefore reads both
 * meta pages with ordinary file reads and checks these invariants:
 *
 * I1  Both meta pages have the expected magic number, format version, flags and page size.
 * I2  Meta page n mod 2 describes transaction n, and the other one describes transaction n - 1.
 * I3  The file extends to its last allocated page. LMDB does not guarantee this, because it never
 *     writes pages that were allocated and freed in the same transaction. Cairn extends the file
 *     before every transaction so that the invariant holds.
 * I4  The newest transaction wrote both root pages. Every transaction replaces the root of the
 *     data tree, and freeing the old root page also replaces the root of the free list.
 * I5  No later transaction wrote the root of the other meta page. If a flipped bit turns n into
 *     n - 2, I2 to I4 hold for transaction n - 1, and the store would be rolled back. An unfinished
 *     transaction cannot violate I5, because LMDB preserves the pages of both meta pages.
 *
 * The layout is LMDB data format 2 as used by lmdb-js 3.5: 64-bit, in native byte order.
 */

import { fstatSync, openSync, readSync } from 'node:fs';
import { endianness } from 'node:os';
import { withDescriptor } from '@cairn/platform/files';
import { StoreError } from '../errors.ts';

const MAGIC = 0xbeefc0de;
const SWAPPED_MAGIC = 0xdec0efbe;
const DATA_VERSION = 2;
export const PAGE_HEADER_BYTES = 24;
const META_PAGE_BYTES = PAGE_HEADER_BYTES + 144;
const META_FLAG = 0x08;
const PAGE_SIZES = [512, 1_024, 2_048, 4_096, 8_192, 16_384, 32_768, 65_536];
/**
 * The flags of the free-list tree also record the options with which the file was created. LMDB
 * never reads those bits back.
 */
const IGNORED_FLAGS = 0xce80;
const INTEGER_KEYS = 0x08;
export const LITTLE_ENDIAN = endianness() === 'LE';

export interface Meta {
  readonly pageBytes: number;
  /** The free-list tree, followed by the data tree. */
  readonly trees: readonly TreeMeta[];
  readonly lastPage: number;
  readonly transactionId: number;
}

/** The totals that a meta page records for each tree. */
export const TREE_COUNTS = ['branchPages', 'leafPages', 'overflowPages', 'entries'] as const;
export type TreeCounts = Record<(typeof TREE_COUNTS)[number], number>;

export interface TreeMeta extends Readonly<TreeCounts> {
  readonly isFreeList: boolean;
  readonly depth: number;
  readonly root: number | null;
}

export interface DataSizes {
  /** The size of all branch and leaf pages. */
  readonly treeBytes: number;
  /** The size of all overflow pages, which hold large values. */
  readonly valueBytes: number;
}

const NO_DATA: DataSizes = { treeBytes: 0, valueBytes: 0 };

/** Checks I1 to I5. A missing or empty file is a new file, and passes. */
export function checkDataFile(path: string): DataSizes {
  const file = openIfExists(path);
  if (file === null) return NO_DATA;
  const check = () => (fstatSync(file).size > 0 ? checkContent(path, file) : NO_DATA);
  return withDescriptor(file, check);
}

function openIfExists(path: string): number | null {
  try {
    return openSync(path, 'r');
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code === 'ENOENT') return null;
    throw unusable(path, `it cannot be read (${(error as Error).message})`);
  }
}

function checkContent(path: string, file: number): DataSizes {
  const pageBytes = pageSizeOf(path, file);
  const pages = [0, pageBytes].map((offset) => readMetaPage(path, file, offset));
  if (!pages.every((page) => isMetaPage(page, pageBytes) && hasExpectedFlags(page))) {
    throw damagedFile(path, 'one of its two headers is invalid');
  }
  const newest = newestMeta(path, file);
  if (pages.some((page) => u64(page, 144) > newest.lastPage)) {
    throw damagedFile(path, 'its newer header specifies fewer pages than its older one');
  }
  const bytesOf = (pagesOf: (tree: TreeMeta) => number): number =>
    newest.trees.reduce((sum, tree) => sum + pagesOf(tree), 0) * newest.pageBytes;
  const treeBytes = bytesOf((tree) => tree.branchPages + tree.leafPages);
  const valueBytes = bytesOf((tree) => tree.overflowPages);
  // Without this check, a corrupt page count could make a small file look so large that the startup
  // check is skipped.
  if (treeBytes + valueBytes > newest.lastPage * pageBytes) {
    throw damagedFile(path, 'its header counts more pages than it has');
  }
  return { treeBytes, valueBytes };
}

/** Checks I2 to I5, without which the data cannot be found, and returns the newer meta page. */
export function newestMeta(path: string, file: number): Meta {
  const metas = readMetas(path, file);
  const newest = newestOf(path, metas[0]!, metas[1]!);
  checkLength(path, fstatSync(file).size, newest);
  const writersOf = (meta: Meta) => meta.trees.map((tree) => writerOfRoot(file, meta, tree));
  const { transactionId, trees } = newest;
  const isNewest =
    writersOf(newest).every((id, at) => id === transactionId || trees[at]!.root === null) &&
    metas.flatMap(writersOf).every((id) => id <= transactionId);
  if (!isNewest) throw damagedFile(path, 'its header does not point to the newest state');
  return newest;
}

/**
 * Returns the meta pages that still lead to a data tree, the latest tree first. The transaction ids
 * and the length come from the rest of the file, because the meta pages may be damaged.
 */
export function usableMetas(path: string, file: number): Meta[] {
  return readMetas(path, file)
    .map((meta) => ({ ...meta, lastPage: Math.floor(fstatSync(file).size / meta.pageBytes) - 1 }))
    .map((meta) => ({ ...meta, transactionId: writerOfRoot(file, meta, meta.trees[1]!) }))
    .filter(({ transactionId }) => transactionId >= 0)
    .sort((one, other) => other.transactionId - one.transactionId);
}

function readMetas(path: string, file: number): Meta[] {
  const pageBytes = pageSizeOf(path, file);
  return [0, pageBytes].map((offset): Meta => {
    const page = readMetaPage(path, file, offset);
    const trees = [48, 96].map((at, tree) => readTree(page, at, tree === 0));
    return { pageBytes, trees, lastPage: u64(page, 144), transactionId: u64(page, 152) };
  });
}

/**
 * One valid meta page identifies the file as Cairn's. If the other meta page is invalid, the file
 * is damaged.
 */
function pageSizeOf(path: string, file: number): number {
  const first = readMetaPage(path, file, 0);
  const pageBytes =
    PAGE_SIZES.find((size) => isMetaPage(readAt(file, size, META_PAGE_BYTES), size)) ??
    PAGE_SIZES.find((size) => isMetaPage(first, size));
  if (pageBytes !== undefined) return pageBytes;
  if (u32(first, 24) === SWAPPED_MAGIC) throw unusable(path, 'its format has another byte order');
  if (u32(first, 24) !== MAGIC) {
    // Another application's file must never be moved, so only a former data file counts as damaged.
    const wasDataFile = first.every((byte) => byte === 0) || hasNumberedPage(file);
    throw (wasDataFile ? damagedFile : unusable)(path, 'it does not begin like a data file');
  }
  const version = u32(first, 28) & 0xffff;
  if (version !== DATA_VERSION) throw unusable(path, `its LMDB format is ${version}, not 2`);
  throw damagedFile(path, 'both of its headers are invalid');
}

/** Returns whether one of the first pages after the headers starts with its own page number. */
function hasNumberedPage(file: number): boolean {
  const numbers = Array.from({ length: 64 }, (_, at) => at + 2);
  return PAGE_SIZES.some((size) =>
    numbers.some((number) => readAt(file, number * size, 8)?.readBigUInt64LE() === BigInt(number)),
  );
}

function readMetaPage(path: string, file: number, offset: number): Buffer {
  const page = readAt(file, offset, META_PAGE_BYTES);
  if (page === null) throw damagedFile(path, 'it ends inside its header');
  return page;
}

const isMetaPage = (page: Buffer | null, pageBytes: number): boolean =>
  page !== null &&
  (u16(page, 18) & META_FLAG) !== 0 &&
  u32(page, 24) === MAGIC &&
  (u32(page, 28) & 0xffff) === DATA_VERSION &&
  u32(page, 48) === pageBytes;

/** The flags of a tree determine how LMDB compares its keys and lays out its pages. */
const hasExpectedFlags = (page: Buffer): boolean =>
  (u16(page, 52) & ~IGNORED_FLAGS) === INTEGER_KEYS && u16(page, 100) === 0;

function readTree(page: Buffer, at: number, isFreeList: boolean): TreeMeta {
  const isEmpty = page.subarray(at + 40, at + 48).every((byte) => byte === 0xff);
  return {
    isFreeList,
    depth: u16(page, at + 6),
    branchPages: u64(page, at + 8),
    leafPages: u64(page, at + 16),
    overflowPages: u64(page, at + 24),
    entries: u64(page, at + 32),
    root: isEmpty ? null : u64(page, at + 40),
  };
}

/** Checks I2. Both transaction ids are 0 in a file that has never been written. */
function newestOf(path: string, first: Meta, second: Meta): Meta {
  const newest = first.transactionId > second.transactionId ? first : second;
  const older = newest === first ? second : first;
  const fresh = first.transactionId === 0 && second.transactionId === 0;
  const consecutive =
    newest.transactionId === older.transactionId + 1 &&
    (newest === first) === (newest.transactionId % 2 === 0);
  if (!fresh && !consecutive)
    throw damagedFile(path, 'its two headers are not from consecutive transactions');
  return newest;
}

/** Checks I3. */
function checkLength(path: string, fileBytes: number, newest: Meta): void {
  const needed = (newest.lastPage + 1) * newest.pageBytes;
  if (fileBytes < needed) {
    throw damagedFile(path, `it has ${fileBytes} bytes but its header requires ${needed}`);
  }
}

/** Returns the transaction that wrote the root page of a tree, or -1 if there is no such page. */
function writerOfRoot(file: number, { pageBytes, lastPage }: Meta, { root }: TreeMeta): number {
  const isWithin = root !== null && root > 1 && root <= lastPage && root * pageBytes < 2 ** 53;
  const header = isWithin ? readAt(file, root * pageBytes, PAGE_HEADER_BYTES) : null;
  return header !== null && u64(header, 0) === root ? u64(header, 8) : -1;
}

function readAt(file: number, offset: number, length: number): Buffer | null {
  const bytes = Buffer.alloc(length);
  return readSync(file, bytes, 0, length, offset) === length ? bytes : null;
}

export const u16 = (page: Buffer, at: number): number =>
  LITTLE_ENDIAN ? page.readUInt16LE(at) : page.readUInt16BE(at);

export const u32 = (page: Buffer, at: number): number =>
  LITTLE_ENDIAN ? page.readUInt32LE(at) : page.readUInt32BE(at);

/** Values above 2^53 lose precision, but they occur only in damaged files and fail every check. */
export const u64 = (page: Buffer, at: number): number =>
  LITTLE_ENDIAN
    ? u32(page, at) + u32(page, at + 4) * 2 ** 32
    : u32(page, at) * 2 ** 32 + u32(page, at + 4);

function unusable(path: string, why: string): StoreError {
  const message = `The data file ${path} cannot be used: ${why}.`;
  return new StoreError('DATA_FILE_UNUSABLE', message, { path });
}

export function damagedFile(path: string, why: string): StoreError {
  const message = `The data file ${path} is damaged: ${why}. It was not opened or changed.`;
  return new StoreError('DATA_FILE_DAMAGED', message, { path });
}
