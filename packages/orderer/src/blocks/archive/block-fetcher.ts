/**
 * Fetches and caches a channel's pruned blocks while readers need them.
 *
 * A reader looks a block up with `find`. On a miss, it calls `fetch` and retries once the block has
 * arrived. Sequential readers get larger requests and read-ahead.
 *
 * Invariants:
 * - Fetched bytes are trusted only after verification against the local Merkle tree, whatever their
 *   source.
 * - Concurrent requests for the same block share one fetch.
 * - Requests from other orderers are never forwarded to a third orderer.
 */
import { toHex } from '@cairn/ledger';
import type { Cancellable, NetworkFailure } from '@cairn/platform';
import type { ChannelStore } from '@cairn/store';
import { UNNAMED_USER } from '@cairn/transport';
import { type FetchCallback, tryEachMember } from '../../fetch-result.ts';
import { ARCHIVE_READ_BYTES_MAX, type Clock } from '../../ports.ts';
import { Archives, isMissingOrDamaged } from './archives.ts';
import type { BlockCache, CacheEntry } from './block-cache.ts';

/** Size of a fetch that does not continue a sequential read. */
const INITIAL_FETCH_BYTES = 64 * 1024;
/** Each sequential fetch is this many times larger than the previous one. */
const READ_AHEAD_FACTOR = 4;
/** Maximum number of positions tracked for detecting sequential reads. */
const SEQUENTIAL_READERS_MAX = 1_000;

export interface BlockFetcherOptions {
  readonly store: Pick<ChannelStore, 'channelId' | 'isPruned' | 'kept'>;
  readonly clock: Clock;
  readonly cache: BlockCache;
  readonly archives: Archives;
  /** Verifies a block's bytes against the local Merkle tree. */
  isBlock(number: number, bytes: Uint8Array): boolean;
  /** Returns the names of the other members. */
  members(): readonly string[];
  /** Requests a block's bytes from a member. */
  fetchFromMember(name: string, number: number, done: FetchCallback): void;
  /** Runs a response handler, so that an error in it stops only this channel. */
  runOrFail(work: () => void): void;
}

export interface Reader {
  readonly user?: string;
  /** If omitted, the reader waits until every source has been tried. */
  readonly waitMs?: number;
  /** False for requests from other orderers, which must not be forwarded. */
  readonly triesMembers?: boolean;
}

/** Why a block could not be fetched. */
export interface FetchFailure {
  /** True if every archive, and every member if members were tried, responded without the block. */
  readonly isLost: boolean;
  /**
   * The error from one of the archives. Null if there are no archives or none has responded yet.
   */
  readonly failure: NetworkFailure | null;
}

type Done = (isFound: boolean, why?: FetchFailure) => void;

interface Waiter {
  readonly triesMembers: boolean;
  readonly done: Done;
}

interface Request {
  readonly number: number;
  waiting: Waiter[];
  hasTriedArchives: boolean;
  why: FetchFailure;
}

const UNKNOWN_FAILURE: FetchFailure = { isLost: false, failure: null };

export class BlockFetcher {
  readonly #options: BlockFetcherOptions;
  readonly #channelId: string;
  readonly #ranges = new Set<FetchedRange>();
  readonly #requests = new Map<number, Request>();
  /**
   * Maps the block that a sequential reader would request next to the size of its previous fetch.
   */
  readonly #sequentialReads = new Map<number, number>();

  constructor(options: BlockFetcherOptions) {
    this.#options = options;
    this.#channelId = toHex(options.store.channelId);
  }

