/**
 * Computes one atomic change to the id index: a new batch of ids, a bounded step of background
 * work, or both. It reads the disk, and returns the writes without committing them.
 *
 * Background work removes unused records, merges runs and migrates the legacy table. Runs are
 * tiered by size: eight runs of one tier are merged into a run of a higher tier, so a lookup probes
 * a number of filters that is logarithmic in the number of ids.
 *
 * I1  Every indexed id has exactly one entry in the manifest's runs, except for the legacy ids
 *     beyond the migration cursor and the blocks that a rebuild has yet to read.
 * I2  Records are removed only after a manifest that no longer uses them is durable, because reads
 *     may see a transaction before it is durable.
 */
import { compareSlices, readAscii, utf8 } from '@cairn/ledger';
import type { LegacyIds } from '../compat/legacy-ids.ts';
import { addRollbackBytes } from '../compat/rollback-cost.ts';
import { type Disk, type DiskOperation, remove } from '../disk.ts';
import { assert, StoreError } from '../errors.ts';
import { numberedKey, TABLES, tableRange } from '../format/keys.ts';
import { CHECKSUM_BYTES } from '../format/records.ts';
import type { CatalogEntry, IndexBatch, IndexSource } from '../types.ts';
import { IdHash } from './hash.ts';
import {
  blocksToRebuild,
  type Garbage,
  garbageOf,
  type Manifest,
  type Merge,
  putManifest,
} from './manifest.ts';
import {
  buildPages,
  type IndexTable,
  isIndexDamage,
  putWithChecksum,
  readChecked,
} from './pages.ts';
import {
  buildSegments,
  countSegments,
  ENTRY_BYTES,
  entriesOf,
  overlappingSegments,
  type Run,
  SEGMENT_ENTRIES,
  type SegmentRange,
  viewOf,
} from './runs.ts';

const MERGE_FAN_IN = 8;
/** The size of a step. With a cold cache, each segment costs a disk read. */
export const STEP_SEGMENTS = 32;
const STEP_REPLACED_RECORDS = 128;

/**
 * Damage that has been found in an index. Until a rebuild starts, work on the damaged records is
 * skipped, and the rest of the index is still maintained.
 */
export interface Quarantine {
  needsRebuild: boolean;
  /**
   * Runs that cannot be merged because they are damaged, each identified by the number of its first
   * segment.
   */
  readonly runs: Set<number>;
  /** The latest error, until it has been reported. */
  error: StoreError | null;
}

export class IndexUpdate {
  manifest: Manifest;
  readonly #disk: Disk;
  readonly #channel: CatalogEntry;
  readonly #operations: DiskOperation[] = [];

  constructor(disk: Disk, channel: CatalogEntry, manifest: Manifest) {
    this.#disk = disk;
    this.#channel = channel;
    this.manifest = manifest;
  }

