/**
 * Deletes the records of a removed channel in small batches, so that other writes are not delayed.
 */
import { readU64, writeU64 } from '@cairn/ledger';
import { type Disk, type DiskOperation, remove } from '../disk.ts';
import { KEY_SUFFIX_OFFSET, slotRange, TABLES } from '../format/keys.ts';

const BATCH_NUMBERED_KEYS = 256;
/**
 * Deleting a large value reads it from disk and delays other writes, so batches are limited by
 * size.
 */
const BATCH_BYTES = 4 * 1024 * 1024;
const BATCH_RECORDS = 64;

/** Returns the next batch of deletions, which is empty once the channel has no records left. */
export function removalsIn(disk: Disk, slot: number): DiskOperation[] {
  const { from: start, to } = slotRange(slot);
  const [first] = disk.range({ from: start, to, limit: 1 });
  if (first === undefined) return [];
  const { key: from, value } = first;
  const count = Math.min(BATCH_NUMBERED_KEYS, Math.ceil(BATCH_BYTES / Math.max(1, value.length)));
  const table = from[KEY_SUFFIX_OFFSET - 1]!;
  // A damaged key can have any length and number.
  const isNumbered =
    table !== TABLES.legacyIndex &&
    from.length === KEY_SUFFIX_OFFSET + 8 &&
    Number.isSafeInteger(readU64(from, KEY_SUFFIX_OFFSET) + count);
  // Compute the keys of numbered records instead of listing them, because a range scan would also
  // read the blocks.
  const keys = isNumbered
    ? Array.from({ length: count }, (_, at) => advanceKey(from, at))
    : disk.range({ from, to, limit: Math.min(count, BATCH_RECORDS) }).map(({ key }) => key);
  return keys.map(remove);
}

function advanceKey(first: Uint8Array, by: number): Uint8Array {
  const key = Uint8Array.from(first);
  writeU64(key, KEY_SUFFIX_OFFSET, readU64(first, KEY_SUFFIX_OFFSET) + by);
  return key;
}
