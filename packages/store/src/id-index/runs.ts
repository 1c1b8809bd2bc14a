/**
 * Runs: immutable hash tables that map the hash of an id to the page that holds its record.
 *
 *   entries := (high hash u32 | low hash u24 | page u40)* | crc32
 *   filter  := up to 60 blocks of 32 bytes | crc32
 *
 * A run is divided by hash into segments of about 960 entries. Each segment has two records: its
 * entries, in no particular order, and a split-block Bloom filter with 16 bits per entry. The hash
 * alone gives the segment and the filter block, so a lookup searches nothing, and a merge only
 * redistributes fixed-size entries.
 */
import type { DiskOperation } from '../disk.ts';
import { numberedKey, TABLES } from '../format/keys.ts';
import { CHECKSUM_BYTES } from '../format/records.ts';
import type { IdHash } from './hash.ts';
import { blockOfRecord, putWithChecksum, recordEnd } from './pages.ts';

export interface Run {
  /** The number of the first segment. It identifies the run, because numbers are never reused. */
  readonly first: number;
  readonly count: number;
}

export const ENTRY_BYTES = 12;
const FILTER_BLOCK_BYTES = 32;
const ENTRIES_PER_BLOCK = 16;
/**
 * With this many filter blocks, two filters fit in one page of the data file, and a segment's
 * entries usually fill three pages.
 */
const BLOCKS_PER_SEGMENT = 60;
export const SEGMENT_ENTRIES = BLOCKS_PER_SEGMENT * ENTRIES_PER_BLOCK;
export const SEGMENT_FILTER_BYTES = BLOCKS_PER_SEGMENT * FILTER_BLOCK_BYTES;
const TWO_POW_32 = 0x1_0000_0000;

/** One odd multiplier for each 32-bit lane of a filter block, as in Apache Parquet's filters. */
const SALTS = Int32Array.from([
  0x47b6137b, 0x44974d91, 0x8824ad5b, 0xa2b7289d, 0x705495c7, 0x2df1424b, 0x9efc4947, 0x5c6bfb31,
]);

export const countFilterBlocks = ({ count }: Run): number => Math.ceil(count / ENTRIES_PER_BLOCK);
export const countSegments = ({ count }: Run): number => Math.ceil(count / SEGMENT_ENTRIES);
export const filterBytesIn = (run: Run): number => countFilterBlocks(run) * FILTER_BLOCK_BYTES;

/**
 * The result increases with the hash, so a range of segments covers the same range of hashes in
 * every run.
 */
export const blockOfHash = (high: number, blocks: number): number =>
  Math.floor(((high >>> 0) / TWO_POW_32) * blocks);

export const segmentOfBlock = (block: number): number => Math.floor(block / BLOCKS_PER_SEGMENT);

/** Tests a block of the filter. `filter` starts with the filter of segment `firstSegment`. */
export function mayContain(
  filter: Uint8Array,
  firstSegment: number,
  block: number,
  low: number,
): boolean {
  const at = (block - firstSegment * BLOCKS_PER_SEGMENT) * FILTER_BLOCK_BYTES;
  for (let lane = 0; lane < SALTS.length; lane += 1) {
    const bit = Math.imul(low, SALTS[lane]!) >>> 27;
    if ((filter[at + 4 * lane + (bit >>> 3)]! & (1 << (bit & 7))) === 0) return false;
  }
  return true;
}

function addToFilter(filter: Uint8Array, at: number, low: number): void {
  for (let lane = 0; lane < SALTS.length; lane += 1) {
    const bit = Math.imul(low, SALTS[lane]!) >>> 27;
    filter[at + 4 * lane + (bit >>> 3)]! |= 1 << (bit & 7);
  }
}

export const viewOf = (bytes: Uint8Array): DataView =>
  new DataView(bytes.buffer, bytes.byteOffset, bytes.length);

export const highAt = (entries: DataView, at: number): number => entries.getInt32(at);
export const lowAt = (entries: DataView, at: number): number => entries.getInt32(at + 4) >>> 8;
export const readEntryPageNumber = (entries: DataView, at: number): number =>
  entries.getUint8(at + 7) * TWO_POW_32 + entries.getUint32(at + 8);

/** The records of one page, and the page number that their entries refer to. */
export interface NumberedPage {
  readonly number: number;
  readonly records: Uint8Array;
}

/**
 * Returns a hash table entry for each record in the pages, skipping the records of blocks after
 * `lastBlock`.
 */
