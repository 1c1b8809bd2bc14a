/** Determines the manifest with which a channel's id index opens. It writes nothing. */
import { readU64 } from '@cairn/ledger';
import { LEGACY_PAGE } from '../compat/id-table.ts';
import { manifestFromLegacy, reconcileManifest } from '../compat/legacy-ids.ts';
import type { Disk } from '../disk.ts';
import { KEY_SUFFIX_OFFSET, numberedKey, TABLES, tableRange } from '../format/keys.ts';
import { CODECS, hasValidChecksum, open, readIntact } from '../format/records.ts';
import type { CatalogEntry, LegacyIndex } from '../types.ts';
import {
  completeCodec,
  DECODED_BLOCK_BYTES,
  type Manifest,
  manifestKey,
  rebuildChecksumKey,
  rebuildingCodec,
  startRebuild,
} from './manifest.ts';

const BACKLOG_BYTES_MAX = 256 * 1024 * 1024;

/**
 * Reads the manifest, or creates one for a channel that never had one. If the manifest is damaged
 * or lost, returns the start of a rebuild.
 */
export function readManifest(
  disk: Disk,
  channel: IndexedChannel,
  legacy: LegacyIndex,
  newHashKey: () => Uint8Array,
): Manifest {
  const { slot, kept, committed } = channel;
  const record = disk.get(manifestKey(slot));
  const stored = open(manifestKey(slot), record, completeCodec);
  const found =
    stored === null
      ? open(rebuildChecksumKey(slot), record, rebuildingCodec)
      : reconcileManifest({ ...stored, rebuild: null }, legacy);
  if (found !== null && found.mark + 1 >= kept) return found;
  const nextPage = nextRecordNumber(disk, slot, TABLES.indexPage);
  const nextSegment = nextRecordNumber(disk, slot, TABLES.indexEntries);
  const start = {
    hashKey: newHashKey(),
    nextPage: nextPage ?? LEGACY_PAGE + 1,
    nextSegment: nextSegment ?? 0,
  };
  // Pages and runs are only ever written together with a manifest.
  const isNew = record === undefined && nextPage === null && nextSegment === null;
  const isUsable = isNew && legacy.mark + 1 >= kept && isBacklogShort(disk, channel, legacy.mark);
  if (isUsable) return manifestFromLegacy(legacy, start);
  return startRebuild({ ...start, mark: committed }, null);
}

export interface IndexedChannel extends CatalogEntry {
  readonly kept: number;
  readonly committed: number;
}

/**
 * Returns whether the committed blocks after block `mark` are few enough to load at startup. No
 * release leaves more than a few batches unindexed.
 */
function isBacklogShort(disk: Disk, { slot, committed }: IndexedChannel, mark: number): boolean {
  let bytes = 0;
  for (let number = mark + 1; number <= committed && bytes <= BACKLOG_BYTES_MAX; number += 1) {
    const key = numberedKey(slot, TABLES.number, number);
    bytes += (readIntact(disk, key, CODECS.number)?.length ?? 0) + DECODED_BLOCK_BYTES;
  }
  return bytes <= BACKLOG_BYTES_MAX;
}

/** Returns the number after the table's last intact record, or null if the table is empty. */
function nextRecordNumber(disk: Disk, slot: number, table: number): number | null {
  const records = disk.range({ ...tableRange(slot, table), reverse: true, limit: 16 });
  if (records.length === 0) return null;
  const last = records.find(({ key, value }) => hasValidChecksum(key, value));
  return last === undefined ? 1 : readU64(last.key, KEY_SUFFIX_OFFSET) + 1;
}
