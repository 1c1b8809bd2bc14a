/**
 * Loads records into the page cache by walking LMDB's B-tree with ordinary file reads.
 *
 * LMDB's own `prefetch` goes through the memory map, where each page fault reads the disk's whole
 * read-ahead window, often 128 KB or more. A file read fetches only the pages that are needed.
 *
 * The walk holds no transaction, so a page can be reused while it is read. That is harmless, because
 * no value is returned. Every loop and every read is bounded, whatever a page contains.
 *
 * LMDB's `prefetch` would also share libuv's threads with the log. Read-ahead stays enabled for the
 * memory map, or every sequential read would fault once per page.
 */

export interface WalkRequest {
  /** Keys are Latin-1 strings, which sort in the same order as their bytes. */
  readonly key: string;
  readonly recordsMax: number;
}

/**
 * Returns a function that loads records and returns the range of their keys. A worker thread runs
 * the source text of this function, so it must not refer to anything else in this module. See
 * data-pages.ts for the layout, which is assumed to be little-endian.
 */
export function createWalk(
  readAt: (target: Buffer, position: number) => number,
  pageBytes: number,
) {
  const HEADER_BYTES = 24;
  const NODE_BYTES = 8;
  const BRANCH = 0x01;
  const BIG_DATA = 0x01;
  const DEPTH_MAX = 32;
  /** Larger than any block. */
  const BYTES_MAX = 1024 * 1024;
  /** Pages that are at most this far apart share one read, because a disk limits reads per second. */
  const GAP_BYTES_MAX = 32 * 1024;
  const scratch = Buffer.allocUnsafe(BYTES_MAX);

  /** The bytes [start, end) of the file. */
  type Extent = { start: number; end: number };

  /** Page numbers and transaction ids fit in 48 bits. */
  const u64 = (page: Buffer, at: number) => page.readUIntLE(at, 6);
  const countOf = (page: Buffer) => page.readUInt16LE(20) >> 1;
  const nodeAt = (page: Buffer, at: number) =>
    HEADER_BYTES + page.readUInt16LE(HEADER_BYTES + 2 * at);
  const keyEnd = (page: Buffer, node: number) => node + NODE_BYTES + page.readUInt16LE(node + 6);
  const childAt = (branch: Buffer, at: number) => branch.readUIntLE(nodeAt(branch, at), 6);

  function keyAt(page: Buffer, at: number): string {
    const node = nodeAt(page, at);
    return page.toString('latin1', node + NODE_BYTES, keyEnd(page, node));
  }

  function extentOf(number: number, bytes: number): Extent {
    return { start: number * pageBytes, end: number * pageBytes + bytes };
  }

  /** Returns where a value is stored, or null if it is within its leaf. */
  function overflowAt(leaf: Buffer, at: number): Extent | null {
    const node = nodeAt(leaf, at);
    if (leaf.readUInt16LE(node + 4) !== BIG_DATA) return null;
    return extentOf(u64(leaf, keyEnd(leaf, node)), HEADER_BYTES + leaf.readUInt32LE(node));
  }

  function readPage(number: number): Buffer {
    const page = Buffer.allocUnsafe(pageBytes);
    if (readAt(page, number * pageBytes) === pageBytes && u64(page, 0) === number) return page;
    throw new RangeError(`page ${number} is unreadable`);
  }

  function load(extents: Extent[]): void {
    const merged: Extent[] = [];
    for (const { start, end } of extents.sort((one, other) => one.start - other.start)) {
      const last = merged.at(-1);
      if (last && start - last.end <= GAP_BYTES_MAX && end - last.start <= BYTES_MAX)
        last.end = end;
      else merged.push({ start, end });
    }
    for (const { start, end } of merged) readAt(scratch.subarray(0, end - start), start);
  }

  /** Returns the last position whose key is at most `key`, or 0. A branch's first key is unused. */
  function search(page: Buffer, key: string): number {
    let [low, high] = [0, countOf(page) - 1];
    while (low < high) {
      const middle = (low + high + 1) >> 1;
      if (keyAt(page, middle) <= key) low = middle;
      else high = middle - 1;
    }
    return low;
  }

  /** Yields the key's leaf, and then about `recordsMax` records in leaves with the same parent. */
  function* leavesFrom({ key, recordsMax }: WalkRequest): Generator<Buffer, void> {
    const [even, odd] = [readPage(0), readPage(1)];
    const meta = u64(even, 152) > u64(odd, 152) ? even : odd;
    let page = readPage(u64(meta, 136));
    let parent: Buffer | null = null;
    for (let depth = 0; page.readUInt16LE(18) === BRANCH && depth < DEPTH_MAX; depth++) {
      parent = page;
      page = readPage(childAt(parent, search(parent, key)));
    }
    yield page;
    if (parent === null) return;
    const next = search(parent, key) + 1;
    const leavesMax = Math.min(recordsMax / countOf(page), BYTES_MAX / pageBytes);
    const siblings: number[] = [];
    for (let at = next; at < countOf(parent) && at < next + leavesMax; at++)
      siblings.push(childAt(parent, at));
    load(siblings.map((number) => extentOf(number, pageBytes)));
    for (const number of siblings) yield readPage(number);
  }

  function walk(request: WalkRequest) {
    const { key, recordsMax } = request;
    const values: Extent[] = [];
    let [first, last] = [key, key];
    let [records, bytes] = [0, 0];
    const isEnough = () => records >= recordsMax || bytes >= BYTES_MAX;
    for (const leaf of leavesFrom(request)) {
      const found = search(leaf, key);
      const start = keyAt(leaf, found) < key ? found + 1 : found;
      // The range includes the neighbors whose values are in the leaf, since they cost nothing.
      let [low, high] = [start, start];
      while (low > 0 && overflowAt(leaf, low - 1) === null) low -= 1;
      for (; high < countOf(leaf); high += 1, records += 1) {
        const value = overflowAt(leaf, high);
        if (value === null) continue;
        if (isEnough()) break;
        values.push(value);
        bytes += value.end - value.start;
      }
      if (low < start) first = keyAt(leaf, low);
      if (high > start) last = keyAt(leaf, high - 1);
      if (isEnough()) break;
    }
    load(values);
    if (first > key || last < key) throw new RangeError('a leaf has keys out of order');
    return { first, last };
  }

  return (request: WalkRequest) => {
    try {
      return walk(request);
    } catch {
      // LMDB's own read of the record reports any damage.
      return { first: request.key, last: request.key };
    }
  };
}