  /** Returns the verified bytes of a cached block, or null on a cache miss. */
  find(number: number): Uint8Array | null {
    return this.#find(number, (bytes, piece) => {
      if (!piece.isVerified(number) && !this.#options.isBlock(number, bytes)) return null;
      piece.markVerified(number);
      return bytes;
    });
  }

  /**
   * Like `find`, for a reader that needs only part of the verification. `verify` receives untrusted
   * bytes, and returns null to reject them. The block remains unverified for other readers.
   */
  findWith<Result>(number: number, verify: (bytes: Uint8Array) => Result | null): Result | null {
    return this.#find(number, (bytes) => verify(bytes));
  }

  #find<Result>(number: number, verify: (bytes: Uint8Array, piece: FetchedRange) => Result | null) {
    for (const piece of this.#ranges) {
      const bytes = piece.at(number);
      if (bytes === undefined) continue;
      const result = verify(bytes, piece);
      if (result === null) {
        this.#options.cache.leave(piece);
        continue;
      }
      piece.markRead(number, this.#options.clock.monotonicMs());
      if (piece.needsReadAhead) this.#readAhead(piece);
      return result;
    }
    return null;
  }

  /**
   * Fetches a block. Calls `done` with true once `find` returns it, or with false on failure or
   * timeout.
   */
  fetch(number: number, done: Done, reader: Reader = {}): void {
    const { user = UNNAMED_USER, waitMs, triesMembers = true } = reader;
    if (this.find(number) !== null) return done(true);
    const known = this.#requests.get(number);
    if (known?.hasTriedArchives === true && !triesMembers) return done(false, known.why);
    const request = known ?? { number, waiting: [], hasTriedArchives: false, why: UNKNOWN_FAILURE };
    const inTime = this.#withTimeout(waitMs, done, () => ({ ...request.why, isLost: false }));
    request.waiting.push({ triesMembers, done: inTime });
    if (known !== undefined) return;
    const bytesMax = this.#fetchBytesAt(number);
    this.#requests.set(number, request);
    this.#options.cache.reserveWhenAvailable(
      user,
      Archives.memoryBytesFor(bytesMax),
      (isReserved) => {
        if (isReserved) this.#readArchives(request, bytesMax);
        else this.#end(request, false);
      },
    );
  }

  /** Wraps `done` so that it is called once: with the outcome, or with false after `waitMs`. */
  #withTimeout(waitMs: number | undefined, done: Done, why: () => FetchFailure): Done {
    if (waitMs === undefined) return done;
    let timer: Cancellable | null = null;
    const end: Done = (...outcome) => {
      if (timer === null) return;
      timer.cancel();
      timer = null;
      done(...outcome);
    };
    timer = this.#options.clock.after(waitMs, () =>
      this.#options.runOrFail(() => end(false, why())),
    );
    return end;
  }

  #fetchBytesAt(number: number): number {
    const before = this.#sequentialReads.get(number);
    if (before === undefined) return INITIAL_FETCH_BYTES;
    const most = Math.min(this.#options.cache.shareBytes, ARCHIVE_READ_BYTES_MAX);
    return Math.max(INITIAL_FETCH_BYTES, Math.min(before * READ_AHEAD_FACTOR, most));
  }

  /**
   * Prefetches the blocks that follow a fetched range (`FetchedRange`), if the cache has room right
   * now.
   */
  #readAhead(piece: FetchedRange): void {
    const { store, cache } = this.#options;
    const number = this.#firstPrunedAfter(piece);
    if (number >= store.kept || this.#requests.has(number) || this.#has(number)) return;
    const bytesMax = this.#fetchBytesAt(number);
    if (cache.hasWaiters || !cache.take(Archives.memoryBytesFor(bytesMax))) return;
    piece.markPrefetched();
    const request = { number, waiting: [], hasTriedArchives: false, why: UNKNOWN_FAILURE };
    this.#requests.set(number, request);
    this.#readArchives(request, bytesMax);
  }

  /** Returns the first pruned block that follows a fetched range (`FetchedRange`). */
  #firstPrunedAfter({ end }: FetchedRange): number {
    const { store } = this.#options;
    let number = end;
    while (number < store.kept && !store.isPruned(number)) number += 1;
    return number;
  }

  #has(number: number): boolean {
    for (const piece of this.#ranges) if (piece.at(number) !== undefined) return true;
    return false;
  }

  #readArchives(request: Request, bytesMax: number): void {
    const { archives, cache, isBlock, runOrFail } = this.#options;
    const { number } = request;
    const isFirst = (bytes: Uint8Array) => isBlock(number, bytes);
    archives.read({ channelId: this.#channelId, number, bytesMax, isFirst }, (found) =>
      runOrFail(() => {
        const piece = found.blocks && this.#keep(number, found.blocks, bytesMax);
        cache.release(Archives.memoryBytesFor(bytesMax), piece);
        if (found.blocks !== null) return this.#end(request, true);
        request.hasTriedArchives = true;
        request.why = summarizeFailures(found.failures);
        const rejected = request.waiting.filter(({ triesMembers }) => !triesMembers);
        request.waiting = request.waiting.filter(({ triesMembers }) => triesMembers);
        for (const { done } of rejected) done(false, request.why);
        const attempt = this.#fetchFromMember.bind(this, request);
        tryEachMember(this.#options.members(), attempt, () => this.#end(request, false));
      }),
    );
  }

  #fetchFromMember(request: Request, member: string, next: () => void): void {
    const { cache, fetchFromMember, isBlock, runOrFail } = this.#options;
    const { number, waiting } = request;
    const bytesMax = Archives.memoryBytesFor(0);
    if (waiting.length === 0) return this.#end(request, false);
    if (!cache.take(bytesMax)) {
      request.why = { ...request.why, isLost: false };
      return this.#end(request, false);
    }
    fetchFromMember(member, number, (result) =>
      runOrFail(() => {
        const { bytes } = result;
        const isVerified = bytes !== null && isBlock(number, bytes);
        // Copy the bytes, because the message may be a view of a larger buffer.
        const piece = isVerified
          ? this.#keep(number, [Uint8Array.from(bytes)], INITIAL_FETCH_BYTES)
          : null;
        cache.release(bytesMax, piece);
        if (isVerified) return this.#end(request, true);
        const isLost = result.kind === 'rejected' && result.cause === 'ARCHIVE_DAMAGED';
        request.why = { ...request.why, isLost: request.why.isLost && isLost };
        next();
      }),
    );
  }

  #keep(number: number, blocks: readonly Uint8Array[], bytesMax: number): FetchedRange {
    const { store, clock } = this.#options;
    const piece: FetchedRange = new FetchedRange(number, blocks, {
      // Blocks that are still on this disk are read from the disk instead.
      unread: blocks.map((_, at) => number + at).filter((each) => store.isPruned(each)),
      isSequential: bytesMax > INITIAL_FETCH_BYTES,
      readAtMs: clock.monotonicMs(),
      leave: () => this.#ranges.delete(piece),
    });
    this.#ranges.add(piece);
    if (this.#sequentialReads.size >= SEQUENTIAL_READERS_MAX) this.#sequentialReads.clear();
    this.#sequentialReads.delete(number);
    this.#sequentialReads.set(this.#firstPrunedAfter(piece), bytesMax);
    return piece;
  }

  #end(request: Request, isFound: boolean): void {
    this.#requests.delete(request.number);
    for (const { done } of request.waiting) done(isFound, request.why);
  }
}

