/**
 * Checks an LMDB data file before LMDB opens it.
 *
 * LMDB maps the file and trusts it: a file that is shorter than its header says ends the process
 * with SIGBUS, and with a damaged header LMDB silently returns an older state. So both meta pages
 * are read here with plain file reads and compared:
 *
 * I1  Both are ours: magic, format, page size.
 * I2  Transaction n is described by meta page n mod 2, and the other describes n - 1: a changed
 *     number, which would roll the store back, breaks one or the other.
 * I3  The file reaches to the last page. LMDB itself allows less (pages allocated and freed again
 *     in one transaction are never written); our writer extends the file ahead of every transaction
 *     so that this can be demanded.
 * I4  Both roots are pages that the newest transaction wrote: every transaction replaces the data's
 *     root, and with the page freed by that the free list's.
 *
 * Layout: LMDB data format 2 as in lmdb-js 3.5, 64-bit, in the byte order of the machine.
 */

import { closeSync, fstatSync, openSync, readSync } from 'node:fs';
import { endianness } from 'node:os';
import { StoreError } from './errors.ts';

const MAGIC = 0xbeefc0de;
const DATA_VERSION = 2;
export const PAGE_HEADER_BYTES = 24;
const META_BYTES = 144;
const META_FLAG = 0x08;
/** The greatest u64, as it is read here. */
const NO_PAGE = 2 ** 64;
export const LITTLE_ENDIAN = endianness() === 'LE';

export interface Meta {
  readonly pageBytes: number;
  /** The tree of the free list, and that of the data. */
  readonly trees: readonly TreeMeta[];
  readonly lastPage: number;
  readonly transactionId: number;
}

export interface TreeMeta {
  readonly isFreeList: boolean;
  readonly depth: number;
  readonly branchPages: number;
  readonly leafPages: number;
  readonly overflowPages: number;
  readonly entries: number;
  readonly root: number | null;
}

export interface DataSizes {
  /** The size of all branch and leaf pages. */
  readonly treeBytes: number;
  /** The size of all overflow pages, which hold large values. */
  readonly valueBytes: number;
}

const NO_DATA: DataSizes = { treeBytes: 0, valueBytes: 0 };

/** Checks I1 to I4. A missing or empty file is a new file, and passes. */
export function checkDataFile(path: string): DataSizes {
  const file = openIfExists(path);
  if (file === null) return NO_DATA;
  try {
    const fileBytes = fstatSync(file).size;
    return fileBytes > 0 ? checkContent(path, file, fileBytes) : NO_DATA;
  } finally {
    closeSync(file);
  }
}

function openIfExists(path: string): number | null {
  try {
    return openSync(path, 'r');
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code === 'ENOENT') return null;
    throw unusable(path, `it cannot be read (${(error as Error).message})`);
  }
}

function checkContent(path: string, file: number, fileBytes: number): DataSizes {
  const newest = newestMeta(path, file);
  checkLength(path, fileBytes, newest);
  for (const { root } of newest.trees) if (root !== null) checkRoot(path, file, newest, root);
  const bytesOf = (pagesOf: (tree: TreeMeta) => number): number =>
    newest.trees.reduce((sum, tree) => sum + pagesOf(tree), 0) * newest.pageBytes;
  return {
    treeBytes: bytesOf((tree) => tree.branchPages + tree.leafPages),
    valueBytes: bytesOf((tree) => tree.overflowPages),
  };
}

/** I1, I2. */
export function newestMeta(path: string, file: number): Meta {
  const first = readMeta(path, file, 0);
  const second = readMeta(path, file, first.pageBytes);
  if (second.pageBytes !== first.pageBytes) {
    throw damagedFile(path, 'its two headers name different page sizes');
  }
  return newestOf(path, first, second);
}

