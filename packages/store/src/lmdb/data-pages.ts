/**
 * Checks the structure of the B-trees in an LMDB data file, without using LMDB.
 *
 * LMDB trusts its pages. A damaged page can crash the process with SIGSEGV or SIGBUS, hide records,
 * or let the next write reuse a live page. Records have checksums but pages do not, so this module
 * detects damage by checking these invariants:
 *
 * I1  Every page contains its own page number and exactly the flag of its type, and is not newer
 *     than the meta page.
 * I2  Keys ascend, both within a page and from one page to the next.
 * I3  Every page is referenced at most once, by either a tree or the free list.
 * I4  The depth, page counts and entry count of each tree match the meta page.
 * I5  The records of a page fill the end of the page, without gaps or overlaps.
 *
 * The check is optimized for a cold page cache. It reads the branches, and then all leaves in one
 * pass from the start of the file to its end. Several reads are in flight, and nearby pages share
 * one read. The event loop only parses the result of one read at a time, so the process stays
 * responsive.
 */

import { type FileHandle, open } from 'node:fs/promises';
import { compareSlices } from '@cairn/ledger';
import { KEY_BYTES_MAX } from '../disk.ts';
import {
  PAGE_HEADER_BYTES as HEADER_BYTES,
  LITTLE_ENDIAN,
  type Meta,
  newestMeta,
  TREE_COUNTS,
  type TreeCounts,
  type TreeMeta,
  u16,
  u32,
  u64,
} from './data-file.ts';

const NODE_BYTES = 8;
const BRANCH = 0x01;
const LEAF = 0x02;
const OVERFLOW = 0x04;
type PageType = typeof BRANCH | typeof LEAF;
/** The flag of a node whose value is stored in overflow pages. */
export const BIG_DATA_FLAG = 0x01;
const OVERFLOW_REFERENCE_BYTES = 24;
const FIRST_PAGE = 2;
/** Every level at least doubles the number of pages. LMDB's cursors have the same limit. */
const DEPTH_MAX = 32;

/** The batch sizes bound memory use, because a batch keeps a reference to each of its children. */
const BRANCHES_PER_BATCH = 128;
const LEAVES_PER_BATCH = 1_024;
/** This is the default size of libuv's thread pool, which performs the reads. */
const CONCURRENT_READS = 4;
const READ_BYTES_MAX = 1024 * 1024;
/** Pages that are at most this far apart share one read. */
const GAP_BYTES_MAX = 32 * 1024;
/** The key bounds of leaves are in memory for only this much of the file at a time. */
const WINDOW_BYTES = 256 * 1024 * 1024;
/**
 * A branch needs a read of its own, so it counts as this many leaves in the progress. Otherwise, the
 * first estimates of the remaining time would be far too high.
 */
const BRANCH_COST = 10;

export type ByteProgress = (doneBytes: number, totalBytes: number) => void;

export interface PageCheckOptions {
  /**
   * Whether to check the page header of every large value too, which costs one read per value.
   * LMDB uses that header only when it deletes or overwrites the value.
   */
  readonly includeValues: boolean;
  /**
   * Limits the check of the data tree to about this many pages, those below the branches that were
   * written last. I3 then covers only these pages and the free list, and I4 only the free list.
   */
  readonly newestPages?: number;
  /** Overrides `WINDOW_BYTES`. */
  readonly windowBytes?: number;
  readonly onProgress?: ByteProgress | undefined;
  readonly signal?: AbortSignal | undefined;
}

export interface Leaf {
  readonly page: Buffer;
  /** Whether the page satisfies I1, I2 and I5 at its position in the tree. */
  readonly isValid: boolean;
}

interface LeafOptions extends PageCheckOptions {
  /** Receives the leaves of the data tree, a batch at a time, whether or not they are damaged. */
  readonly salvageLeaves?: (leaves: readonly Leaf[]) => Promise<void>;
}

/**
 * Returns a description of the first damaged page, or null if there is none. Rejects with
 * `DATA_FILE_DAMAGED` if the meta pages do not lead to the trees.
 */
