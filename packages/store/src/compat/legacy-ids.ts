/**
 * Makes the legacy table of releases 0.1 to 0.5 (`id-table.ts`) a part of the id index.
 *
 * A background migration walks the table in the order of its ids, and adds an entry for each id to
 * the runs. Ids beyond the migration's cursor have no entry yet, so lookups search the table for
 * them directly. The table stays in use after the migration, until a rebuild replaces it.
 */
import { readAscii } from '@cairn/ledger';
import type { Disk } from '../disk.ts';
import { TABLES } from '../format/keys.ts';
import { SCRUB_PARTS, type ScrubPosition, type ScrubRead } from '../format/scrub-position.ts';
import { IdHash } from '../id-index/hash.ts';
import {
  emptyManifest,
  type Garbage,
  garbageOf,
  type Manifest,
  type ManifestStart,
  type Searchable,
} from '../id-index/manifest.ts';
import { damagedIndex, findRecord, idOfRecord, recordEnd } from '../id-index/pages.ts';
import { entriesOf } from '../id-index/runs.ts';
import type { CatalogEntry, IndexedTransaction, LegacyIndex } from '../types.ts';
import { LEGACY_PAGE, legacyPagesAfter, NO_MIGRATION, readLegacyPage } from './id-table.ts';

/** The size of a migration step. With a cold cache, each page costs a disk read. */
const STEP_PAGES = 128;

export class LegacyIds {
  readonly extent: LegacyIndex;
  readonly #disk: Disk;
  readonly #channel: CatalogEntry;
  #isMigrationStopped = false;

  /** Returns null if neither the channel's state nor its manifest refers to a legacy table. */
  static open(
    disk: Disk,
    channel: CatalogEntry,
    extent: LegacyIndex,
    { migration }: Manifest,
  ): LegacyIds | null {
    if (extent.greatestId === null && migration.count === 0) return null;
    return new LegacyIds(disk, channel, extent);
  }

  private constructor(disk: Disk, channel: CatalogEntry, extent: LegacyIndex) {
    this.#disk = disk;
    this.#channel = channel;
    this.extent = extent;
  }

  canMigrate(manifest: Manifest): boolean {
    return countUnmigrated(manifest) > 0 && !this.#isMigrationStopped;
  }

  /** Called when `migrate` has found damage, which every further step would find again. */
  stopMigration(): void {
    this.#isMigrationStopped = true;
  }