/** I1 for the meta page at `offset`. */
function readMeta(path: string, file: number, offset: number): Meta {
  const page = readAt(file, offset, PAGE_HEADER_BYTES + META_BYTES);
  if (page === null) throw damagedFile(path, 'it ends inside its header');
  const isMeta = (u16(page, 18) & META_FLAG) !== 0;
  if (!isMeta || u32(page, 24) !== MAGIC) {
    const what = 'it does not begin like a data file of Cairn';
    throw offset === 0
      ? unusable(path, what)
      : damagedFile(path, 'its second header is not a header');
  }
  const version = u32(page, 28) & 0xffff;
  if (version !== DATA_VERSION) throw unusable(path, `its LMDB format is ${version}, not 2`);
  const pageBytes = u32(page, 48);
  if (pageBytes < 512 || pageBytes > 65_536 || (pageBytes & (pageBytes - 1)) !== 0) {
    throw damagedFile(path, `its header names a page size of ${pageBytes} bytes`);
  }
  return {
    pageBytes,
    trees: [48, 96].map((at, tree) => readTree(page, at, tree === 0)),
    lastPage: u64(page, 144),
    transactionId: u64(page, 152),
  };
}

function readTree(page: Buffer, at: number, isFreeList: boolean): TreeMeta {
  const [branchPages, leafPages, overflowPages, entries] = [8, 16, 24, 32].map((offset) =>
    u64(page, at + offset),
  ) as [number, number, number, number];
  const root = u64(page, at + 40);
  const depth = u16(page, at + 6);
  return {
    ...{ isFreeList, depth, branchPages, leafPages, overflowPages, entries },
    root: root === NO_PAGE ? null : root,
  };
}

/** I2. A file that was created and never written has 0 in both. */
function newestOf(path: string, first: Meta, second: Meta): Meta {
  const newest = first.transactionId > second.transactionId ? first : second;
  const older = newest === first ? second : first;
  const fresh = first.transactionId === 0 && second.transactionId === 0;
  const consecutive =
    newest.transactionId === older.transactionId + 1 &&
    (newest === first) === (newest.transactionId % 2 === 0);
  if (!fresh && !consecutive) throw damagedFile(path, 'its two headers do not follow one another');
  if (newest.lastPage < older.lastPage) {
    throw damagedFile(path, 'its newer header names fewer pages than its older one');
  }
  return newest;
}

/** I3. */
function checkLength(path: string, fileBytes: number, newest: Meta): void {
  const needed = (newest.lastPage + 1) * newest.pageBytes;
  if (fileBytes < needed) {
    throw damagedFile(path, `it has ${fileBytes} bytes but its header requires ${needed}`);
  }
}

/** I4. */
function checkRoot(path: string, file: number, newest: Meta, root: number): void {
  const offset = root * newest.pageBytes;
  const header = root > newest.lastPage ? null : readAt(file, offset, PAGE_HEADER_BYTES);
  const isRoot =
    header !== null && u64(header, 0) === root && u64(header, 8) === newest.transactionId;
  if (!isRoot) throw damagedFile(path, 'its header does not point to the newest state');
}

function readAt(file: number, offset: number, length: number): Buffer | null {
  const bytes = Buffer.alloc(length);
  return readSync(file, bytes, 0, length, offset) === length ? bytes : null;
}

export const u16 = (page: Buffer, at: number): number =>
  LITTLE_ENDIAN ? page.readUInt16LE(at) : page.readUInt16BE(at);

export const u32 = (page: Buffer, at: number): number =>
  LITTLE_ENDIAN ? page.readUInt32LE(at) : page.readUInt32BE(at);

/** No comparison accepts a number beyond 2^53, which occurs only in damaged files. */
export const u64 = (page: Buffer, at: number): number =>
  LITTLE_ENDIAN
    ? u32(page, at) + u32(page, at + 4) * 2 ** 32
    : u32(page, at) * 2 ** 32 + u32(page, at + 4);

function unusable(path: string, why: string): StoreError {
  return new StoreError('DATA_FILE_UNUSABLE', `The data file ${path} cannot be used: ${why}.`, {
    path,
  });
}

export function damagedFile(path: string, why: string): StoreError {
  return new StoreError(
    'DATA_FILE_DAMAGED',
    `The data file ${path} is damaged: ${why}. It was not opened or changed.`,
    { path },
  );
}
