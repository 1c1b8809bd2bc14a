/**
 * The manifest: the one record that says which pages and runs make up a channel's id index. Every
 * change to the index is committed together with a new manifest, so a crash at any point leaves a
 * complete index, and background work resumes where it stopped.
 *
 * A rebuild starts a new manifest, whose records are numbered after those of the damaged index.
 * Release 0.6 would mistake the half-built index for a complete one and order ids twice. During a
 * rebuild, the manifest's checksum is therefore computed with a different key, so that 0.6 rejects
 * it.
 */
import { readU64 } from '@cairn/ledger';
import type { Disk, DiskOperation } from '../disk.ts';
import {
  KEY_SUFFIX_OFFSET,
  numberedKey,
  singletonKey,
  TABLES,
  tableRange,
} from '../format/keys.ts';
import {
  blockMark,
  bytes,
  CODECS,
  fields,
  hasValidChecksum,
  list,
  nullable,
  open,
  optionalId,
  put,
  readIntact,
  text,
  u32,
  u64,
} from '../format/records.ts';
import type { CatalogEntry, LegacyIndex } from '../types.ts';
import { HASH_KEY_BYTES } from './hash.ts';
import { type Run, segmentsIn } from './runs.ts';

/** A merge in progress. Lookups use its inputs until its output is complete. */
export interface Merge {
  readonly inputs: readonly Run[];
  readonly output: Run;
  /** The segments and entries of the output that have been written. */
  readonly segments: number;
  readonly entries: number;
}

/** The records [from, to) of a table, which are no longer used and have not been removed yet. */
export interface Garbage {
  readonly table: number;
  readonly from: number;
  readonly to: number;
}

/** Progress in adding entries for the ids of the legacy table to the runs. */
export interface LegacyIndexMigration {
  /**
   * The last block that the legacy table covered, and the table's size, when the manifest was
   * created.
   */
  readonly mark: number;
  readonly count: number;
  readonly migrated: number;
  /** All ids of the legacy table up to this one have an entry. */
  readonly cursor: string;
}

/** The part of an index that lookups need. */
export interface Searchable extends Pick<Manifest, 'greatestId' | 'runs' | 'migration'> {
  readonly greatestLegacyId: string | null;
}

/** A rebuild in progress. It ends when the damaged index has been replaced and deleted. */
export interface Rebuild {
  /** The ids of the blocks in [nextBlock, lastBlock] are still missing from the new index. */
  readonly nextBlock: number;
  readonly lastBlock: number;
  /** Segments below this number, and pages below `firstPage`, belong to the damaged index. */
  readonly firstSegment: number;
  /**
   * The damaged index, which serves lookups for the missing blocks. Null if it is lost or replaced.
   */
  readonly previous: Searchable | null;
}

export interface Manifest {
  readonly hashKey: Uint8Array;
  /**
   * The ids of all blocks up to this number are indexed, except for the blocks that `rebuild` has
   * yet to read.
   */
  readonly mark: number;
  readonly count: number;
  readonly greatestId: string | null;
  /** The pages in use are [firstPage, nextPage). */
  readonly firstPage: number;
  readonly nextPage: number;
  /** The size of those pages, and of the legacy pages that have been migrated. */
  readonly pageBytes: number;
  readonly nextSegment: number;
  readonly runs: readonly Run[];
  readonly merges: readonly Merge[];
  readonly garbage: readonly Garbage[];
  readonly migration: LegacyIndexMigration;
  /**
   * An estimate of the memory that release 0.5 would need after a rollback, to load the blocks that
   * its legacy table does not cover.
   */
  readonly rollbackBytes: number;
  readonly rebuild: Rebuild | null;
}

/** The page number in the entry of an id whose record is in the legacy table. */
export const LEGACY_PAGE = 0;

/** The memory that a decoded block needs, in addition to the block's bytes. */
export const DECODED_BLOCK_BYTES = 4_096;
const BACKLOG_BYTES_MAX = 256 * 1024 * 1024;

const run = fields<Run>({ first: u64(), count: u64() });

const migration = fields<LegacyIndexMigration>({
  mark: blockMark,
  count: u64(),
  migrated: u64(),
  cursor: text,
});

