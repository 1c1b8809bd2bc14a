/**
 * Keeps reads of old records from blocking the event loop, which also runs Raft.
 *
 * Nothing shows in advance whether a record is in the page cache, so reads go straight to the disk
 * until they have blocked for their share of the time. After that, reading a record that was not
 * recently prefetched throws `CacheMiss`. The caller passes it to `load`, which prefetches the
 * record on another thread and then lets the caller retry. A ledger in memory never pays for this.
 *
 * Invariants:
 * - Prefetching is only a hint. A retry reads and verifies the current records as usual, so it
 *   notices any pruning or repair in the meantime.
 * - A read keeps its place and its prefetched records until it succeeds, however many it needs.
 *   Overload therefore delays the start of reads, but wastes no work.
 * - A read that cannot start in time expires, so the disk does not work for callers that have left.
 * - Users have equal shares of the running and of the waiting reads.
 *
 * The cost is more CPU time per cold read, and a cache that fills more slowly after a reboot. The
 * scrub and a submission's check for a duplicate id always read directly.
 */
import { type CachedRange, type Disk, keyName } from '@cairn/store';
import { Lanes, SoftQuota } from '@cairn/transport';
import type { Clock } from '../ports.ts';
import type { RequestSlices } from './request-slices.ts';

/** The share of time for which reads may block. It pays for noticing that the cache is warm again. */
const BLOCKED_SHARE_MAX = 0.02;
/** The share applies to periods of this length, so that an occasional cold read changes nothing. */
const PERIOD_MS = 1_000;
/**
 * Each direct read and each needless prefetch allows this much more blocking, because a prefetch
 * takes the event loop longer. A ledger that is mostly cached is therefore read directly.
 */
const CREDIT_MS = { read: 0.1, prefetch: 0.04 } as const;
/** A read seems to block for much longer if the process then has to wait for a CPU. */
const PREFETCHING_MS_MAX = 2_000;
/** Enough to keep the disk busy while the event loop does other work. */
export const RUNNING_PREFETCHES_MAX = 16;
export const WAITING_PREFETCHES_MAX = 4_000;
/** By then, the client library has sent the request to another orderer. */
export const PREFETCH_WAIT_MS_MAX = 2_000;
const RECENT_RANGES_MAX = 512;
/** A sequential read prefetches several batches of blocks. */
const RECORDS_BY_ACCESS = { random: 1, sequential: 1_024 } as const;

type Access = keyof typeof RECORDS_BY_ACCESS;

/** This is not an `Error`, because capturing a stack trace would cost more than the read. */
export class CacheMiss {
  readonly key: string;
  readonly access: Access;

  constructor(key: string, access: Access) {
    this.key = key;
    this.access = access;
  }
}

type LoadCallback = (outcome: 'loaded' | 'expired') => void;

interface WaitingRead {
  readonly miss: CacheMiss;
  readonly done: LoadCallback;
  readonly expiresAtMs: number;
}

interface RunningRead {
  readonly user: string;
  readonly ranges: CachedRange[];
}

