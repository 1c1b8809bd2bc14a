/**
 * A channel's id index, which maps every transaction id to its place in the chain.
 *
 * Records are appended to pages in chain order (`pages.ts`). Hash tables with Bloom filters, called
 * runs, lead from an id to its page (`runs.ts`), and are merged in the background (`update.ts`).
 * Hashes only select candidates: an id is found only if a page holds its exact bytes. An id is
 * reported as absent only on the evidence of records whose checksums hold.
 *
 * Lookups use the durable manifest. Updates build on the latest one that was handed to the disk.
 */
import { compareSlices, readAscii, utf8 } from '@cairn/ledger';
import type { Disk } from '../disk.ts';
import type { StoreError } from '../errors.ts';
import { TABLES } from '../keys.ts';
import { recordsIn } from '../reading.ts';
import type { ChannelPlace, IndexBatch, IndexedTransaction, LegacyIndex } from '../types.ts';
import { type FilterBudget, RunFilter } from './filters.ts';
import { IdHash } from './hash.ts';
import { legacyPageOf, parseLegacyPage } from './legacy-table.ts';
import { isMigrating, LEGACY_PAGE, type Manifest, readManifest } from './manifest.ts';
import { findRecord, type IndexTable, readChecked } from './pages.ts';
import { ENTRY_BYTES, filterBytesIn, highAt, lowAt, pageAt, segmentsIn, viewOf } from './runs.ts';
import { IndexUpdate, idsIn, type Quarantine, STEP_SEGMENTS } from './update.ts';

/** Filters that are loaded in one step. Two of them share a page of the data file. */
const PRELOAD_SEGMENTS = 256;

export interface IndexResources {
  readonly filterBudget: FilterBudget;
  /** Returns the secret hash key for a channel that has no manifest yet. */
  readonly newHashKey: () => Uint8Array;
}

export interface IndexStatistics {
  readonly ids: number;
  readonly bytes: number;
  readonly runs: number;
  /**
   * The number of ids that unfinished merges and the legacy table's migration have yet to process.
   */
  readonly backlogIds: number;
}

export class IdIndex {
  readonly #disk: Disk;
  readonly #channel: ChannelPlace;
  readonly #legacy: LegacyIndex;
  readonly #budget: FilterBudget;
  readonly #hash: IdHash;
  readonly #quarantine: Quarantine = { runs: new Set(), isLegacyTableDamaged: false, error: null };
  readonly #pending: Manifest[] = [];
  #durable: Manifest;
  #filters: RunFilter[] = [];
  #greatestId: Uint8Array = new Uint8Array(0);

  /** Reads only the manifest. Throws `RECORD_DAMAGED` if it is damaged. */
  constructor(disk: Disk, channel: ChannelPlace, legacy: LegacyIndex, resources: IndexResources) {
    this.#disk = disk;
    this.#channel = channel;
    this.#legacy = legacy;
    this.#budget = resources.filterBudget;
    this.#durable = readManifest(disk, channel, legacy, resources.newHashKey);
    this.#hash = new IdHash(this.#durable.hashKey);
    this.#use(this.#durable);
  }

  get manifest(): Manifest {
    return this.#durable;
  }

  get statistics(): IndexStatistics {
    const { count, pageBytes, runs, merges, migration } = this.#durable;
    const runBytes = runs.map((run) => run.count * ENTRY_BYTES + filterBytesIn(run));
    const unmerged = merges.map(({ output, entries }) => output.count - entries);
    return {
      ids: count,
      bytes: pageBytes + sum(runBytes),
      runs: runs.length,
      backlogIds: migration.count - migration.migrated + sum(unmerged),
    };
  }

