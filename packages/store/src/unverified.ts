/**
 * The record that marks a channel as unverified: some of its records may be missing or damaged, so
 * the orderer must check them all before it reports health. The record holds the position at which
 * that check resumes. Releases up to 0.7 ignore it.
 */

import { currentFormatView, readStoreRecord } from './catalog.ts';
import { type Disk, type DiskOperation, remove } from './disk.ts';
import { slotRange, soleKey, TABLES } from './keys.ts';
import { hasRecords } from './reading.ts';
import { fields, open, put, text, u32, u64 } from './records.ts';
import { SCRUB_START, type ScrubPosition } from './scrub-position.ts';

const form = fields({ part: u32, number: u64(), id: text });

/** Returns null if the channel is not marked. A damaged mark restarts the check. */
export function readUnverified(disk: Disk, slot: number): ScrubPosition | null {
  const key = soleKey(slot, TABLES.unverified);
  const record = disk.get(key);
  return record === undefined ? null : (open(key, record, form) ?? SCRUB_START);
}

/** Returns the write that marks a channel from `position` on, or removes the mark if it is null. */
export function unverifiedFrom(slot: number, position: ScrubPosition | null): DiskOperation {
  const key = soleKey(slot, TABLES.unverified);
  return position === null ? remove(key) : put(key, form, { id: '', ...position });
}

/**
 * Returns the writes that mark every channel of a salvaged or restored store. An empty slot stays
 * empty, because that is how the store recognizes a channel that the orderer has left.
 */
export function allUnverified(disk: Disk): DiskOperation[] {
  const { channelCount = 0 } = readStoreRecord(currentFormatView(disk)) ?? {};
  return Array.from({ length: channelCount }, (_, slot) => slot)
    .filter((slot) => hasRecords(disk, slotRange(slot)))
    .map((slot) => unverifiedFrom(slot, SCRUB_START));
}