  get operations(): DiskOperation[] {
    return [...this.#operations, putManifest(this.#channel.slot, this.manifest)];
  }

  /** Appends the batch's pages, and a run with their entries. */
  addBatch({ mark, sources }: IndexBatch): void {
    const before = this.manifest;
    assert(mark >= before.mark, 'the index mark never decreases');
    const areNew = sources.every(({ block }) => block > before.mark && block <= mark);
    const rule =
      'an index record must belong to a block between the previous index mark and the new one';
    assert(areNew, rule);
    this.#addIds(sources, mark);
    this.#change({ mark });
  }

  /** Adds the next blocks of a rebuild. After the last block, the damaged index is not needed. */
  addRebuilt({ mark, sources }: IndexBatch): void {
    const { rebuild } = this.manifest;
    assert(rebuild !== null, 'blocks below the index mark may be indexed only during a rebuild');
    const { nextBlock, lastBlock } = rebuild;
    const areNext = sources.every(({ block }) => block >= nextBlock && block <= mark);
    assert(areNext && mark >= nextBlock && mark <= lastBlock, 'a rebuild reads each block once');
    this.#addIds(sources, mark);
    const previous = mark < lastBlock ? rebuild.previous : null;
    this.#change({ rebuild: { ...rebuild, nextBlock: mark + 1, previous } });
  }

  /**
   * Removes some records of the index that a rebuild has replaced, and ends the rebuild when none
   * are left. The current manifest must be durable (I2). The manifest of the replaced index may be
   * lost, so its records are found by scanning their tables.
   */
  removeReplaced(): void {
    const { rebuild, firstPage } = this.manifest;
    if (rebuild === null || rebuild.previous !== null) return;
    const { slot } = this.#channel;
    const below = (table: IndexTable, number: number) => ({
      from: tableRange(slot, table).from,
      to: numberedKey(slot, table, number),
    });
    const ranges = [
      tableRange(slot, TABLES.legacyIndex),
      below(TABLES.indexPage, firstPage),
      below(TABLES.indexEntries, rebuild.firstSegment),
      below(TABLES.indexFilter, rebuild.firstSegment),
    ];
    for (const range of ranges) {
      const records = this.#disk.range({ ...range, limit: STEP_REPLACED_RECORDS });
      for (const { key } of records) this.#operations.push(remove(key));
      if (records.length === STEP_REPLACED_RECORDS) return;
    }
    if (blocksToRebuild(this.manifest) === 0) this.#change({ rebuild: null });
  }

  #addIds(sources: readonly IndexSource[], mark: number): void {
    const before = this.manifest;
    const pages = buildPages(sources).map((page, at) => {
      const number = before.nextPage + at;
      const key = numberedKey(this.#channel.slot, TABLES.indexPage, number);
      this.#operations.push(putWithChecksum(key, page));
      return { number, records: page.subarray(0, -CHECKSUM_BYTES) };
    });
    const count = this.#addRun(entriesOf(pages, new IdHash(before.hashKey), mark));
    assert(count === countIds(sources), 'every id of a batch has an entry');
    this.#change({
      count: before.count + count,
      greatestId: greatestIdOf(sources, before.greatestId),
      nextPage: before.nextPage + pages.length,
      pageBytes: pages.reduce((sum, { records }) => sum + records.length, before.pageBytes),
      rollbackBytes: addRollbackBytes(before, sources),
    });
  }

  /**
   * Performs one step of background work. The manifest must be durable (I2). A step that
   * accompanies a batch merges eight entries for each new id. Each id needs only one merge per size
   * tier, so this rate keeps up with any load, and spreads the cost evenly over the batches.
   */
  maintain(
    newIds: number,
    quarantine: Quarantine,
    isSpaceLow: () => boolean,
    legacy: LegacyIds | null,
  ): void {
    const segmentsMax = Math.max(
      STEP_SEGMENTS,
      Math.ceil((MERGE_FAN_IN * newIds) / SEGMENT_ENTRIES),
    );
    // Each segment has two records. Removing twice as many records as a step writes lets the
    // removal catch up after a merge.
    this.#removeGarbage(4 * segmentsMax);
    this.#startMerges(quarantine);
    let segmentsLeft = segmentsMax;
    // Small merges go first, because they reduce the number of runs soonest.
    for (const merge of this.manifest.merges.toSorted((a, b) => a.output.count - b.output.count)) {
      if (segmentsLeft === 0 || isPaused(merge, isSpaceLow)) break;
      const to = Math.min(countSegments(merge.output), merge.segments + segmentsLeft);
      this.#advanceMerge(merge, to, quarantine);
      segmentsLeft -= to - merge.segments;
    }
    if (legacy?.canMigrate(this.manifest) && !isSpaceLow()) this.#migrate(legacy, quarantine);
  }

  #change(changes: Partial<Manifest>): void {
    this.manifest = { ...this.manifest, ...changes };
  }

  #allocateRun(count: number): Run {
    const run = { first: this.manifest.nextSegment, count };
    this.#change({ nextSegment: run.first + countSegments(run) });
    return run;
  }

  #addRun(entries: DataView): number {
    if (entries.byteLength === 0) return 0;
    const run = this.#allocateRun(entries.byteLength / ENTRY_BYTES);
    this.#change({ runs: [...this.manifest.runs, run] });
    return this.#writeSegments(run, { from: 0, to: countSegments(run) }, [entries]);
  }

  #writeSegments(run: Run, range: SegmentRange, inputs: readonly DataView[]): number {
    const { operations, count } = buildSegments(this.#channel.slot, run, range, inputs);
    for (const operation of operations) this.#operations.push(operation);
    return count;
  }

  #removeGarbage(recordsMax: number): void {
    let recordsLeft = recordsMax;
    const garbage = this.manifest.garbage.flatMap(({ table, from, to }): Garbage[] => {
      const end = Math.min(to, from + recordsLeft);
      for (let number = from; number < end; number += 1) {
        const key = numberedKey(this.#channel.slot, table as IndexTable, number);
        this.#operations.push(remove(key));
      }
      recordsLeft -= end - from;
      return end === to ? [] : [{ table, from: end, to }];
    });
    this.#change({ garbage });
  }

  #startMerges(quarantine: Quarantine): void {
    const { runs, merges } = this.manifest;
    const tiers = new Map<number, Run[]>();
    for (const run of runs) {
      if (quarantine.runs.has(run.first)) continue;
      tiers.set(tierOf(run), [...(tiers.get(tierOf(run)) ?? []), run]);
    }
    for (const { inputs } of merges) tiers.delete(tierOf(inputs[0]!));
    for (const inputs of tiers.values()) {
      if (inputs.length < MERGE_FAN_IN) continue;
      const output = this.#allocateRun(inputs.reduce((sum, { count }) => sum + count, 0));
      const merge = { inputs, output, segments: 0, entries: 0 };
      this.#change({ merges: [...this.manifest.merges, merge] });
    }
  }

  /** Writes a merge's output up to segment `to`. */
  #advanceMerge(merge: Merge, to: number, quarantine: Quarantine): void {
    const { inputs, output, segments: from } = merge;
    const merges = this.manifest.merges.filter((each) => each !== merge);
    const read = this.#readInputs(merge, { from, to }, quarantine);
    if (read === null) {
      this.#change({ merges, garbage: [...this.manifest.garbage, ...garbageOf([output])] });
      return;
    }
    const entries = merge.entries + this.#writeSegments(output, { from, to }, read);
    if (to < countSegments(output)) {
      this.#change({ merges: [...merges, { inputs, output, segments: to, entries }] });
      return;
    }
    assert(entries === output.count, 'a merged run has all entries of its inputs');
    const isKept = (run: Run): boolean => inputs.every(({ first }) => first !== run.first);
    this.#change({
      merges,
      runs: [...this.manifest.runs.filter(isKept), output],
      garbage: [...this.manifest.garbage, ...garbageOf(inputs)],
    });
  }

  /** Returns the entries for a range of the output, or null if an input is damaged. */
  #readInputs(merge: Merge, range: SegmentRange, quarantine: Quarantine): DataView[] | null {
    const read: DataView[] = [];
    for (const input of merge.inputs) {
      const { from, to } = overlappingSegments(input, merge.output, range);
      try {
        for (let number = input.first + from; number < input.first + to; number += 1) {
          read.push(viewOf(readChecked(this.#disk, this.#channel, TABLES.indexEntries, number)));
        }
      } catch (error) {
        noteDamage(quarantine, error);
        quarantine.runs.add(input.first);
        return null;
      }
    }
    return read;
  }

  #migrate(legacy: LegacyIds, quarantine: Quarantine): void {
    try {
      this.#change(legacy.migrate(this.manifest, (entries) => this.#addRun(entries)));
    } catch (error) {
      noteDamage(quarantine, error);
      legacy.stopMigration();
    }
  }
}