const manifestFields = {
  hashKey: bytes(HASH_KEY_BYTES),
  mark: blockMark,
  count: u64(),
  greatestId: optionalId,
  firstPage: u64(),
  nextPage: u64(),
  pageBytes: u64(),
  nextSegment: u64(),
  runs: list(run),
  merges: list(fields<Merge>({ inputs: list(run), output: run, segments: u64(), entries: u64() })),
  garbage: list(fields<Garbage>({ table: u32, from: u64(), to: u64() })),
  migration,
  rollbackBytes: u64(),
};
const completeCodec = fields<Omit<Manifest, 'rebuild'>>(manifestFields);
const searchable = fields<Searchable>({
  greatestId: optionalId,
  runs: list(run),
  migration,
  greatestLegacyId: optionalId,
});
const rebuildingCodec = fields<Manifest>({
  ...manifestFields,
  rebuild: nullable(
    fields<Rebuild>({
      nextBlock: u64(),
      lastBlock: u64(),
      firstSegment: u64(),
      previous: nullable(searchable),
    }),
  ),
});

export const manifestKey = (slot: number): Uint8Array => singletonKey(slot, TABLES.indexManifest);

const rebuildChecksumKey = (slot: number): Uint8Array => Uint8Array.of(...manifestKey(slot), 1);

export function putManifest(slot: number, manifest: Manifest): DiskOperation {
  const key = manifestKey(slot);
  if (manifest.rebuild === null) return put(key, completeCodec, manifest);
  return { ...put(rebuildChecksumKey(slot), rebuildingCodec, manifest), key };
}

export const NO_LEGACY_INDEX: LegacyIndex = { mark: -1, count: 0, greatestId: null };

/** Returns how many blocks a rebuild has yet to read. */
export const blocksToRebuild = ({ rebuild }: Manifest): number =>
  rebuild === null ? 0 : rebuild.lastBlock + 1 - rebuild.nextBlock;

export const isMigrating = ({ migration }: Pick<Manifest, 'migration'>): boolean =>
  migration.migrated < migration.count;

export function garbageOf(runs: readonly Run[]): Garbage[] {
  return [TABLES.indexEntries, TABLES.indexFilter].flatMap((table) =>
    runs.map((each) => ({ table, from: each.first, to: each.first + segmentsIn(each) })),
  );
}

/**
 * Reads the manifest, or creates a manifest that covers the legacy table. Older releases ignore the
 * manifest and extend the legacy table. If an older release has indexed more blocks than the
 * manifest covers, the legacy table is the complete index again, and the pages and runs are
 * discarded. If the manifest is damaged or lost, returns the start of a rebuild.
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
  const nextPage = endOf(disk, slot, TABLES.indexPage);
  const nextSegment = endOf(disk, slot, TABLES.indexEntries);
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

function reconcileManifest(stored: Manifest, legacy: LegacyIndex): Manifest {
  if (stored.mark > legacy.mark) return stored;
  if (stored.mark === legacy.mark) return { ...stored, rollbackBytes: 0 };
  return { ...manifestFromLegacy(legacy, stored), garbage: allRecordsOf(stored) };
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
function endOf(disk: Disk, slot: number, table: number): number | null {
  const records = disk.range({ ...tableRange(slot, table), reverse: true, limit: 16 });
  if (records.length === 0) return null;
  const last = records.find(({ key, value }) => hasValidChecksum(key, value));
  return last === undefined ? 1 : readU64(last.key, KEY_SUFFIX_OFFSET) + 1;
}

type ManifestStart = Pick<Manifest, 'hashKey' | 'nextPage' | 'nextSegment'>;

/** Returns an empty index that is to replace `previous` for the blocks up to `mark`. */
export function startRebuild(
  start: ManifestStart & Pick<Manifest, 'mark'>,
  previous: Searchable | null,
): Manifest {
  const { mark, nextSegment } = start;
  const rebuild = { nextBlock: 0, lastBlock: mark, firstSegment: nextSegment, previous };
  return { ...manifestFromLegacy(NO_LEGACY_INDEX, start), mark, rebuild };
}

function manifestFromLegacy(legacy: LegacyIndex, start: ManifestStart): Manifest {
  const { hashKey, nextPage, nextSegment } = start;
  return {
    ...legacy,
    hashKey,
    firstPage: nextPage,
    nextPage,
    pageBytes: 0,
    nextSegment,
    runs: [],
    merges: [],
    garbage: [],
    migration: { mark: legacy.mark, count: legacy.count, migrated: 0, cursor: '' },
    rollbackBytes: 0,
    rebuild: null,
  };
}

function allRecordsOf({ garbage, runs, merges, firstPage, nextPage }: Manifest): Garbage[] {
  const pages = { table: TABLES.indexPage, from: firstPage, to: nextPage };
  return [...garbage, ...garbageOf([...runs, ...merges.map(({ output }) => output)]), pages];
}
