/**
 * A channel's id index, which maps every transaction id to its position in the chain.
 *
 * Records are appended to pages in chain order (`pages.ts`). Hash tables with Bloom filters, called
 * runs, lead from an id to its page (`runs.ts`), and are merged in the background (`update.ts`).
 * Lookups (`lookup.ts`) use the durable manifest. Updates build on the latest manifest that was
 * submitted to the disk, durable or not.
 *
 * A damaged filter is rewritten from its entries. Any other damage starts a rebuild: a new index
 * takes the ids of new blocks, while the caller feeds it the old blocks from block 0 on. Until the
 * new index has all the old blocks, a lookup must also search the damaged index before it reports
 * an id as absent. Only intact records can show that, so damage can delay an answer, but never
 * cause a duplicate.
 */

import { countUnmigrated, LegacyIds } from '../compat/legacy-ids.ts';
import type { Disk } from '../disk.ts';
import type { StoreError } from '../errors.ts';
import { TABLES } from '../format/keys.ts';
import { resumeIn, SCRUB_PARTS, SCRUB_START, type ScrubRead } from '../format/scrub-position.ts';
import type { CatalogEntry, IndexBatch, IndexedTransaction, LegacyIndex } from '../types.ts';
import type { FilterBudget } from './filters.ts';
import { IndexLookup } from './lookup.ts';
import { blocksToRebuild, type Manifest, type Searchable, startRebuild } from './manifest.ts';
import { damagedIndex, type IndexTable, isIndexDamage, readChecked } from './pages.ts';
import { type IndexedChannel, readManifest } from './read-manifest.ts';
import {
  buildSegments,
  countSegments,
  ENTRY_BYTES,
  filterBytesIn,
  type Run,
  viewOf,
} from './runs.ts';
import { countIds, IndexUpdate, isPaused, type Quarantine, STEP_SEGMENTS } from './update.ts';

/** The number of Bloom filters loaded in one step. Each page of the data file holds two filters. */
const PRELOAD_SEGMENTS = 256;

export interface IndexResources {
  readonly filterBudget: FilterBudget;
  readonly isSpaceLow: () => boolean;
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
  /** The number of blocks that a rebuild has yet to read. */
  readonly rebuildBlocks: number;
}

export class IdIndex {
  readonly #disk: Disk;
  readonly #channel: CatalogEntry;
  readonly #isSpaceLow: () => boolean;
  readonly #lookup: IndexLookup;
  /** Searches the damaged index during a rebuild. */
  readonly #previous: IndexLookup;
  readonly #pending: Manifest[] = [];
  #quarantine = emptyQuarantine();
  #legacy: LegacyIds | null;
  #durable: Manifest;
  #isClosed = false;

  /** Reads only the manifest. If it is damaged, lookups fail until the index has been rebuilt. */
  constructor(disk: Disk, channel: IndexedChannel, legacy: LegacyIndex, resources: IndexResources) {
    this.#disk = disk;
    this.#channel = channel;
    this.#isSpaceLow = resources.isSpaceLow;
    this.#durable = readManifest(disk, channel, legacy, resources.newHashKey);
    this.#legacy = LegacyIds.open(disk, channel, legacy, this.#durable);
    const { hashKey } = this.#durable;
    this.#lookup = new IndexLookup(disk, channel, hashKey, resources.filterBudget);
    this.#previous = new IndexLookup(disk, channel, hashKey, resources.filterBudget);
    this.#use(this.#durable);
  }

  /** Whether `prepareRebuild` has work to do. */
  get needsRebuild(): boolean {
    return this.#quarantine.needsRebuild || this.#durable.rebuild !== null;
  }

  get manifest(): Manifest {
    return this.#durable;
  }

  /** Null unless the channel has ids in the table of releases 0.1 to 0.5. */
  get legacy(): LegacyIds | null {
    return this.#legacy;
  }