export async function findDamagedPage(
  path: string,
  options: PageCheckOptions,
): Promise<string | null> {
  const file = await open(path, 'r');
  try {
    const meta = newestMeta(path, file.fd);
    const checker = new PageChecker(file, meta, options);
    for (const tree of meta.trees) await checker.checkTree(tree);
    return null;
  } catch (error) {
    if (error instanceof PageDamage) return error.message;
    throw error;
  } finally {
    await file.close();
  }
}

/**
 * Reads every leaf that can be reached, and returns whether all of them are known to be current.
 * Outdated copies of a page are in the free list, so an intact free list and I3 exclude pointers to
 * them. A lost or misdirected write instead leaves outdated content in a live page, which shows in
 * the page's number (I1) or in the number of records (I4).
 */
export const readLeaves = (file: FileHandle, meta: Meta, options: LeafOptions): Promise<boolean> =>
  new PageChecker(file, meta, options).salvage();

class PageDamage extends Error {}

function passesChecks(checks: () => void): boolean {
  try {
    checks();
    return true;
  } catch (error) {
    if (error instanceof PageDamage) return false;
    throw error;
  }
}

function check(condition: boolean, page: number, problem: string): void {
  if (!condition) throw new PageDamage(`page ${page} ${problem}`);
}

/** A key, given as the byte range [start, end) of a page. */
interface Key {
  readonly page: Buffer;
  readonly start: number;
  readonly end: number;
}

/** A tree page whose keys must be in [from, to). A null bound is open. */
interface PageReference {
  readonly number: number;
  readonly from: Key | null;
  readonly to: Key | null;
}

/** A checked branch. `page` is a copy, because key bounds outlive the read buffer. */
interface Branch {
  readonly reference: PageReference;
  readonly page: Buffer;
  readonly depth: number;
}

/** A value that occupies `pages` overflow pages, starting at page `number`. */
interface ValueReference {
  readonly number: number;
  readonly pages: number;
  readonly valueBytes: number;
}

/** A tree, with the pages and entries counted in it so far. */
interface Tree extends TreeCounts {
  readonly meta: TreeMeta;
}

function emptyTree(meta: TreeMeta): Tree {
  return { meta, branchPages: 0, leafPages: 0, overflowPages: 0, entries: 0 };
}

const rootsOf = ({ root }: TreeMeta): PageReference[] =>
  root === null ? [] : [{ number: root, from: null, to: null }];

const byNumber = (a: { number: number }, b: { number: number }): number => a.number - b.number;