export function entriesOf(
  pages: readonly NumberedPage[],
  hash: IdHash,
  lastBlock: number,
): DataView {
  // A record is at least twice as long as its entry, so half the size of the records is enough.
  const bytesMax = pages.reduce((sum, { records }) => sum + records.length, 0) >>> 1;
  const target = Buffer.allocUnsafe(bytesMax);
  const entries = viewOf(target);
  let end = 0;
  for (const { number, records } of pages) {
    const pageHigh = Math.floor(number / TWO_POW_32);
    for (let at = 0; at < records.length; at = recordEnd(records, at)) {
      if (blockOfRecord(records, at) > lastBlock) continue;
      hash.compute(records, at + 1, records[at]!);
      entries.setInt32(end, hash.high);
      entries.setInt32(end + 4, (hash.low << 8) | pageHigh);
      entries.setUint32(end + 8, number);
      end += ENTRY_BYTES;
    }
  }
  return viewOf(target.subarray(0, end));
}

/** The segments [from, to) of a run, counted from the start of the run. */
export interface SegmentRange {
  readonly from: number;
  readonly to: number;
}

/** Returns the segments of `input` that can hold entries for a range of segments of `output`. */
export function overlappingSegments(input: Run, output: Run, range: SegmentRange): SegmentRange {
  const scale = (BLOCKS_PER_SEGMENT * countFilterBlocks(input)) / countFilterBlocks(output);
  // Widen the range by one filter block on each side, to allow for rounding errors.
  const from = segmentOfBlock(Math.max(0, range.from * scale - 1));
  return { from, to: Math.min(countSegments(input), segmentOfBlock(range.to * scale + 1) + 1) };
}

/** Writes a range of a run's segments, using only the given entries that belong in that range. */
export function buildSegments(
  slot: number,
  run: Run,
  { from, to }: SegmentRange,
  inputs: readonly DataView[],
): { readonly operations: DiskOperation[]; readonly count: number } {
  const blocks = countFilterBlocks(run);
  const segments = to - from;
  const counts = new Int32Array(segments);
  for (const input of inputs) countEntries(input, blocks, from, counts);
  const ends = new Int32Array(segments);
  let bytes = 0;
  for (let segment = 0; segment < segments; segment += 1) {
    ends[segment] = bytes;
    bytes += counts[segment]! * ENTRY_BYTES + CHECKSUM_BYTES;
  }
  const entries = Buffer.allocUnsafe(bytes);
  const filterBlocks = Math.min(blocks, to * BLOCKS_PER_SEGMENT) - from * BLOCKS_PER_SEGMENT;
  const filters = Buffer.alloc(filterBlocks * FILTER_BLOCK_BYTES + segments * CHECKSUM_BYTES);
  const target = viewOf(entries);
  for (const input of inputs) copyEntries(input, blocks, from, ends, target, filters);
  const operations: DiskOperation[] = [];
  const filterStride = SEGMENT_FILTER_BYTES + CHECKSUM_BYTES;
  for (let segment = 0; segment < segments; segment += 1) {
    const number = run.first + from + segment;
    const end = ends[segment]!;
    const own = entries.subarray(end - counts[segment]! * ENTRY_BYTES, end + CHECKSUM_BYTES);
    const filter = filters.subarray(segment * filterStride, (segment + 1) * filterStride);
    operations.push(
      putWithChecksum(numberedKey(slot, TABLES.indexEntries, number), own),
      putWithChecksum(numberedKey(slot, TABLES.indexFilter, number), filter),
    );
  }
  return { operations, count: counts.reduce((sum, count) => sum + count, 0) };
}

function countEntries(input: DataView, blocks: number, from: number, counts: Int32Array): void {
  for (let at = 0, end = input.byteLength; at < end; at += ENTRY_BYTES) {
    const segment = segmentOfBlock(blockOfHash(highAt(input, at), blocks)) - from;
    if (segment >= 0 && segment < counts.length) counts[segment]! += 1;
  }
}

/** Appends each entry to its segment at `ends`, and adds it to that segment's filter. */
function copyEntries(
  input: DataView,
  blocks: number,
  from: number,
  ends: Int32Array,
  target: DataView,
  filters: Uint8Array,
): void {
  for (let at = 0, end = input.byteLength; at < end; at += ENTRY_BYTES) {
    const high = highAt(input, at);
    const block = blockOfHash(high, blocks);
    const segment = segmentOfBlock(block) - from;
    if (segment < 0 || segment >= ends.length) continue;
    const to = ends[segment]!;
    target.setInt32(to, high);
    target.setInt32(to + 4, input.getInt32(at + 4));
    target.setInt32(to + 8, input.getInt32(at + 8));
    ends[segment] = to + ENTRY_BYTES;
    const blockAt = (block - from * BLOCKS_PER_SEGMENT) * FILTER_BLOCK_BYTES;
    addToFilter(filters, blockAt + segment * CHECKSUM_BYTES, lowAt(input, at));
  }
}