  get statistics(): IndexStatistics {
    const { count, pageBytes, runs, merges } = this.#durable;
    const runBytes = runs.map((run) => run.count * ENTRY_BYTES + filterBytesIn(run));
    const unmerged = merges.map(({ output, entries }) => output.count - entries);
    return {
      ids: count,
      bytes: pageBytes + sum(runBytes),
      runs: runs.length,
      backlogIds: countUnmigrated(this.#durable) + sum(unmerged),
      rebuildBlocks: blocksToRebuild(this.#durable),
    };
  }

  /**
   * Finds the id at [start, start + length) of `bytes`. Throws `RECORD_DAMAGED` if the result
   * depends on a damaged record. If a faulty leader has repeated the id, returns its first position
   * in the chain.
   */
  find(bytes: Uint8Array, start: number, length: number): IndexedTransaction | null {
    const found = this.#verify(() => this.#lookup.find(bytes, start, length));
    const { rebuild } = this.#durable;
    if (rebuild === null || blocksToRebuild(this.#durable) === 0) return found;
    if (found !== null && found.block < rebuild.nextBlock) return found;
    if (rebuild.previous === null) throw damagedIndex(this.#channel, 'incomplete');
    return this.#previous.find(bytes, start, length) ?? found;
  }

  #read(table: IndexTable, number: number): Uint8Array {
    return readChecked(this.#disk, this.#channel, table, number);
  }

  /**
   * Computes the writes for a batch. Also includes a step of background work, unless a write is in
   * flight.
   */
  prepare(batch: IndexBatch): IndexUpdate {
    const manifest = this.#pending.at(-1) ?? this.#durable;
    const update = new IndexUpdate(this.#disk, this.#channel, manifest);
    if (this.#pending.length === 0) this.#addMaintenance(update, countIds(batch.sources));
    update.addBatch(batch);
    return update;
  }

  /**
   * Computes the next step of a rebuild: its start, the addition of the next blocks, or the removal
   * of the damaged index. The previous step must be durable.
   */
  prepareRebuild(batch: IndexBatch | null): IndexUpdate {
    const latest = this.#pending.at(-1) ?? this.#durable;
    const manifest =
      latest.rebuild === null ? startRebuild(latest, this.#searchable(latest)) : latest;
    const update = new IndexUpdate(this.#disk, this.#channel, manifest);
    if (manifest === this.#durable) this.#addMaintenance(update, countIds(batch?.sources ?? []));
    update.removeReplaced();
    if (batch !== null) update.addRebuilt(batch);
    return update;
  }

  #addMaintenance(update: IndexUpdate, newIds: number): void {
    update.maintain(newIds, this.#quarantine, this.#isSpaceLow, this.#legacy);
  }

  /** Called when an update has been handed to the disk. */
  issue({ manifest }: IndexUpdate): void {
    this.#pending.push(manifest);
  }

  /** Called when the oldest issued update is durable. */
  persisted(): void {
    this.#use(this.#pending.shift()!);
    if (this.#isClosed) this.close();
  }

  #use(manifest: Manifest): void {
    if (manifest.rebuild !== null) {
      // The known damage and the legacy table belong to the previous index, and do not carry over.
      if (this.#durable.rebuild === null) this.#quarantine = emptyQuarantine();
      this.#legacy = null;
    }
    this.#durable = manifest;
    this.#lookup.use(this.#searchable(manifest));
    this.#previous.use(manifest.rebuild?.previous ?? null);
  }

  #searchable({ greatestId, runs, migration }: Manifest): Searchable {
    return {
      greatestId,
      runs,
      migration,
      greatestLegacyId: this.#legacy?.extent.greatestId ?? null,
    };
  }

  /**
   * Performs one step of the background work that must not wait for the next batch. Returns false
   * if none is left. Deleting a few unused records is left to the next batch, so that a quiet
   * channel needs no extra disk syncs.
   */
  maintain(): boolean {
    if (this.#isClosed) return false;
    const isLoading =
      this.#lookup.preload(PRELOAD_SEGMENTS) || this.#previous.preload(PRELOAD_SEGMENTS);
    const { merges, garbage } = this.#durable;
    const mustMigrate = this.#legacy?.canMigrate(this.#durable) ?? false;
    const hasWork =
      merges.some((merge) => !isPaused(merge, this.#isSpaceLow)) ||
      sum(garbage.map(({ from, to }) => to - from)) > 4 * STEP_SEGMENTS ||
      (mustMigrate && !this.#isSpaceLow());
    if (hasWork && this.#pending.length === 0) {
      const update = new IndexUpdate(this.#disk, this.#channel, this.#durable);
      this.#addMaintenance(update, 0);
      this.issue(update);
      this.#disk.commit(update.operations, () => this.persisted());
    }
    return hasWork || isLoading || mustMigrate || merges.length > 0;
  }

  /** Returns the damage that background work has found since the last call, if any. */
  takeDamage(): StoreError | null {
    const { error } = this.#quarantine;
    this.#quarantine.error = null;
    return error;
  }

  /**
   * Yields the index records to verify, starting at position `from`. Skips records that a merge or
   * a rebuild will replace.
   */
  *scrub(from = SCRUB_START): Generator<ScrubRead, void> {
    for (const [position, read] of this.#legacy?.scrub(from) ?? []) {
      // A rebuild that has started in the meantime deletes the table.
      if (this.#legacy === null) break;
      yield [position, () => this.#verify(read)];
    }
    const { pages, segments } = SCRUB_PARTS;
    const { firstPage, nextPage } = this.#durable;
    let number = Math.max(firstPage, resumeIn(pages, from));
    for (; number < nextPage && number >= this.#durable.firstPage; number += 1) {
      const read = () => this.#read(TABLES.indexPage, number).length;
      yield [{ part: pages, number }, () => this.#verify(read)];
    }
    for (const run of this.#durable.runs.toSorted((one, other) => one.first - other.first)) {
      let at = Math.max(0, resumeIn(segments, from) - run.first);
      for (; at < countSegments(run) && this.#durable.runs.includes(run); at += 1) {
        yield [{ part: segments, number: run.first + at }, () => this.#scrubSegment(run, at)];
      }
    }
  }

  /** Runs a read of the current index, and requests a rebuild if it finds damage. */
  #verify<Result>(read: () => Result): Result {
    try {
      return read();
    } catch (error) {
      this.#quarantine.needsRebuild ||= isIndexDamage(error);
      throw error;
    }
  }

  /** Rewrites a damaged filter from the segment's entries, and still reports the damage. */
  #scrubSegment(run: Run, at: number): number {
    const entries = this.#verify(() => this.#read(TABLES.indexEntries, run.first + at));
    try {
      return entries.length + this.#read(TABLES.indexFilter, run.first + at).length;
    } catch (error) {
      const range = { from: at, to: at + 1 };
      const { operations } = buildSegments(this.#channel.slot, run, range, [viewOf(entries)]);
      if (isIndexDamage(error)) this.#disk.commit(operations, () => {});
      throw error;
    }
  }

  /** Stops background work, and returns the memory of the filters to the store's budget. */
  close(): void {
    this.#isClosed = true;
    this.#lookup.release();
    this.#previous.release();
  }
}

const emptyQuarantine = (): Quarantine => ({
  needsRebuild: false,
  runs: new Set(),
  error: null,
});

const sum = (numbers: readonly number[]): number => numbers.reduce((a, b) => a + b, 0);
