/**
 * Raw records of a store's first channel, in the released format (`packages/store/src/format/records.ts`).
 * The store can prune only blocks that it has stored, and storing 30 million would take an hour.
 */
import { crc32 } from 'node:zlib';
import { type Block, TILE_WIDTH } from '@cairn/ledger';
import { type Disk, type DiskOperation, FORMAT_VERSION_RUNS } from '@cairn/store';
import type { History } from './history.ts';

const CHECKSUM_BYTES = 4;
const STORE_KEY = Buffer.of(1);

function u32(value: number): Buffer {
  const bytes = Buffer.alloc(4);
  bytes.writeUInt32BE(value);
  return bytes;
}

function u64(value: number): Buffer {
  const bytes = Buffer.alloc(8);
  bytes.writeBigUInt64BE(BigInt(value));
  return bytes;
}

export const keyOf = (table: string, ...numbers: number[]): Buffer =>
  Buffer.concat([Buffer.from(`\x10\0\0\0\0${table}`), ...numbers.map(u64)]);

function put(key: Buffer, fields: readonly Uint8Array[]): DiskOperation {
  const value = Buffer.concat([...fields, Buffer.alloc(CHECKSUM_BYTES)]);
  const checksum = crc32(value.subarray(0, -CHECKSUM_BYTES), crc32(key));
  value.writeUInt32LE(checksum, value.length - CHECKSUM_BYTES);
  return { type: 'put', key, value };
}

/** Replaces the first fields of a record. */
function patch(disk: Disk, key: Buffer, fields: readonly Uint8Array[]): DiskOperation {
  const start = Buffer.concat(fields);
  return put(key, [start, disk.get(key)!.subarray(start.length, -CHECKSUM_BYTES)]);
}

/** Returns the records that make the log end with the committed block `newest`. */
export function logRecords(disk: Disk, history: History, newest: number): DiskOperation[] {
  const [term, last] = [history.termOf(newest), history.indexOf(newest)];
  const runs = history.termStarts
    .filter((number) => number <= newest)
    .flatMap((number) => [history.indexOf(number) - 1, history.termOf(number)]);
  const configs = [...history.configNumbers].filter((number) => number <= newest);
  const [vote, first, dataKind] = [0, 2, Buffer.of(1)];
  const state = [term, vote, last, first, last, newest].map(u64);
  return [
    put(keyOf('T'), [u32(term), ...[1, 1, ...runs].map(u64)]),
    ...configs.map((number) => put(keyOf('C', number), [u64(history.indexOf(number))])),
    put(keyOf('L', last), [u64(term), dataKind, u64(newest)]),
    patch(disk, keyOf('S'), [...state, u32(term), u32(configs.length + 1)]),
  ];
}

export const prunedTileRecords = (tile: number, hashes: readonly Uint8Array[]): DiskOperation[] => [
  put(keyOf('E', 2 * tile), [u32(1), hashes[0]!]),
  put(keyOf('E', 2 * tile + 1), [u32(TILE_WIDTH - 1), ...hashes.slice(1)]),
];

export function keptBlockRecords(
  history: History,
  { header, bytes, hash }: Block,
): DiskOperation[] {
  const key = keyOf('B', header.number);
  const index = u64(history.indexOf(header.number));
  const checksum = u32(crc32(bytes, crc32(key)));
  return [
    { type: 'put', key, value: bytes },
    put(keyOf('N', header.number), [index, u32(bytes.length), checksum, hash]),
  ];
}

/** Returns the writes that mark the blocks below `kept` as pruned. */
export const pruningRecords = (disk: Disk, history: History, kept: number): DiskOperation[] => [
  { type: 'remove', key: keyOf('L', history.indexOf(0)) },
  { type: 'remove', key: keyOf('L', history.indexOf(kept - 1)) },
  put(keyOf('K'), [u64(kept), u64(kept)]),
  patch(disk, STORE_KEY, [u32(FORMAT_VERSION_RUNS)]),
];

/** Returns the mark that makes an orderer check its records from this position on. */
export const unverifiedRecord = (part: number, number: number): DiskOperation =>
  put(keyOf('U'), [u32(part), u64(number), Buffer.of(0)]);
