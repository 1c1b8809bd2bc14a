/**
 * Bloom filters as lookups read them. Nearly every lookup is for a new id, and probes one filter
 * block in every run. Filters are kept in memory within a fixed budget. The rest, which are those
 * of the few largest runs, are read through the page cache for each probe.
 */
import type { Disk } from '../disk.ts';
import { StoreError } from '../errors.ts';
import { TABLES } from '../keys.ts';
import type { ChannelPlace } from '../types.ts';
import { readChecked } from './pages.ts';
import {
  blockOfHash,
  blocksIn,
  filterBytesIn,
  mayContain,
  type Run,
  SEGMENT_FILTER_BYTES,
  segmentOfBlock,
  segmentsIn,
} from './runs.ts';

/** Enough for the filters of about 100 million ids. */
export const FILTER_CACHE_BYTES = 256 * 1024 * 1024;

/** The memory left for filters. All channels of a store share one budget. */
export interface FilterBudget {
  freeBytes: number;
}

/** One run takes at most this share of the free budget, so that the many small runs always fit. */
const RUN_SHARE_MAX = 1 / 4;

/** Stands in for a damaged filter: it matches every hash, so the entries decide. */
const MATCH_ALL = new Uint8Array(SEGMENT_FILTER_BYTES).fill(0xff);

export class RunFilter {
  readonly run: Run;
  readonly #disk: Disk;
  readonly #channel: ChannelPlace;
  readonly #budget: FilterBudget;
  readonly #blocks: number;
  /** The filters of all segments, or null if they are read from disk for each probe. */
  #cached: Uint8Array | null = null;
  readonly #isLoaded: Uint8Array;
  #preloaded = 0;

  constructor(disk: Disk, channel: ChannelPlace, run: Run, budget: FilterBudget) {
    this.run = run;
    this.#disk = disk;
    this.#channel = channel;
    this.#budget = budget;
    this.#blocks = blocksIn(run);
    const bytes = filterBytesIn(run);
    if (bytes <= budget.freeBytes * RUN_SHARE_MAX) {
      this.#cached = new Uint8Array(bytes);
      budget.freeBytes -= bytes;
    }
    this.#isLoaded = new Uint8Array(this.#cached === null ? 0 : segmentsIn(run));
  }

  /** Returns the number of the segment that may hold the hash, or null if the run does not. */
  probe(high: number, low: number): number | null {
    const block = blockOfHash(high, this.#blocks);
    const segment = segmentOfBlock(block);
    const mayMatch =
      this.#cached === null
        ? mayContain(this.#read(segment), segment, block, low)
        : mayContain(this.#load(this.#cached, segment), 0, block, low);
    return mayMatch ? this.run.first + segment : null;
  }

  /** Loads up to `segmentsMax` filters before a lookup has to wait for them. Returns how many. */
  preload(segmentsMax: number): number {
    const from = this.#preloaded;
    const to = Math.min(this.#isLoaded.length, from + segmentsMax);
    for (let segment = from; segment < to; segment += 1) this.#load(this.#cached!, segment);
    this.#preloaded = to;
    return to - from;
  }

  /** Returns the memory to the budget. */
  release(): void {
    this.#budget.freeBytes += this.#cached?.length ?? 0;
    this.#cached = null;
    this.#preloaded = this.#isLoaded.length;
  }

  #load(cached: Uint8Array, segment: number): Uint8Array {
    if (this.#isLoaded[segment] === 1) return cached;
    const at = segment * SEGMENT_FILTER_BYTES;
    cached.set(this.#read(segment).subarray(0, cached.length - at), at);
    this.#isLoaded[segment] = 1;
    return cached;
  }

  /** A damaged filter only makes lookups slower. The scrub reports it. */
  #read(segment: number): Uint8Array {
    try {
      return readChecked(this.#disk, this.#channel, TABLES.indexFilter, this.run.first + segment);
    } catch (error) {
      if (error instanceof StoreError && error.code === 'RECORD_DAMAGED') return MATCH_ALL;
      throw error;
    }
  }
}