class PageChecker {
  readonly #file: FileHandle;
  readonly #meta: Meta;
  readonly #options: LeafOptions;
  /** A bitmap of the pages that are known to be referenced. */
  readonly #referenced: Uint8Array;
  readonly #buffers = Array.from({ length: CONCURRENT_READS }, () =>
    Buffer.allocUnsafeSlow(READ_BYTES_MAX),
  );
  readonly #totalPages: number;
  readonly #totalCost: number;
  #doneCost = 0;
  #isCurrent = true;
  /** Whether a salvage has found a page whose records cannot be counted. */
  #hasMalformedPage = false;
  /** The end of each record in the current page, by the offset at which the record starts. */
  readonly #recordEnds: Uint32Array;

  constructor(file: FileHandle, meta: Meta, options: LeafOptions) {
    this.#file = file;
    this.#meta = meta;
    this.#options = options;
    this.#referenced = new Uint8Array(Math.floor(meta.lastPage / 8) + 1);
    this.#recordEnds = new Uint32Array(meta.pageBytes);
    let [pages, branches] = [0, 0];
    for (const tree of meta.trees) {
      const valuePages = this.#readsValuesOf(tree) ? tree.overflowPages : 0;
      const limit = this.#pageLimitOf(tree);
      pages += limit ?? tree.branchPages + tree.leafPages + valuePages;
      if (limit === undefined) branches += tree.branchPages;
    }
    this.#totalPages = pages;
    this.#totalCost = pages + branches * (BRANCH_COST - 1);
  }

  async checkTree(meta: TreeMeta): Promise<void> {
    const tree = emptyTree(meta);
    const hasValidDepth = meta.depth <= DEPTH_MAX && meta.depth > 0 === (meta.root !== null);
    check(hasValidDepth, meta.root ?? 0, 'is the root of a tree with an invalid depth');
    const limit = this.#pageLimitOf(meta);
    if (limit !== undefined) return this.#checkNewest(tree, limit);
    await this.#checkWhole(tree);
    const countsMatch = TREE_COUNTS.every((name) => tree[name] === meta[name]);
    const problem = 'is the root of a tree whose page or record count differs from the header';
    check(countsMatch, meta.root ?? 0, problem);
  }

  async salvage(): Promise<boolean> {
    const [freeList, data] = this.#meta.trees as [TreeMeta, TreeMeta];
    await this.checkTree(freeList).catch((error) => {
      if (!(error instanceof PageDamage)) throw error;
      this.#isCurrent = false;
    });
    const tree = emptyTree(data);
    await this.#salvageLevel(tree, rootsOf(data), Math.min(data.depth, DEPTH_MAX));
    return this.#isCurrent && (this.#hasMalformedPage || tree.entries === data.entries);
  }

  /** `depth` comes from the meta page, and decides only if a page's own type is damaged. */
  async #salvageLevel(tree: Tree, given: PageReference[], depth: number): Promise<void> {
    if (depth < -DEPTH_MAX) return;
    const isFree = ({ number }: PageReference) =>
      passesChecks(() => this.#markReferenced(number, 1));
    const disputed = new Set(given.filter((reference) => !isFree(reference)));
    if (disputed.size > 0) this.#isCurrent = false;
    const pages = given.filter(({ number }) => number <= this.#meta.lastPage).sort(byNumber);
    const batchSize = depth > 1 ? BRANCHES_PER_BATCH : LEAVES_PER_BATCH;
    for (let at = 0; at < pages.length; at += batchSize) {
      const children: PageReference[] = [];
      const leaves: Leaf[] = [];
      await this.#readEach(pages.slice(at, at + batchSize), (reference, read) => {
        const page = Buffer.from(read);
        const flags = u16(page, 18);
        const type = flags === BRANCH || (flags !== LEAF && depth > 1) ? BRANCH : LEAF;
        const isValid = passesChecks(() => this.#checkPage(tree, page, reference, type, []));
        if (!isValid) this.#classifyInvalid(tree, page, reference.number, type);
        this.#doneCost += type === BRANCH ? BRANCH_COST : 1;
        // Either this reference or the other one is wrong, so the page must fit this position.
        if (disputed.has(reference) && !isValid) return;
        if (type === BRANCH) children.push(...childrenOf(page, reference));
        else leaves.push({ page, isValid });
      });
      await this.#options.salvageLeaves?.(leaves);
      if (children.length > 0) await this.#salvageLevel(tree, children, depth - 1);
    }
  }

  /** Distinguishes a damaged page from an intact one that does not belong at its position. */
  #classifyInvalid(tree: Tree, page: Buffer, number: number, type: PageType): void {
    const claimed = { number: u64(page, 0), from: null, to: null };
    const isIntact =
      claimed.number <= this.#meta.lastPage &&
      passesChecks(() => this.#checkPage(tree, page, claimed, type, []));
    if (!isIntact) this.#hasMalformedPage = true;
    else if (claimed.number !== number) this.#isCurrent = false;
  }

  #readsValuesOf({ isFreeList }: TreeMeta): boolean {
    return isFreeList || this.#options.includeValues;
  }

  #pageLimitOf({ isFreeList }: TreeMeta): number | undefined {
    return isFreeList ? undefined : this.#options.newestPages;
  }

  /** Pages are copied on write, so no page is newer than the branch that refers to it. */
  async #checkNewest(tree: Tree, limit: number): Promise<void> {
    const branches = await this.#checkPages(tree, rootsOf(tree.meta), tree.meta.depth);
    while (branches.length > 0 && tree.branchPages + tree.leafPages < limit) {
      branches.sort((a, b) => u64(a.page, 8) - u64(b.page, 8) || b.depth - a.depth);
      const { page, reference, depth } = branches.pop()!;
      branches.push(...(await this.#checkPages(tree, childrenOf(page, reference), depth - 1)));
    }
  }

  async #checkWhole(tree: Tree): Promise<void> {
    let pages = rootsOf(tree.meta);
    for (let depth = tree.meta.depth; depth > 0; depth -= 1) {
      const branches = await this.#checkPages(tree, pages, depth);
      if (depth === 3) return this.#sweep(tree, branches);
      pages = branches.flatMap(({ page, reference }) => childrenOf(page, reference));
    }
  }

  /**
   * Checks the two lowest levels. The leaves of different tables are interleaved, so a walk in key
   * order would cross the file once per table. Instead, the file is divided into windows. Each parent
   * of leaves is queued for the next window that has one of its leaves, and is read again there.
   */
  async #sweep(tree: Tree, grandparents: readonly Branch[]): Promise<void> {
    const { pageBytes, lastPage } = this.#meta;
    const windowPages = (this.#options.windowBytes ?? WINDOW_BYTES) / pageBytes;
    const windowOf = (number: number): number => Math.floor(number / windowPages);
    // A large file has millions of parents, so a queue stores only their positions in `grandparents`.
    const queues = Array.from({ length: windowOf(lastPage) + 1 }, (): number[] => []);
    const parentAt = (position: number) => {
      const { page, reference } = grandparents[Math.floor(position / pageBytes)]!;
      return { ...childAt(page, reference, position % pageBytes), position };
    };
    const enqueue = (position: number, leaves: readonly number[]): void => {
      if (leaves.length > 0) queues[windowOf(Math.min(...leaves))]?.push(position);
    };

    for (const [index, grandparent] of grandparents.entries()) {
      const parents = nodesOf(grandparent.page).map((_, at) => parentAt(index * pageBytes + at));
      for (const { number } of parents) this.#markReferenced(number, 1);
      await this.#readEach(parents.sort(byNumber), (parent, page) => {
        this.#checkPage(tree, page, parent, BRANCH, []);
        this.#doneCost += BRANCH_COST;
        const numbers = childNumbersOf(page);
        for (const number of numbers) this.#checkWithinFile(number, 1);
        enqueue(parent.position, numbers);
      });
    }

    for (const [window, queue] of queues.entries()) {
      const leaves: PageReference[] = [];
      await this.#readEach(queue.splice(0).map(parentAt).sort(byNumber), (parent, read) => {
        const page = Buffer.from(read);
        const later: number[] = [];
        for (const [at, number] of childNumbersOf(page).entries()) {
          if (windowOf(number) === window) leaves.push(childAt(page, parent, at));
          else if (windowOf(number) > window) later.push(number);
        }
        enqueue(parent.position, later);
      });
      await this.#checkPages(tree, leaves, 1);
    }
  }

  /** Checks pages of one level in file order, and returns them if they are branches (depth > 1). */
  async #checkPages(tree: Tree, pages: PageReference[], depth: number): Promise<Branch[]> {
    for (const { number } of pages) this.#markReferenced(number, 1);
    pages.sort(byNumber);
    const cost = depth > 1 && this.#pageLimitOf(tree.meta) === undefined ? BRANCH_COST : 1;
    const branches: Branch[] = [];
    for (let at = 0; at < pages.length; at += LEAVES_PER_BATCH) {
      const values: ValueReference[] = [];
      await this.#readEach(pages.slice(at, at + LEAVES_PER_BATCH), (reference, page) => {
        this.#checkPage(tree, page, reference, depth > 1 ? BRANCH : LEAF, values);
        this.#doneCost += cost;
        if (depth > 1) branches.push({ reference, page: Buffer.from(page), depth });
      });
      await this.#checkLargeValues(tree, values);
    }
    return branches;
  }

  /** Checks I1, I2 and I5 for a tree page, and counts it for I4. */
  #checkPage(
    tree: Tree,
    page: Buffer,
    { number, from, to }: PageReference,
    type: PageType,
    values: ValueReference[],
  ): void {
    check(this.#checkHeader(page, number) === type, number, 'has the wrong page type');
    const isLeaf = type === LEAF;
    const lower = u16(page, 20);
    const upper = u16(page, 22);
    const hasValidBounds =
      lower > 0 && lower % 2 === 0 && lower <= upper && HEADER_BYTES + upper <= page.length;
    check(hasValidBounds, number, 'has invalid free-space bounds');
    const count = lower / 2;
    const ends = this.#recordEnds.fill(0);
    let previous = from;
    for (let at = 0; at < count; at += 1) {
      const node = nodeAt(page, at);
      check(node + NODE_BYTES <= page.length, number, 'has an invalid record offset');
      const key = keyOf(page, node);
      check(key.end <= page.length, number, 'has a key that extends past its end');
      // LMDB ignores the first key of a branch: that child holds all keys below the second key.
      if (isLeaf || at > 0) {
        check(this.#isValidKey(tree.meta, key), number, 'has an invalid key');
        const order = previous === null ? 1 : compareKeys(tree.meta, key, previous);
        check(order > 0 || (order === 0 && at === 0), number, 'has keys out of order');
        previous = key;
      }
      const end = isLeaf ? this.#checkValue(tree, key, number, node, values) : key.end;
      ends[node] = end + (end % 2);
    }
    const isBelow = to === null || previous === from || compareKeys(tree.meta, previous!, to) < 0;
    check(isBelow, number, 'has keys that belong to another page');
    let position = HEADER_BYTES + upper;
    for (let at = 0; at < count; at += 1) position = ends[position] || Number.NaN;
    check(position === page.length, number, 'has records that overlap or leave a gap');
    tree[isLeaf ? 'leafPages' : 'branchPages'] += 1;
    if (isLeaf) tree.entries += count;
  }

  /** A key of the free list is the id of a committed transaction. */
  #isValidKey({ isFreeList }: TreeMeta, { page, start, end }: Key): boolean {
    if (!isFreeList) return end > start && end - start <= KEY_BYTES_MAX;
    const id = end - start === 8 ? u64(page, start) : 0;
    return id > 0 && id <= this.#meta.transactionId;
  }

  /**
   * Checks the value after `key`, and returns the end of the record. A large value that needs to be
   * read is added to `values`.
   */
  #checkValue(
    tree: Tree,
    key: Key,
    number: number,
    node: number,
    values: ValueReference[],
  ): number {
    const { page, end: start } = key;
    const flags = u16(page, node + 4);
    const valueBytes = u32(page, node);
    check(flags === 0 || flags === BIG_DATA_FLAG, number, 'has a record of an unknown type');
    const end = start + (flags === BIG_DATA_FLAG ? OVERFLOW_REFERENCE_BYTES : valueBytes);
    check(end <= page.length, number, 'has a record that extends past its end');
    if (flags === 0) {
      if (tree.meta.isFreeList) this.#checkFreeList(page.subarray(start, end), number);
      return end;
    }
    const first = u64(page, start);
    const pages = u64(page, start + 16);
    const fits = pages * this.#meta.pageBytes >= HEADER_BYTES + valueBytes;
    check(fits, number, 'has a record that is longer than its overflow pages');
    // A damaged reference in a salvaged leaf must not discredit the page that it points to.
    if (tree.meta.isFreeList || !this.#options.salvageLeaves) this.#markReferenced(first, pages);
    tree.overflowPages += pages;
    if (this.#readsValuesOf(tree.meta)) values.push({ number: first, pages, valueBytes });
    return end;
  }

  async #checkLargeValues(tree: Tree, values: ValueReference[]): Promise<void> {
    await this.#readEach(values.sort(byNumber), ({ number, pages }, page) => {
      const isExpected = this.#checkHeader(page, number) === OVERFLOW && u32(page, 20) === pages;
      check(isExpected, number, 'is not the overflow page that its record refers to');
      this.#doneCost += pages;
    });
    if (!tree.meta.isFreeList) return;
    for (const { number, valueBytes } of values) {
      const value = Buffer.allocUnsafe(HEADER_BYTES + valueBytes);
      await this.#read(value, number);
      this.#checkFreeList(value.subarray(HEADER_BYTES), number);
    }
  }

  /**
   * Checks that none of these pages is already referenced (I3). Page numbers can exceed 32 bits, so
   * they are divided instead of shifted.
   */
  #markReferenced(number: number, pages: number): void {
    const end = number + pages;
    this.#checkWithinFile(number, pages);
    for (let at = number; at < end;) {
      const byte = Math.floor(at / 8);
      const bit = at - byte * 8;
      const bits = Math.min(8 - bit, end - at);
      const mask = ((1 << bits) - 1) << bit;
      check((this.#referenced[byte]! & mask) === 0, at, 'or one next to it is in use twice');
      this.#referenced[byte]! |= mask;
      at += bits;
    }
  }

  #checkWithinFile(number: number, pages: number): void {
    const isWithin =
      number >= FIRST_PAGE && pages >= 1 && number + pages - 1 <= this.#meta.lastPage;
    check(isWithin, number, 'is outside the file');
  }

  /** Checks the page's number and age, and returns its flags. */
  #checkHeader(page: Buffer, number: number): number {
    check(u64(page, 0) === number, number, 'has the wrong page number');
    check(u64(page, 8) <= this.#meta.transactionId, number, 'is newer than the header');
    return u16(page, 18);
  }

  /**
   * A free list is a count followed by page numbers. An entry `-n` means that the next entry starts
   * a run of n pages, and an entry 0 is unused.
   */
  #checkFreeList(list: Buffer, number: number): void {
    const count = list.length < 8 ? -1 : i64(list, 0);
    check(count >= 0 && (count + 1) * 8 <= list.length, number, 'has a damaged free list');
    let pages = 1;
    for (let at = 1; at <= count; at += 1) {
      const entry = i64(list, at * 8);
      check(-entry <= this.#meta.lastPage, number, 'has a damaged free list');
      if (entry > 0) this.#markReferenced(entry, pages);
      pages = entry < 0 ? -entry : 1;
    }
  }

  /** Reads the referenced pages, which must be sorted. A page is valid only during its visit. */
  async #readEach<Reference extends { readonly number: number }>(
    references: readonly Reference[],
    visit: (reference: Reference, page: Buffer) => void,
  ): Promise<void> {
    const { pageBytes } = this.#meta;
    const { signal, onProgress } = this.#options;
    // The readers share one generator, so a reader that throws also stops the others.
    const groups = groupNearby(references, pageBytes);
    const readers = this.#buffers.map(async (buffer) => {
      for (const group of groups) {
        signal?.throwIfAborted();
        const first = group[0]!.number;
        await this.#read(buffer.subarray(0, (group.at(-1)!.number - first + 1) * pageBytes), first);
        for (const reference of group) {
          const start = (reference.number - first) * pageBytes;
          visit(reference, buffer.subarray(start, start + pageBytes));
        }
        const share = Math.min(1, this.#doneCost / this.#totalCost);
        onProgress?.(Math.ceil(share * this.#totalPages) * pageBytes, this.#totalPages * pageBytes);
      }
    });
    await Promise.allSettled(readers);
    await Promise.all(readers);
  }

  async #read(target: Buffer, number: number): Promise<void> {
    const position = number * this.#meta.pageBytes;
    for (let done = 0; done < target.length;) {
      const rest = target.length - done;
      const { bytesRead } = await this.#file.read(target, done, rest, position + done);
      check(bytesRead > 0, number, 'is beyond the end of the file');
      done += bytesRead;
    }
  }
}

