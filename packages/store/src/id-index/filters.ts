/**
 * Caches the Bloom filters of the id index for lookups. Nearly every lookup is for a new id, and
 * probes one filter block in every run (hash table, see `runs.ts`). Filters are kept in memory
 * within a fixed budget, smallest run first, because caching a run saves one read per lookup
 * regardless of the run's size. The rest are read through the page cache.
 */
import { type Disk, keyName, type PageCache } from '../disk.ts';
import { StoreError } from '../errors.ts';
import { numberedKey, TABLES } from '../format/keys.ts';
import type { CatalogEntry } from '../types.ts';
import { readChecked } from './pages.ts';
import {
  blockOfHash,
  countFilterBlocks,
  countSegments,
  filterBytesIn,
  mayContain,
  type Run,
  SEGMENT_FILTER_BYTES,
  segmentOfBlock,
} from './runs.ts';

/** Filters take two bytes per id, so this is enough for 134 million ids. */
export const FILTER_CACHE_BYTES = 256 * 1024 * 1024;

/** Filters are cached in chunks, so that part of a run can be cached or evicted. */
const CHUNK_SEGMENTS = 64;
const CHUNK_BYTES = CHUNK_SEGMENTS * SEGMENT_FILTER_BYTES;

/** Divides the memory for filters among the runs of all channels of a store. */
export class FilterBudget {
  readonly #bytesMax: number;
  readonly #filters = new Set<RunFilter>();
  #wantedBytes = 0;
  #isUnbalanced = false;

  constructor(bytesMax: number) {
    this.#bytesMax = bytesMax;
  }

  add(filter: RunFilter): void {
    this.#filters.add(filter);
    filter.limitTo(this.#bytesMax - this.#wantedBytes);
    this.#wantedBytes += filterBytesIn(filter.run);
    this.#isUnbalanced ||= this.#wantedBytes > this.#bytesMax;
  }

  remove(filter: RunFilter): void {
    if (!this.#filters.delete(filter)) return;
    filter.limitTo(0);
    this.#isUnbalanced ||= this.#wantedBytes > this.#bytesMax;
    this.#wantedBytes -= filterBytesIn(filter.run);
  }

  /**
   * Reassigns the memory to the smallest runs, if the runs have changed while memory was scarce.
   */
  rebalance(): void {
    if (!this.#isUnbalanced) return;
    this.#isUnbalanced = false;
    let freeBytes = this.#bytesMax;
    for (const filter of [...this.#filters].sort((one, other) => one.run.count - other.run.count)) {
      filter.limitTo(freeBytes);
      freeBytes -= filterBytesIn(filter.run);
    }
  }
}

/** Replaces a damaged filter. It matches every hash, so that lookups always check the entries. */
const MATCH_ALL = new Uint8Array(SEGMENT_FILTER_BYTES).fill(0xff);

export class RunFilter {
  readonly run: Run;
  readonly #disk: Disk;
  readonly #channel: CatalogEntry;
  readonly #blocks: number;
  /** One element for each chunk that may be cached. Memory is allocated on first use. */
  readonly #chunks: (Uint8Array | undefined)[] = [];
  readonly #isLoaded: Uint8Array;
  #preloaded = 0;
  /** The last key that was prefetched, or null while no read of this run has blocked. */
  #prefetchedKey: string | null = null;
  #isPrefetching = false;

  constructor(disk: Disk, channel: CatalogEntry, run: Run) {
    this.run = run;
    this.#disk = disk;
    this.#channel = channel;
    this.#blocks = countFilterBlocks(run);
    this.#isLoaded = new Uint8Array(countSegments(run));
  }

  /** Sets the memory that this run may use, and evicts the filters that no longer fit. */
  limitTo(bytesMax: number): void {
    const bytes = filterBytesIn(this.run);
    const fitting = Math.max(0, Math.floor(bytesMax / CHUNK_BYTES));
    this.#chunks.length = bytes <= bytesMax ? Math.ceil(bytes / CHUNK_BYTES) : fitting;
    this.#isLoaded.fill(0, this.#chunks.length * CHUNK_SEGMENTS);
    this.#preloaded = Math.min(this.#preloaded, this.#cachedSegments);
  }

  get #cachedSegments(): number {
    return Math.min(this.#isLoaded.length, this.#chunks.length * CHUNK_SEGMENTS);
  }

  /**
   * Returns the number of the segment that might hold the hash, or null if the hash is definitely
   * not in this run.
   */
  probe(high: number, low: number): number | null {
    const block = blockOfHash(high, this.#blocks);
    const segment = segmentOfBlock(block);
    const mayMatch =
      segment < this.#cachedSegments
        ? mayContain(this.#load(segment), segment - (segment % CHUNK_SEGMENTS), block, low)
        : mayContain(this.#read(segment), segment, block, low);
    return mayMatch ? this.run.first + segment : null;
  }

  /**
   * Loads up to `segmentsMax` filters before a lookup has to wait for them. Returns the number
   * loaded, or `segmentsMax` while the next filter is being prefetched.
   */
  preload(segmentsMax: number): number {
    const { pageCache } = this.#disk;
    const from = this.#preloaded;
    const to = Math.min(this.#cachedSegments, from + segmentsMax);
    for (; this.#preloaded < to; this.#preloaded += 1) {
      if (pageCache !== undefined && this.#awaitsPrefetch(pageCache)) return segmentsMax;
      const blockedMs = pageCache?.blockedMs;
      this.#load(this.#preloaded);
      if (pageCache?.blockedMs !== blockedMs) this.#prefetchedKey ??= '';
    }
    return to - from;
  }

  /** After a start, reading all filters from a cold disk would block the event loop for seconds. */
  #awaitsPrefetch(pageCache: PageCache): boolean {
    if (this.#prefetchedKey === null) return false;
    const number = this.run.first + this.#preloaded;
    const key = keyName(numberedKey(this.#channel.slot, TABLES.indexFilter, number));
    if (key <= this.#prefetchedKey) return false;
    if (this.#isPrefetching) return true;
    this.#isPrefetching = true;
    pageCache.prefetch(key, this.#cachedSegments - this.#preloaded, ({ last }) => {
      this.#isPrefetching = false;
      this.#prefetchedKey = last;
    });
    return true;
  }

  /** Returns the chunk that holds the segment's filter. */
  #load(segment: number): Uint8Array {
    const number = Math.floor(segment / CHUNK_SEGMENTS);
    if (this.#isLoaded[segment] === 1) return this.#chunks[number]!;
    const bytes = Math.min(CHUNK_BYTES, filterBytesIn(this.run) - number * CHUNK_BYTES);
    const chunk = this.#chunks[number] ?? new Uint8Array(bytes);
    const at = (segment % CHUNK_SEGMENTS) * SEGMENT_FILTER_BYTES;
    chunk.set(this.#read(segment).subarray(0, bytes - at), at);
    this.#chunks[number] = chunk;
    this.#isLoaded[segment] = 1;
    return chunk;
  }

  /** A damaged filter only makes lookups slower. The scrub rewrites it. */
  #read(segment: number): Uint8Array {
    try {
      return readChecked(this.#disk, this.#channel, TABLES.indexFilter, this.run.first + segment);
    } catch (error) {
      if (error instanceof StoreError && error.code === 'RECORD_DAMAGED') return MATCH_ALL;
      throw error;
    }
  }
}
