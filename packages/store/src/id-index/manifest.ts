/**
 * The manifest: the one record that says which pages and runs make up a channel's id index. Every
 * change to the index is committed together with a new manifest, so a crash at any point leaves a
 * complete index, and background work resumes where it stopped.
 */
import type { Disk } from '../disk.ts';
import { soleKey, TABLES } from '../keys.ts';
import { readRecord } from '../reading.ts';
import { blockMark, bytes, fields, list, optionalId, text, u32, u64 } from '../records.ts';
import type { ChannelPlace, LegacyIndex } from '../types.ts';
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
export interface Migration {
  /** The mark and the size of the legacy table when the manifest was created. */
  readonly mark: number;
  readonly count: number;
  readonly migrated: number;
  /** All ids of the legacy table up to this one have an entry. */
  readonly cursor: string;
}

export interface Manifest {
  readonly hashKey: Uint8Array;
  /** The ids of all blocks up to this number are indexed. */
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
  readonly migration: Migration;
  /** An estimate of the memory that release 0.5 would need to index the newer blocks by itself. */
  readonly rollbackBytes: number;
}

/** The page number in the entry of an id whose record is in the legacy table. */
export const LEGACY_PAGE = 0;

const run = fields<Run>({ first: u64(), count: u64() });

export const manifestForm = fields<Manifest>({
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
  migration: fields<Migration>({ mark: blockMark, count: u64(), migrated: u64(), cursor: text }),
  rollbackBytes: u64(),
});

export const manifestKey = (slot: number): Uint8Array => soleKey(slot, TABLES.indexManifest);

export const isMigrating = ({ migration }: Manifest): boolean =>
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
 * discarded.
 */
export function readManifest(
  disk: Disk,
  channel: ChannelPlace,
  legacy: LegacyIndex,
  newHashKey: () => Uint8Array,
): Manifest {
  const stored = readRecord(disk, channel, manifestKey(channel.slot), manifestForm, 'id index');
  if (stored !== null && stored.mark > legacy.mark) return stored;
  if (stored?.mark === legacy.mark) return { ...stored, rollbackBytes: 0 };
  const nextPage = stored?.nextPage ?? LEGACY_PAGE + 1;
  return {
    ...legacy,
    hashKey: stored?.hashKey ?? newHashKey(),
    firstPage: nextPage,
    nextPage,
    pageBytes: 0,
    nextSegment: stored?.nextSegment ?? 0,
    runs: [],
    merges: [],
    garbage: stored === null ? [] : allRecordsOf(stored),
    migration: { mark: legacy.mark, count: legacy.count, migrated: 0, cursor: '' },
    rollbackBytes: 0,
  };
}

function allRecordsOf({ garbage, runs, merges, firstPage, nextPage }: Manifest): Garbage[] {
  const pages = { table: TABLES.indexPage, from: firstPage, to: nextPage };
  return [...garbage, ...garbageOf([...runs, ...merges.map(({ output }) => output)]), pages];
}