/** Splits sorted references into groups that one read can cover. */
function* groupNearby<Reference extends { readonly number: number }>(
  references: readonly Reference[],
  pageBytes: number,
): Generator<Reference[], void> {
  let group: Reference[] = [];
  for (const reference of references) {
    const spanBytes = (reference.number - (group[0] ?? reference).number + 1) * pageBytes;
    const gapBytes = (reference.number - (group.at(-1) ?? reference).number - 1) * pageBytes;
    if (spanBytes > READ_BYTES_MAX || gapBytes > GAP_BYTES_MAX) {
      yield group;
      group = [];
    }
    group.push(reference);
  }
  if (group.length > 0) yield group;
}

function childrenOf(branch: Buffer, reference: PageReference): PageReference[] {
  return nodesOf(branch).map((node, at, nodes) =>
    childOf(branch, reference, at, node, nodes[at + 1]),
  );
}

/** Unlike `childrenOf`, this function requires an intact branch. */
function childAt(branch: Buffer, reference: PageReference, at: number): PageReference {
  const next = at + 1 < u16(branch, 20) / 2 ? nodeAt(branch, at + 1) : undefined;
  return childOf(branch, reference, at, nodeAt(branch, at), next);
}

function childOf(
  branch: Buffer,
  { from, to }: PageReference,
  at: number,
  node: number,
  nextNode: number | undefined,
): PageReference {
  return {
    number: childNumberOf(branch, node),
    from: at === 0 ? from : keyOf(branch, node),
    to: nextNode === undefined ? to : keyOf(branch, nextNode),
  };
}

