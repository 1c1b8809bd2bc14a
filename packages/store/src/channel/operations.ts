/**
 * Computes the disk operations for an update from the states before and after it, without side
 * effects.
 *
 * Deletions of truncated records come first. The puts follow: the bytes of each block, its number
 * and log records, and one state record that makes them all valid.
 */

import type { Index } from '@cairn/raft';
import { type DiskOperation, remove } from '../disk.ts';
import { numberedKey, singletonKey, TABLES } from '../format/keys.ts';
import { blockChecksum, CODECS, put } from '../format/records.ts';
import type { ChannelState, ChannelUpdate, EntryToWrite, StoredBlock } from '../types.ts';

/**
 * Returns the disk operations that apply an update. `stayingNumber` is the number of the last block
 * that survives the update's truncation, before new entries are appended.
 */
export function buildDiskOperations(
  slot: number,
  before: ChannelState | null,
  after: ChannelState,
  update: ChannelUpdate,
  stayingNumber: number,
): DiskOperation[] {
  const operations = before === null ? [] : removalsFor(slot, before, after, update, stayingNumber);
  let newestNumber = stayingNumber;
  for (const entry of update.entries) {
    newestNumber = entry.block?.number ?? newestNumber;
    putEntry(operations, slot, entry, newestNumber);
  }
  if (after.terms !== before?.terms) {
    operations.push(put(singletonKey(slot, TABLES.terms), CODECS.terms, after.terms));
  }
  operations.push(putState(slot, after));
  return operations;
}

export function putState(slot: number, state: ChannelState): DiskOperation {
  const { hard, first, last, newestNumber, legacyIndex } = state;
  const [termCount, configCount] = [state.terms.length, state.configBlocks.length];
  const record = { hard, first, last, newestNumber, legacyIndex, termCount, configCount };
  return put(singletonKey(slot, TABLES.state), CODECS.state, record);
}

/** Returns the first log index that the update removes, or `last + 1` if it removes none. */
export function firstRemovedIndex(before: ChannelState, update: ChannelUpdate): Index {
  return update.truncateFrom === 0 ? ((before.last + 1) as Index) : update.truncateFrom;
}

function removalsFor(
  slot: number,
  before: ChannelState,
  after: ChannelState,
  update: ChannelUpdate,
  stayingNumber: number,
): DiskOperation[] {
  const from = firstRemovedIndex(before, update);
  if (from > before.last) return [];
  const operations: DiskOperation[] = [];
  for (let index = from + update.entries.length; index <= before.last; index += 1) {
    operations.push(remove(numberedKey(slot, TABLES.log, index)));
  }
  for (let number = stayingNumber + 1; number <= before.newestNumber; number += 1) {
    operations.push(remove(numberedKey(slot, TABLES.number, number)));
    operations.push(remove(numberedKey(slot, TABLES.block, number)));
  }
  const kept = new Set(after.configBlocks.map(({ number }) => number));
  for (const { number } of before.configBlocks) {
    if (!kept.has(number)) operations.push(remove(numberedKey(slot, TABLES.configBlock, number)));
  }
  return operations;
}

function putEntry(
  operations: DiskOperation[],
  slot: number,
  { index, term, kind, block }: EntryToWrite,
  newestNumber: number,
): void {
  operations.push(
    put(numberedKey(slot, TABLES.log, index), CODECS.log, { term, kind, newestNumber }),
  );
  if (block === null) return;
  operations.push(...putsForBlock(slot, block, index));
  if (kind === 'config') operations.push(putConfigBlock(slot, block.number, index));
}

export const putConfigBlock = (slot: number, number: number, index: Index): DiskOperation =>
  put(numberedKey(slot, TABLES.configBlock, number), CODECS.configBlock, index);

export function putsForBlock(slot: number, block: StoredBlock, index: Index): DiskOperation[] {
  const { number, bytes, hash } = block;
  const blockKey = numberedKey(slot, TABLES.block, number);
  const checksum = blockChecksum(blockKey, bytes);
  const record = { index, length: bytes.length, checksum, hash: hash ?? null };
  return [
    put(numberedKey(slot, TABLES.number, number), CODECS.number, record),
    { type: 'put', key: blockKey, value: bytes },
  ];
}