export class Prefetcher {
  /** The disk that the store must use, so that `attempt` can interrupt its reads. */
  readonly disk: Disk;
  readonly #source: Disk;
  readonly #clock: Pick<Clock, 'monotonicMs'>;
  readonly #slices: Pick<RequestSlices, 'resume'>;
  readonly #running = new SoftQuota(RUNNING_PREFETCHES_MAX);
  readonly #waiting = new SoftQuota(WAITING_PREFETCHES_MAX);
  readonly #lanes = new Lanes<WaitingRead[]>(
    () => [],
    (reads) => reads.length === 0,
  );
  /** Oldest first. */
  readonly #recent: CachedRange[] = [];
  #prefetchUntilMs = Number.NEGATIVE_INFINITY;
  #isPrefetching = false;
  /** Null outside of `attempt`. */
  #access: Access | null = null;
  /** The read that is being retried, until it succeeds or misses again. */
  #retried: RunningRead | null = null;
  #isClosed = false;

  constructor(
    disk: Disk,
    clock: Pick<Clock, 'monotonicMs'>,
    slices: Pick<RequestSlices, 'resume'>,
  ) {
    this.#source = disk;
    this.#clock = clock;
    this.#slices = slices;
    this.disk = disk.pageCache === undefined ? disk : withGet(disk, (key) => this.#get(key));
  }

  /** Returns the result of `read`, or throws `CacheMiss`. `read` must be safe to repeat. */
  attempt<Result>(access: Access, read: () => Result): Result {
    this.#isPrefetching &&= this.#clock.monotonicMs() < this.#prefetchUntilMs;
    const result = this.#with(access, read);
    if (!this.#isPrefetching) this.#credit(CREDIT_MS.read);
    this.#finishRetried();
    return result;
  }

  /** Runs work that must not be interrupted, even within `attempt`. */
  uninterrupted(work: () => void): void {
    this.#with(null, work);
  }

  /**
   * Prefetches a record, and then calls `done` in the user's time slice. If too many reads are
   * waiting, returns the reason and does not call `done`.
   */
  load(user: string, miss: CacheMiss, done: LoadCallback): 'OVERLOADED' | 'THROTTLED' | null {
    const retried = this.#retried;
    if (retried?.user === user) {
      this.#retried = null;
      this.#prefetch(retried, miss, done);
      return null;
    }
    if (!this.#waiting.take(user)) return this.#waiting.rejectionFor(user);
    const expiresAtMs = this.#clock.monotonicMs() + PREFETCH_WAIT_MS_MAX;
    this.#lanes.of(user).push({ miss, done, expiresAtMs });
    this.#startWaiting();
    return null;
  }

  /** Drops all reads. Their senders will retry with another orderer. */
  close(): void {
    this.#isClosed = true;
    this.#lanes.clear();
  }

  #with<Result>(access: Access | null, work: () => Result): Result {
    const outer = this.#access;
    this.#access = access;
    try {
      return work();
    } finally {
      this.#access = outer;
    }
  }

  #get(key: Uint8Array): Uint8Array | undefined {
    if (this.#access === null) return this.#source.get(key);
    if (this.#isPrefetching) this.#requirePrefetched(keyName(key), this.#access);
    const cache = this.#source.pageCache!;
    const beforeMs = cache.blockedMs;
    const value = this.#source.get(key);
    if (cache.blockedMs > beforeMs) this.#charge(cache.blockedMs - beforeMs);
    return value;
  }

  #requirePrefetched(key: string, access: Access): void {
    const hasKey = ({ first, last }: CachedRange): boolean => first <= key && key <= last;
    if (this.#retried?.ranges.some(hasKey) || this.#recent.findLast(hasKey)) return;
    throw new CacheMiss(key, access);
  }

  #charge(blockedMs: number): void {
    // If a prefetched record was evicted, the others may have been too.
    if (this.#isPrefetching) this.#recent.length = 0;
    const nowMs = this.#clock.monotonicMs();
    const untilMs =
      Math.max(this.#prefetchUntilMs, nowMs - PERIOD_MS) + blockedMs / BLOCKED_SHARE_MAX;
    this.#prefetchUntilMs = Math.min(untilMs, nowMs + PREFETCHING_MS_MAX);
    this.#isPrefetching = untilMs > nowMs;
  }

  #credit(blockedMs: number): void {
    this.#prefetchUntilMs -= blockedMs / BLOCKED_SHARE_MAX;
  }

  #startWaiting(): void {
    for (const [user, reads] of this.#lanes) {
      if (!this.#running.take(user)) continue;
      const { miss, done } = reads.shift()!;
      this.#lanes.served(user);
      this.#waiting.giveBack(user);
      this.#prefetch({ user, ranges: [] }, miss, done);
    }
  }

  /** Runs callbacks, so it must not be called from `attempt` or `load`, which Raft calls. */
  #expireWaiting(): void {
    const nowMs = this.#clock.monotonicMs();
    for (const [user, reads] of this.#lanes) {
      while (reads[0] !== undefined && reads[0].expiresAtMs <= nowMs) {
        const { done } = reads.shift()!;
        this.#lanes.dropIfEmpty(user);
        this.#waiting.giveBack(user);
        this.#slices.resume(user, () => done('expired'));
      }
    }
  }

  #prefetch(read: RunningRead, miss: CacheMiss, done: LoadCallback): void {
    this.#source.pageCache!.prefetch(miss.key, RECORDS_BY_ACCESS[miss.access], (range) => {
      if (this.#isClosed) return;
      if (range.wasCached) this.#credit(CREDIT_MS.prefetch);
      read.ranges.push(range);
      if (this.#recent.push(range) > RECENT_RANGES_MAX) this.#recent.shift();
      this.#expireWaiting();
      this.#slices.resume(read.user, () => {
        this.#retried = read;
        done('loaded');
        this.#finishRetried();
      });
    });
  }

  #finishRetried(): void {
    if (this.#retried === null) return;
    this.#running.giveBack(this.#retried.user);
    this.#retried = null;
    this.#startWaiting();
  }
}

const withGet = (disk: Disk, get: Disk['get']): Disk => ({
  get,
  pageCache: disk.pageCache,
  range: (range) => disk.range(range),
  commit: (operations, done, options) => disk.commit(operations, done, options),
  diskBytes: () => disk.diskBytes(),
  reusableBytes: () => disk.reusableBytes(),
  freeBytes: () => disk.freeBytes(),
  close: () => disk.close(),
  get isOpen() {
    return disk.isOpen;
  },
});