  /**
   * Passes the entries for the next pages to `addRun`, which returns their number. Returns the
   * changes to the manifest.
   */
  migrate(
    { migration, hashKey, pageBytes }: Manifest,
    addRun: (entries: DataView) => number,
  ): Partial<Manifest> {
    const read = legacyPagesAfter(this.#disk, this.#channel, migration.cursor, STEP_PAGES);
    if (read.length === 0) throw damagedIndex(this.#channel, 'missing');
    // An older release may have split or extended the page at the cursor in the meantime.
    const pages = read.map(({ records }) => ({
      number: LEGACY_PAGE,
      records: recordsAfter(records, migration.cursor),
    }));
    const count = addRun(entriesOf(pages, new IdHash(hashKey), migration.mark));
    const cursor = read.at(-1)!.greatest;
    return {
      migration: { ...migration, migrated: migration.migrated + count, cursor },
      pageBytes: pages.reduce((sum, { records }) => sum + records.length, pageBytes),
    };
  }

  /** Yields the pages to verify, starting at position `from`. Each read locates the next page. */
  *scrub(from: ScrubPosition): Generator<ScrubRead, void> {
    const part = SCRUB_PARTS.legacyTable;
    const greatestId = this.extent.greatestId ?? '';
    let { id = '' } = from;
    while (from.part === part && id < greatestId) {
      const after = id;
      const readPage = (): number => {
        // Damage leads to a rebuild of the whole table, so a read that throws ends the loop.
        id = greatestId;
        const page = readLegacyPage(this.#disk, this.#channel, `${after}\0`);
        id = page.greatest;
        return page.records.length;
      };
      yield [{ part, number: 0, id }, readPage];
    }
  }

  /**
   * Throws `RECORD_DAMAGED` unless the table is sorted and complete. Passes the entries that the runs
   * must hold for the migrated ids to `expectEntries`.
   */
  verify({ migration, hashKey }: Manifest, expectEntries: (entries: DataView) => void): void {
    const channel = this.#channel;
    const hash = new IdHash(hashKey);
    let count = 0;
    for (let id = ''; id < (this.extent.greatestId ?? '');) {
      const [page] = legacyPagesAfter(this.#disk, channel, id, 1);
      if (page === undefined) throw damagedIndex(channel, 'missing');
      const { records } = page;
      let migratedEnd = 0;
      for (let at = 0; at < records.length; at = recordEnd(records, at), count += 1) {
        const previous = id;
        id = idOfRecord(records, at);
        if (id <= previous) throw damagedIndex(channel, 'contradiction');
        if (id <= migration.cursor) migratedEnd = recordEnd(records, at);
      }
      if (id !== page.greatest) throw damagedIndex(channel, 'contradiction');
      const migrated = { number: LEGACY_PAGE, records: records.subarray(0, migratedEnd) };
      expectEntries(entriesOf([migrated], hash, migration.mark));
    }
    if (count !== this.extent.count) throw damagedIndex(channel, 'contradiction');
  }
}

function recordsAfter(sorted: Uint8Array, id: string): Uint8Array {
  let at = 0;
  while (at < sorted.length && idOfRecord(sorted, at) <= id) at = recordEnd(sorted, at);
  return sorted.subarray(at);
}

export const countUnmigrated = ({ migration }: Pick<Manifest, 'migration'>): number =>
  migration.count - migration.migrated;

/** Returns whether the id could be in the legacy table without having an entry in the runs. */
export const isUnmigrated = (
  index: Searchable,
  bytes: Uint8Array,
  start: number,
  length: number,
): boolean =>
  countUnmigrated(index) > 0 && readAscii(bytes, start, length) > index.migration.cursor;

/** Searches the legacy table of the current index, or of the index that a rebuild is replacing. */
export function findLegacyId(
  disk: Disk,
  channel: CatalogEntry,
  { greatestLegacyId }: Searchable,
  bytes: Uint8Array,
  start: number,
  length: number,
): IndexedTransaction | null {
  const id = readAscii(bytes, start, length);
  if (length === 0 || id > (greatestLegacyId ?? '')) return null;
  return findRecord(readLegacyPage(disk, channel, id).records, bytes, start, length);
}

/** Returns the manifest of an index that consists only of the legacy table, which may be empty. */
export function manifestFromLegacy(legacy: LegacyIndex, start: ManifestStart): Manifest {
  const migration = { ...NO_MIGRATION, mark: legacy.mark, count: legacy.count };
  return { ...emptyManifest(start), ...legacy, migration };
}

/**
 * After a rollback, older releases ignore the manifest and extend the legacy table. If that table
 * now covers more blocks than the manifest, it is the complete index again, and the pages and runs
 * are discarded.
 */
export function reconcileManifest(stored: Manifest, legacy: LegacyIndex): Manifest {
  if (stored.mark > legacy.mark) return stored;
  if (stored.mark === legacy.mark) return { ...stored, rollbackBytes: 0 };
  return { ...manifestFromLegacy(legacy, stored), garbage: listAllAsGarbage(stored) };
}

function listAllAsGarbage({ garbage, runs, merges, firstPage, nextPage }: Manifest): Garbage[] {
  const pages = { table: TABLES.indexPage, from: firstPage, to: nextPage };
  return [...garbage, ...garbageOf([...runs, ...merges.map(({ output }) => output)]), pages];
}