const childNumberOf = (branch: Buffer, node: number): number =>
  u32(branch, node) + u16(branch, node + 4) * 2 ** 32;

const childNumbersOf = (branch: Buffer): number[] =>
  nodesOf(branch).map((node) => childNumberOf(branch, node));

/** Returns the offsets of a page's records, leaving out any that lie outside the page. */
function nodesOf(page: Buffer): number[] {
  const length = Math.min(u16(page, 20), page.length - HEADER_BYTES) >> 1;
  const nodes = Array.from({ length }, (_, at) => nodeAt(page, at));
  return nodes.filter((node) => node + NODE_BYTES <= page.length);
}

/**
 * Returns the offsets of a damaged leaf's records. The unused space of a page can hold outdated
 * records, and a damaged offset or record count could point to them. Offsets that the page header
 * places in the unused space are therefore dropped, unless the records fill the end of the page
 * exactly (I5), which shows that all of them are current.
 */
export function liveNodesOf(leaf: Buffer): number[] {
  const nodes = nodesOf(leaf).sort((a, b) => a - b);
  const isContiguous = nodes.every((node, at) => {
    const isBig = u16(leaf, node + 4) === BIG_DATA_FLAG;
    const end = keyOf(leaf, node).end + (isBig ? OVERFLOW_REFERENCE_BYTES : u32(leaf, node));
    return end + (end % 2) === (nodes[at + 1] ?? leaf.length);
  });
  return isContiguous ? nodes : nodes.filter((node) => node >= HEADER_BYTES + u16(leaf, 22));
}

/** The free list's keys are compared as transaction ids, and all other keys bytewise. */
function compareKeys({ isFreeList }: TreeMeta, a: Key, b: Key): number {
  if (isFreeList) return u64(a.page, a.start) - u64(b.page, b.start);
  // Keys are short, so a loop in JavaScript is faster than a native `Buffer.compare` call.
  return compareSlices(a.page, a.start, a.end - a.start, b.page, b.start, b.end - b.start);
}

const nodeAt = (page: Buffer, at: number): number =>
  HEADER_BYTES + u16(page, HEADER_BYTES + 2 * at);

export function keyOf(page: Buffer, node: number): Key {
  const start = node + NODE_BYTES;
  return { page, start, end: start + u16(page, node + 6) };
}

const i64 = (page: Buffer, at: number): number =>
  Number(LITTLE_ENDIAN ? page.readBigInt64LE(at) : page.readBigInt64BE(at));
