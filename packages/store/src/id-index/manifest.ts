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

import { type LegacyIndexMigration, migrationCodec, NO_MIGRATION } from '../compat/id-table.ts';
import type { DiskOperation } from '../disk.ts';
import { singletonKey, TABLES } from '../format/keys.ts';
import {
  blockMark,
  bytes,
  fields,
  list,
  nullable,
  optionalId,
  put,
  u32,
  u64,
} from '../format/records.ts';
import { HASH_KEY_BYTES } from './hash.ts';
import { countSegments, type Run } from './runs.ts';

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
  /** See `compat/rollback-cost.ts`. */
  readonly rollbackBytes: number;
  readonly rebuild: Rebuild | null;
}

/** The memory that a decoded block needs, in addition to the block's bytes. */
export const DECODED_BLOCK_BYTES = 4_096;

const run = fields<Run>({ first: u64(), count: u64() });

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
  migration: migrationCodec,
  rollbackBytes: u64(),
};
export const completeCodec = fields<Omit<Manifest, 'rebuild'>>(manifestFields);
const searchable = fields<Searchable>({
  greatestId: optionalId,
  runs: list(run),
  migration: migrationCodec,
  greatestLegacyId: optionalId,
});
export const rebuildingCodec = fields<Manifest>({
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

export const rebuildChecksumKey = (slot: number): Uint8Array =>
  Uint8Array.of(...manifestKey(slot), 1);

export function putManifest(slot: number, manifest: Manifest): DiskOperation {
  const key = manifestKey(slot);
  if (manifest.rebuild === null) return put(key, completeCodec, manifest);
  return { ...put(rebuildChecksumKey(slot), rebuildingCodec, manifest), key };
}

/** Returns how many blocks a rebuild has yet to read. */
export const blocksToRebuild = ({ rebuild }: Manifest): number =>
  rebuild === null ? 0 : rebuild.lastBlock + 1 - rebuild.nextBlock;

export function garbageOf(runs: readonly Run[]): Garbage[] {
  return [TABLES.indexEntries, TABLES.indexFilter].flatMap((table) =>
    runs.map((each) => ({ table, from: each.first, to: each.first + countSegments(each) })),
  );
}

export type ManifestStart = Pick<Manifest, 'hashKey' | 'nextPage' | 'nextSegment'>;

/** Returns an empty index that is to replace `previous` for the blocks up to `mark`. */
export function startRebuild(
  start: ManifestStart & Pick<Manifest, 'mark'>,
  previous: Searchable | null,
): Manifest {
  const { mark, nextSegment } = start;
  const rebuild = { nextBlock: 0, lastBlock: mark, firstSegment: nextSegment, previous };
  return { ...emptyManifest(start), mark, rebuild };
}

export function emptyManifest({ hashKey, nextPage, nextSegment }: ManifestStart): Manifest {
  return {
    mark: -1,
    count: 0,
    greatestId: null,
    hashKey,
    firstPage: nextPage,
    nextPage,
    pageBytes: 0,
    nextSegment,
    runs: [],
    merges: [],
    garbage: [],
    migration: NO_MIGRATION,
    rollbackBytes: 0,
    rebuild: null,
  };
}
