/**
 * The record that marks a channel as unverified: some of its records may be missing or damaged, so
 * the orderer must check them all before it reports health. The record holds the position at which
 * that check resumes. Releases up to 0.7 ignore it.
 */

import { type Disk, type DiskOperation, remove } from '../disk.ts';
import { currentFormatView, readStoreRecord } from '../format/catalog.ts';
import { singletonKey, slotRange, TABLES } from '../format/keys.ts';
import { hasRecords } from '../format/reading.ts';
import { fields, open, put, text, u32, u64 } from '../format/records.ts';
import { SCRUB_PARTS, SCRUB_START, type ScrubPosition } from '../format/scrub-position.ts';

export interface UnverifiedMark extends ScrubPosition {
  /** Set if only the blocks from the position up to this one must be checked. */
  readonly lastBlock?: number;
}

/**
 * A position among the blocks has no `id`, so that field holds `lastBlock`. Release 0.8 ignores it
 * there, and checks all later blocks too.
 */
const markCodec = fields({ part: u32, number: u64(), id: text });

/** Returns null if the channel is not marked. A damaged mark restarts the check. */
export function readUnverified(disk: Disk, slot: number): UnverifiedMark | null {
  const key = singletonKey(slot, TABLES.unverified);
  const record = disk.get(key);
  if (record === undefined) return null;
  const position = open(key, record, markCodec) ?? SCRUB_START;
  const { part, number, id } = position;
  return part === SCRUB_PARTS.blocks && id ? { part, number, lastBlock: Number(id) } : position;
}

/** Returns the write that marks a channel, or removes its mark if `mark` is null. */
export function unverifiedMarkOperation(slot: number, mark: UnverifiedMark | null): DiskOperation {
  const key = singletonKey(slot, TABLES.unverified);
  return mark === null
    ? remove(key)
    : put(key, markCodec, { id: `${mark.lastBlock ?? ''}`, ...mark });
}

/**
 * Returns the writes that mark every channel of a salvaged or restored store. An empty slot stays
 * empty, because that is how the store recognizes a channel that the orderer has left.
 */
export function markAllUnverified(disk: Disk): DiskOperation[] {
  const { channelCount = 0 } = readStoreRecord(currentFormatView(disk)) ?? {};
  return Array.from({ length: channelCount }, (_, slot) => slot)
    .filter((slot) => hasRecords(disk, slotRange(slot)))
    .map((slot) => unverifiedMarkOperation(slot, SCRUB_START));
}