  /**
   * Finds the id at [start, start + length) of `bytes`. Throws `RECORD_DAMAGED` if the answer
   * depends on a damaged record. If a faulty leader has repeated the id, returns its first place.
   */
  find(bytes: Uint8Array, start: number, length: number): IndexedTransaction | null {
    const greatest = this.#greatestId;
    if (compareSlices(bytes, start, length, greatest, 0, greatest.length) > 0) return null;
    let found: IndexedTransaction | null = null;
    if (isMigrating(this.#durable)) {
      const id = readAscii(bytes, start, length);
      if (id > this.#durable.migration.cursor) found = this.#findLegacy(bytes, start, length);
    }
    this.#hash.compute(bytes, start, length);
    const { high, low } = this.#hash;
    for (const filter of this.#filters) {
      const segment = filter.probe(high, low);
      if (segment === null) continue;
      const entries = viewOf(this.#read(TABLES.indexEntries, segment));
      for (let at = 0, end = entries.byteLength; at < end; at += ENTRY_BYTES) {
        if (highAt(entries, at) !== high || lowAt(entries, at) !== low) continue;
        const page = pageAt(entries, at);
        const record =
          page === LEGACY_PAGE
            ? this.#findLegacy(bytes, start, length)
            : findRecord(this.#read(TABLES.indexPage, page), bytes, start, length);
        if (record !== null && (found === null || record.block < found.block)) found = record;
      }
    }
    return found;
  }

  #findLegacy(bytes: Uint8Array, start: number, length: number): IndexedTransaction | null {
    const id = readAscii(bytes, start, length);
    if (length === 0 || id > (this.#legacy.greatestId ?? '')) return null;
    return findRecord(legacyPageOf(this.#disk, this.#channel, id).records, bytes, start, length);
  }

  #read(table: IndexTable, number: number): Uint8Array {
    return readChecked(this.#disk, this.#channel, table, number);
  }

  /** Computes the writes for a batch. Background work joins them unless a write is in flight. */
  prepare(batch: IndexBatch): IndexUpdate {
    const manifest = this.#pending.at(-1) ?? this.#durable;
    const update = new IndexUpdate(this.#disk, this.#channel, manifest);
    if (this.#pending.length === 0) update.maintain(idsIn(batch.sources), this.#quarantine);
    update.addBatch(batch);
    return update;
  }

  /** Called when an update has been handed to the disk. */
  issue({ manifest }: IndexUpdate): void {
    this.#pending.push(manifest);
  }

  /** Called when the oldest issued update is durable. */
  persisted(): void {
    this.#use(this.#pending.shift()!);
  }

  #use(manifest: Manifest): void {
    this.#durable = manifest;
    this.#greatestId = utf8(manifest.greatestId ?? '');
    const before = new Map(this.#filters.map((filter) => [filter.run.first, filter]));
    const kept = new Set(manifest.runs.map(({ first }) => first));
    for (const [first, filter] of before) if (!kept.has(first)) filter.release();
    this.#filters = manifest.runs.map(
      (run) => before.get(run.first) ?? new RunFilter(this.#disk, this.#channel, run, this.#budget),
    );
  }

  /**
   * Performs one step of the background work that must not wait for the next batch. Returns false
   * if there was no such work. A small amount of garbage is left for the next batch, so that a
   * quiet channel needs no extra disk syncs.
   */
  maintain(): boolean {
    let segmentsLeft = PRELOAD_SEGMENTS;
    for (const filter of this.#filters) segmentsLeft -= filter.preload(segmentsLeft);
    const { merges, garbage } = this.#durable;
    const hasWork =
      merges.length > 0 ||
      sum(garbage.map(({ from, to }) => to - from)) > 4 * STEP_SEGMENTS ||
      (isMigrating(this.#durable) && !this.#quarantine.isLegacyTableDamaged);
    if (hasWork && this.#pending.length === 0) {
      const update = new IndexUpdate(this.#disk, this.#channel, this.#durable);
      update.maintain(0, this.#quarantine);
      this.issue(update);
      this.#disk.commit(update.operations, () => this.persisted());
    }
    return hasWork || segmentsLeft === 0;
  }

  /** Returns the damage that background work has met since the last call, if any. */
  takeDamage(): StoreError | null {
    const { error } = this.#quarantine;
    this.#quarantine.error = null;
    return error;
  }

  /** Yields a function for each record, which verifies the record and returns its size. */
  *scrub(): Generator<() => number, void> {
    for (const record of recordsIn(this.#disk, this.#channel, TABLES.legacyIndex, 1)) {
      yield () => parseLegacyPage(this.#channel, record).records.length;
    }
    const { firstPage, nextPage } = this.#durable;
    for (let page = firstPage; page < nextPage; page += 1) {
      yield () => this.#read(TABLES.indexPage, page).length;
    }
    for (const run of this.#durable.runs) {
      for (const table of [TABLES.indexEntries, TABLES.indexFilter]) {
        const end = run.first + segmentsIn(run);
        // A merge may replace the run between two reads. The remaining records can then be skipped,
        // because the merge has verified the run's entries.
        for (let number = run.first; number < end && this.#durable.runs.includes(run); number++) {
          yield () => this.#read(table, number).length;
        }
      }
    }
  }

  /** Returns the memory of the filters to the store's budget. */
  close(): void {
    for (const filter of this.#filters) filter.release();
  }
}

const sum = (numbers: readonly number[]): number => numbers.reduce((a, b) => a + b, 0);
