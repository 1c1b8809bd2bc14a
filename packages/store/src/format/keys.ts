/**
 * Defines the key of every record. Keys sort bytewise, so a channel's records are adjacent, and its
 * log entries and blocks are in order.
 *
 *   0x01                              the store's metadata
 *   0x02 | slot u32                   a channel's name and id
 *   0x03 | name                       the genesis block of a prepared channel
 *   0x04                              disk growth statistics
 *   0x05 | name                       the latest starts of another orderer
 *   0x06 | key                        a copy of a record from before the data was migrated
 *   0x07                              the position of the scrub
 *   0x08 | slot u32                   marks a channel whose owner has withdrawn its consent
 *   0x09 | channel id                 marks a channel that this orderer is about to join
 *   0x0a | channel id                 marks a deleted channel whose removal was committed
 *   0x0f                              a copy of the gate, while it is raised (wal/gate.ts)
 *   0x10 | slot u32 | table u8 | ...  a channel's records, by table
 */

import { Buffer } from 'node:buffer';
import { ByteWriter, readU64, writeU32, writeU64 } from '@cairn/ledger';

const STORE = 0x01;
const CHANNEL = 0x02;
const PREPARED = 0x03;
const GROWTH = 0x04;
const PEER = 0x05;
const PRE_MIGRATION = 0x06;
const SCRUB = 0x07;
const WITHDRAWN = 0x08;
const ANNOUNCEMENT = 0x09;
const REMOVED = 0x0a;
const GATE_COPY = 0x0f;
const RECORDS = 0x10;

/** Each table is identified by one letter, which also determines its order on disk. */
export const TABLES = {
  block: 0x42, // B
  configBlock: 0x43, // C
  missingInArchive: 0x44, // D
  hashes: 0x45, // E
  fork: 0x46, // F
  innerNodes: 0x47, // G
  subtree: 0x48, // H
  kept: 0x4b, // K
  log: 0x4c, // L
  number: 0x4e, // N
  state: 0x53, // S
  terms: 0x54, // T
  unverified: 0x55, // U
  handover: 0x56, // V
  legacyIndex: 0x58, // X
  indexEntries: 0x65, // e
  indexFilter: 0x66, // f
  indexManifest: 0x6d, // m
  indexPage: 0x70, // p
} as const;

export type Table = (typeof TABLES)[keyof typeof TABLES];

export const storeKey = (): Uint8Array => Uint8Array.of(STORE);

export const gateCopyKey = (): Uint8Array => Uint8Array.of(GATE_COPY);

export const growthKey = (): Uint8Array => Uint8Array.of(GROWTH);

export const scrubKey = (): Uint8Array => Uint8Array.of(SCRUB);

export const channelKey = (slot: number): Uint8Array =>
  new ByteWriter().u8(CHANNEL).u32(slot).finish();

export const withdrawnKey = (slot: number): Uint8Array =>
  new ByteWriter().u8(WITHDRAWN).u32(slot).finish();

export const announcementKey = (channelId: Uint8Array): Uint8Array =>
  new ByteWriter().u8(ANNOUNCEMENT).put(channelId).finish();

export const removedKey = (channelId: Uint8Array): Uint8Array =>
  new ByteWriter().u8(REMOVED).put(channelId).finish();

export const preparedKey = (name: string): Uint8Array =>
  new ByteWriter().u8(PREPARED).ascii(name).finish();

export const peerKey = (orderer: string): Uint8Array =>
  new ByteWriter().u8(PEER).ascii(orderer).finish();

export const preMigrationKey = (key: Uint8Array): Uint8Array =>
  new ByteWriter().u8(PRE_MIGRATION).put(key).finish();

/** Returns the range of all keys with the prefix `from`, whose last byte must not be 255. */
function prefixRange(from: Uint8Array): { from: Uint8Array; to: Uint8Array } {
  const to = Uint8Array.from(from);
  to[to.length - 1]! += 1;
  return { from, to };
}

