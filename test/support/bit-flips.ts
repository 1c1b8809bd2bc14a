/**
 * Locates the pages and records of an LMDB data file, so that tests can flip chosen bits in them.
 * It shares no code with the startup check that these tests exercise. Bits are numbered from the
 * start of the file.
 */
import { closeSync, openSync, readSync, writeSync } from 'node:fs';

/** A range of bytes with one purpose, such as "key of L" or "header of branch page". */
export interface Region {
  readonly name: string;
  readonly start: number;
  readonly length: number;
}

const HEADER_BYTES = 24;
const META_BYTES = 168;
const NODE_BYTES = 8;
const CHANNEL_RECORDS = 0x10;
const STORE_RECORDS = ['', 'store', 'channel', 'prepared', 'growth', 'peer', 'former', 'scrub'];

/** Returns the used part of a data file, without the sparse extension behind it. */
export function readDataFile(path: string): Buffer {
  const file = openSync(path, 'r');
  const read = (start: number, length: number): Buffer => {
    const bytes = Buffer.alloc(length);
    readSync(file, bytes, 0, length, start);
    return bytes;
  };
  const pageBytes = read(48, 4).readUInt32LE();
  const lastPages = [0, pageBytes].map((meta) => Number(read(meta + 144, 8).readBigUInt64LE()));
  const bytes = read(0, (Math.max(...lastPages) + 1) * pageBytes);
  closeSync(file);
  return bytes;
}

/** Lists every region that the latest transaction uses. The records of a table are in key order. */
export function regionsOf(file: Buffer): Region[] {
  const pageBytes = file.readUInt32LE(48);
  const u64 = (at: number): number => Number(file.readBigUInt64LE(at));
  const regions: Region[] = [];
  const add = (name: string, start: number, length: number) =>
    regions.push({ name, start, length });
  const visit = (page: number, isFreeList: boolean): void => {
    const isBranch = file[page + 18] === 1;
    const type = isBranch ? 'branch' : 'leaf';
    add(`header of ${isFreeList ? 'free-list' : type} page`, page, HEADER_BYTES);
    for (let at = 0; at < file.readUInt16LE(page + 20); at += 2) {
      const node = page + HEADER_BYTES + file.readUInt16LE(page + HEADER_BYTES + at);
      const key = node + NODE_BYTES;
      const end = key + file.readUInt16LE(node + 6);
      const kind = isBranch ? 'branch' : isFreeList ? 'free list' : kindOf(file.subarray(key, end));
      add(`offset of ${kind}`, page + HEADER_BYTES + at, 2);
      add(`node of ${kind}`, node, NODE_BYTES);
      add(`key of ${kind}`, key, end - key);
      const number = file.readUInt32LE(node);
      if (isBranch) visit(number * pageBytes, isFreeList);
      else if (file[node + 4] === 0) add(`value of ${kind}`, end, number);
      else {
        add('overflow reference', end, 24);
        add('header of overflow page', u64(end) * pageBytes, HEADER_BYTES);
        add(`value of ${kind}`, u64(end) * pageBytes + HEADER_BYTES, number);
      }
    }
  };
  const [newer, older] = u64(152) > u64(pageBytes + 152) ? [0, pageBytes] : [pageBytes, 0];
  add('newer meta page', newer, META_BYTES);
  add('older meta page', older, META_BYTES);
  if (u64(newer + 88) < 2 ** 53) visit(u64(newer + 88) * pageBytes, true);
  visit(u64(newer + 136) * pageBytes, false);
  return regions.filter(({ length }) => length > 0);
}

/** The key of a channel's record contains a letter that identifies its table. */
const kindOf = (key: Buffer): string =>
  key[0] === CHANNEL_RECORDS ? String.fromCharCode(key[5]!) : STORE_RECORDS[key[0]!]!;

/** Returns a reproducible generator of integers below a limit. */
export function seededBelow(seed: number): (limit: number) => number {
  let state = 1_000_003 * (seed + 1);
  return (limit) => {
    state = (state * 48_271) % 0x7fff_ffff;
    return state % limit;
  };
}

/** Picks a bit of a random region. Small regions, such as headers, are hit as often as blocks. */
export function randomBit(regions: readonly Region[], below: (limit: number) => number): number {
  const { start, length } = regions[below(regions.length)]!;
  return start * 8 + below(length * 8);
}

export function flipBits(path: string, bits: readonly number[]): void {
  const file = openSync(path, 'r+');
  const byte = Buffer.alloc(1);
  for (const bit of bits) {
    readSync(file, byte, 0, 1, Math.floor(bit / 8));
    byte[0]! ^= 1 << (bit % 8);
    writeSync(file, byte, 0, 1, Math.floor(bit / 8));
  }
  closeSync(file);
}