/** Prefers a transient error to "not found", because another archive may still have the file. */
function summarizeFailures(failures: readonly NetworkFailure[]): FetchFailure {
  const transient = failures.find((each) => !isMissingOrDamaged(each));
  return { isLost: transient === undefined, failure: transient ?? failures[0] ?? null };
}

interface FetchedRangeOptions extends Pick<CacheEntry, 'readAtMs' | 'leave'> {
  readonly unread: readonly number[];
  /** Whether this range continues a sequential read. */
  readonly isSequential: boolean;
}

/**
 * Consecutive blocks from one fetch. The first is already verified, and the others are verified
 * when read.
 */
class FetchedRange implements CacheEntry {
  readonly bytes: number;
  readonly leave: () => void;
  readonly #first: number;
  readonly #blocks: readonly Uint8Array[];
  readonly #isSequential: boolean;
  readonly #verified: Set<number>;
  readonly #unread: Set<number>;
  /** The number of blocks that were unread at first. */
  readonly #count: number;
  #readAtMs: number;
  #hasPrefetched = false;

  constructor(first: number, blocks: readonly Uint8Array[], options: FetchedRangeOptions) {
    this.bytes = blocks[0]!.buffer.byteLength;
    this.leave = options.leave;
    this.#first = first;
    this.#blocks = blocks;
    this.#isSequential = options.isSequential;
    this.#verified = new Set([first]);
    this.#unread = new Set(options.unread);
    this.#count = this.#unread.size;
    this.#readAtMs = options.readAtMs;
  }

  get end(): number {
    return this.#first + this.#blocks.length;
  }

  get readAtMs(): number {
    return this.#readAtMs;
  }

  /**
   * Whether this range should be evicted first under memory pressure. A non-sequential reader
   * usually needs only the first block.
   */
  get isSpare(): boolean {
    return this.#isSequential ? this.#unread.size === 0 : this.#unread.size < this.#count;
  }

  /** Whether a sequential reader will soon need the following blocks, which are not prefetched. */
  get needsReadAhead(): boolean {
    const read = this.#count - this.#unread.size;
    const isHalfRead = read * 2 >= this.#count;
    return isHalfRead && (this.#isSequential || read > 1) && !this.#hasPrefetched;
  }

  at(number: number): Uint8Array | undefined {
    return this.#blocks[number - this.#first];
  }

  isVerified(number: number): boolean {
    return this.#verified.has(number);
  }

  markVerified(number: number): void {
    this.#verified.add(number);
  }

  markRead(number: number, atMs: number): void {
    this.#readAtMs = atMs;
    this.#unread.delete(number);
  }

  markPrefetched(): void {
    this.#hasPrefetched = true;
  }
}