/**
 * A merge needs space for a second copy of its runs, so large merges pause while space is low.
 * Small merges still proceed, so that the number of runs stays bounded.
 */
export const isPaused = ({ output }: Merge, isSpaceLow: () => boolean): boolean =>
  countSegments(output) > STEP_SEGMENTS && isSpaceLow();

export const countIds = (sources: readonly IndexSource[]): number =>
  sources.reduce((sum, { ids }) => sum + ids.count, 0);

/** The runs of a tier differ in size by less than a factor of eight, the fan-in. */
const tierOf = ({ count }: Run): number => count.toString(MERGE_FAN_IN).length;

/** Rethrows every error that does not report damaged data. */
function noteDamage(quarantine: Quarantine, error: unknown): void {
  if (!(error instanceof StoreError) || error.code === 'RULE_BROKEN') throw error;
  quarantine.error = error;
  quarantine.needsRebuild ||= isIndexDamage(error);
}

function greatestIdOf(sources: readonly IndexSource[], before: string | null): string | null {
  let greatest = utf8(before ?? '');
  let start = 0;
  let length = greatest.length;
  for (const { ids } of sources.toReversed()) {
    const { bytes, idStarts, idLengths } = ids;
    for (let at = ids.count - 1; at >= 0; at -= 1) {
      if (compareSlices(bytes, idStarts[at]!, idLengths[at]!, greatest, start, length) <= 0)
        continue;
      greatest = bytes;
      start = idStarts[at]!;
      length = idLengths[at]!;
    }
  }
  return length === 0 ? null : readAscii(greatest, start, length);
}
