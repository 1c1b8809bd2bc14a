/**
 * Finds ids in the runs and pages of one manifest. Hashes only select candidates: an id is found
 * only if a page holds its exact bytes. An id is reported as absent only if the records that show
 * its absence pass their checksums.
 */
import { compareSlices, utf8 } from '@cairn/ledger';
import { LEGACY_PAGE } from '../compat/id-table.ts';
import { findLegacyId, isUnmigrated } from '../compat/legacy-ids.ts';
import type { Disk } from '../disk.ts';
import { TABLES } from '../format/keys.ts';
import type { CatalogEntry, IndexedTransaction } from '../types.ts';
import { type FilterBudget, RunFilter } from './filters.ts';
import { IdHash } from './hash.ts';
import type { Searchable } from './manifest.ts';
import { findRecord, readChecked } from './pages.ts';
import { ENTRY_BYTES, highAt, lowAt, type Run, readEntryPageNumber, viewOf } from './runs.ts';

export class IndexLookup {
  readonly #disk: Disk;
  readonly #channel: CatalogEntry;
  readonly #budget: FilterBudget;
  readonly #hash: IdHash;
  #index: Searchable | null = null;
  #filters: RunFilter[] = [];
  #greatestId: Uint8Array = new Uint8Array(0);

  constructor(disk: Disk, channel: CatalogEntry, hashKey: Uint8Array, budget: FilterBudget) {
    this.#disk = disk;
    this.#channel = channel;
    this.#budget = budget;
    this.#hash = new IdHash(hashKey);
  }

  /** Switches to another version of the index, and keeps the filters of unchanged runs. */
  use(index: Searchable | null): void {
    const { runs = [], greatestId = null } = index ?? {};
    this.#index = index;
    this.#greatestId = utf8(greatestId ?? '');
    const before = new Map(this.#filters.map((filter) => [filter.run.first, filter]));
    const kept = new Set(runs.map(({ first }) => first));
    for (const [first, filter] of before) if (!kept.has(first)) this.#budget.remove(filter);
    this.#filters = runs.map((run) => before.get(run.first) ?? this.#addFilter(run));
  }

  #addFilter(run: Run): RunFilter {
    const filter = new RunFilter(this.#disk, this.#channel, run);
    this.#budget.add(filter);
    return filter;
  }

  /** Returns the memory of the filters to the budget. Lookups then read them from the disk. */
  release(): void {
    for (const filter of this.#filters) this.#budget.remove(filter);
  }

  /** Loads up to `segmentsMax` filters. Returns true if more may be left to load. */
  preload(segmentsMax: number): boolean {
    let segmentsLeft = segmentsMax;
    for (const filter of this.#filters) segmentsLeft -= filter.preload(segmentsLeft);
    return segmentsLeft === 0;
  }

  /** See `IdIndex.find`. */
  find(bytes: Uint8Array, start: number, length: number): IndexedTransaction | null {
    const greatest = this.#greatestId;
    if (compareSlices(bytes, start, length, greatest, 0, greatest.length) > 0) return null;
    let found = isUnmigrated(this.#index!, bytes, start, length)
      ? this.#findInPage(LEGACY_PAGE, bytes, start, length)
      : null;
    this.#hash.compute(bytes, start, length);
    const { high, low } = this.#hash;
    for (const filter of this.#filters) {
      const segment = filter.probe(high, low);
      if (segment === null) continue;
      const entries = viewOf(readChecked(this.#disk, this.#channel, TABLES.indexEntries, segment));
      for (let at = 0, end = entries.byteLength; at < end; at += ENTRY_BYTES) {
        if (highAt(entries, at) !== high || lowAt(entries, at) !== low) continue;
        const record = this.#findInPage(readEntryPageNumber(entries, at), bytes, start, length);
        if (record !== null && (found === null || record.block < found.block)) found = record;
      }
    }
    return found;
  }

  #findInPage(page: number, bytes: Uint8Array, start: number, length: number) {
    if (page === LEGACY_PAGE)
      return findLegacyId(this.#disk, this.#channel, this.#index!, bytes, start, length);
    const records = readChecked(this.#disk, this.#channel, TABLES.indexPage, page);
    return findRecord(records, bytes, start, length);
  }
}
