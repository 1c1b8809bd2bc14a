/**
 * The memory budget for fetched pruned blocks, shared by all channels of an orderer.
 *
 * Memory is reserved before a request is sent, so no archive can exhaust it. Unread blocks are
 * evicted only if their reader has paused and other readers are waiting for memory. Otherwise, many
 * concurrent readers would evict each other's blocks and fetch them repeatedly. Each user has a
 * separate wait queue, and the queues are served round-robin.
 */
import { Lanes } from '@cairn/transport';
import type { Clock } from '../../ports.ts';

export const BLOCK_CACHE_BYTES = 32 * 1024 * 1024;
/**
 * After a reader has been idle this long, its unread blocks may be evicted to make room for others.
 */
const IDLE_AFTER_MS = 1_000;
/**
 * How long unused blocks stay cached, so that a reader that timed out finds them when it retries.
 */
const RETENTION_MS = 10_000;
/** Maximum time that a reader waits for memory. */
const MEMORY_WAIT_MS = 2_000;
const TICK_MS = 100;
/** Maximum number of waiting requests per user. */
const WAITERS_PER_USER_MAX = 1_000;

/** Blocks that were fetched together. */
export interface CacheEntry {
  readonly bytes: number;
  /** When any of the blocks was last read. */
  readonly readAtMs: number;
  /** Whether the reader is finished with these blocks. */
  readonly isSpare: boolean;
  /** Called on eviction to release the bytes. */
  leave(): void;
}

interface PendingReservation {
  readonly bytes: number;
  readonly sinceMs: number;
  readonly begin: (isReserved: boolean) => void;
}

export class BlockCache {
  readonly #clock: Clock;
  readonly #entries = new Set<CacheEntry>();
  readonly #lanes = new Lanes<PendingReservation[]>(
    () => [],
    (lane) => lane.length === 0,
  );
  #takenBytes = 0;
  /** Number of requests in flight. */
  #requests = 0;
  #isTicking = false;

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  get takenBytes(): number {
    return this.#takenBytes;
  }

  /** Whether any reader is waiting for memory. */
  get hasWaiters(): boolean {
    return this.#lanes.size > 0;
  }

  /**
   * The request size that lets every reader hold one batch of blocks while the next is in flight.
   */
  get shareBytes(): number {
    let readers = 1 + this.#requests;
    for (const { isSpare } of this.#entries) if (!isSpare) readers += 1;
    return Math.floor(BLOCK_CACHE_BYTES / (2 * readers));
  }

  /** Reserves memory for a request. Returns false if not enough is available. */
  take(bytes: number): boolean {
    const idleBeforeMs = this.#clock.monotonicMs() - IDLE_AFTER_MS;
    this.#evict(bytes, ({ isSpare }) => isSpare);
    this.#evict(bytes, ({ readAtMs }) => readAtMs <= idleBeforeMs);
    if (this.#takenBytes + bytes > BLOCK_CACHE_BYTES) return false;
    this.#takenBytes += bytes;
    this.#requests += 1;
    return true;
  }

  /**
   * Calls `begin` with true once memory is reserved, or with false if none becomes available in
   * time.
   */
  reserveWhenAvailable(user: string, bytes: number, begin: (isReserved: boolean) => void): void {
    if (this.#lanes.size === 0 && this.take(bytes)) return begin(true);
    const lane = this.#lanes.of(user);
    if (lane.length === WAITERS_PER_USER_MAX) return begin(false);
    lane.push({ bytes, begin, sinceMs: this.#clock.monotonicMs() });
    this.#tickSoon();
  }

  /** Releases a request's reservation of `bytes`, and caches its result if there is one. */
  release(bytes: number, entry: CacheEntry | null): void {
    this.#requests -= 1;
    this.#takenBytes -= bytes;
    if (entry !== null) {
      this.#entries.add(entry);
      this.#takenBytes += entry.bytes;
      this.#tickSoon();
    }
    this.#serve();
  }

  leave(entry: CacheEntry): void {
    if (!this.#entries.delete(entry)) return;
    this.#takenBytes -= entry.bytes;
    entry.leave();
  }

  /** Evicts the entries that match, oldest first, until `bytes` fit. */
  #evict(bytes: number, isEvictable: (entry: CacheEntry) => boolean): void {
    for (const entry of this.#entries) {
      if (this.#takenBytes + bytes <= BLOCK_CACHE_BYTES) return;
      if (isEvictable(entry)) this.leave(entry);
    }
  }

  #serve(): void {
    for (const [user, lane] of this.#lanes) {
      const [next] = lane;
      if (next === undefined || !this.take(next.bytes)) return;
      lane.shift();
      this.#lanes.served(user);
      next.begin(true);
    }
  }

  #tickSoon(): void {
    if (this.#isTicking) return;
    this.#isTicking = true;
    this.#clock.after(TICK_MS, () => {
      this.#isTicking = false;
      this.#tick();
      if (this.#entries.size > 0 || this.#lanes.size > 0) this.#tickSoon();
    });
  }

  #tick(): void {
    const nowMs = this.#clock.monotonicMs();
    for (const entry of this.#entries) {
      if (nowMs - entry.readAtMs >= RETENTION_MS) this.leave(entry);
    }
    this.#serve();
    for (const [user, lane] of [...this.#lanes]) {
      const late = lane.filter(({ sinceMs }) => nowMs - sinceMs >= MEMORY_WAIT_MS);
      lane.splice(0, late.length);
      this.#lanes.dropIfEmpty(user);
      for (const { begin } of late) begin(false);
    }
  }
}