export const preMigrationRange = () => prefixRange(Uint8Array.of(PRE_MIGRATION));
export const preparedRange = () => prefixRange(Uint8Array.of(PREPARED));
export const withdrawnRange = () => prefixRange(Uint8Array.of(WITHDRAWN));
export const tableRange = (slot: number, table: number) =>
  prefixRange(keyIn(slot, table, KEY_SUFFIX_OFFSET));

export const isChannelRecord = (key: Uint8Array): boolean => key[0] === RECORDS;

export const isInTable = (key: Uint8Array, table: Table): boolean =>
  isChannelRecord(key) && key[KEY_SUFFIX_OFFSET - 1] === table;

/** Blocks and pre-migration copies are the only records that do not end with their own checksum. */
export const hasOwnChecksum = (key: Uint8Array): boolean =>
  key[0] !== PRE_MIGRATION && !isInTable(key, TABLES.block);

export const preparedNameOf = (key: Uint8Array): string =>
  Buffer.from(key.subarray(1)).toString('latin1');

/** Tables that hold a single record per channel. */
type SingletonName =
  'missingInArchive' | 'indexManifest' | 'kept' | 'state' | 'terms' | 'unverified';
type SingletonTable = (typeof TABLES)[SingletonName];

export const singletonKey = (slot: number, table: SingletonTable): Uint8Array =>
  keyIn(slot, table, KEY_SUFFIX_OFFSET);

/** The offset of the number or id that follows the table in the key of a channel's record. */
export const KEY_SUFFIX_OFFSET = 6;

/** Returns the key of a numbered record, such as a log entry (by index) or a block (by number). */
export function numberedKey(
  slot: number,
  table: Exclude<Table, SingletonTable | (typeof TABLES)['legacyIndex']>,
  number: number,
): Uint8Array {
  const key = keyIn(slot, table, KEY_SUFFIX_OFFSET + 8);
  writeU64(key, KEY_SUFFIX_OFFSET, number);
  return key;
}

/**
 * The number of blocks in the smallest subtree with a stored root, and the factor between levels.
 */
export const SUBTREE_WIDTH = 256;
/** Levels cover 256, 65,536, ... blocks. With this limit, key numbers remain safe integers. */
const SUBTREE_LEVELS = 8;

/** Encodes the end and the level of a subtree of `SUBTREE_WIDTH ** level` blocks. */
function subtreeNumber(level: number, index: number): number {
  const end = (index + 1) * SUBTREE_WIDTH ** (level - 1);
  return end * SUBTREE_LEVELS + level - 1;
}

/** Returns the key for the root of a subtree. */
export const subtreeKey = (slot: number, level: number, index: number): Uint8Array =>
  numberedKey(slot, TABLES.subtree, subtreeNumber(level, index));

/** Returns the key for the nodes between the root of a subtree and the level below. */
export const innerNodesKey = (slot: number, level: number, index: number): Uint8Array =>
  numberedKey(slot, TABLES.innerNodes, subtreeNumber(level, index));

export function subtreeOf(key: Uint8Array): { readonly level: number; readonly index: number } {
  const number = readU64(key, KEY_SUFFIX_OFFSET);
  const level = (number % SUBTREE_LEVELS) + 1;
  const end = Math.floor(number / SUBTREE_LEVELS);
  return { level, index: end / SUBTREE_WIDTH ** (level - 1) - 1 };
}

export const blocksUpTo = (key: Uint8Array): number =>
  Math.floor(readU64(key, KEY_SUFFIX_OFFSET) / SUBTREE_LEVELS) * SUBTREE_WIDTH;

export function legacyIndexKey(slot: number, id: string): Uint8Array {
  const key = keyIn(slot, TABLES.legacyIndex, KEY_SUFFIX_OFFSET + id.length);
  key.write(id, KEY_SUFFIX_OFFSET, 'latin1');
  return key;
}

export const slotRange = (slot: number): { from: Uint8Array; to: Uint8Array } => ({
  from: keyIn(slot, 0, KEY_SUFFIX_OFFSET),
  to: keyIn(slot, 0xff, KEY_SUFFIX_OFFSET),
});

function keyIn(slot: number, table: number, length: number): Buffer {
  const key = Buffer.allocUnsafe(length);
  key[0] = RECORDS;
  writeU32(key, 1, slot);
  key[5] = table;
  return key;
}
