/**
 * Estimates how many bytes per day this orderer's data grows.
 *
 * Each committed block is counted in the hour of its timestamp, over the last seven days. The seven
 * days average out idle weekends. Using block timestamps keeps the estimate from spiking when an
 * orderer catches up on a year of blocks in one hour. The total is scaled to include index and file
 * overhead. Pruned blocks are subtracted in the hour in which they became eligible for pruning, so
 * that pruning a large backlog does not hide the rate of new blocks.
 *
 * The counters are saved every ten minutes and at shutdown, so a crash loses at most ten minutes.
 */
import type { Disk, Store } from '@cairn/store';
import type { Clock } from '../ports.ts';

export interface DiskGrowthDependencies {
  readonly clock: Pick<Clock, 'monotonicMs' | 'wallMs'>;
  readonly store: Pick<Store, 'growth' | 'storeGrowth'>;
  readonly disk: Pick<Disk, 'diskBytes' | 'reusableBytes'>;
}

const HOUR_MS = 3_600_000;
const DAY_MS = 24 * HOUR_MS;
const HISTORY_HOURS_MAX = 7 * 24;
/** A shorter observation period is not enough to extrapolate to a day. */
const OBSERVATION_MS_MIN = HOUR_MS;
const STORE_EVERY_MS = 600_000;

export class DiskGrowth {
  readonly #deps: DiskGrowthDependencies;
  /** The size of the data file before the first block was counted. */
  readonly #emptyBytes: number;
  /** The bytes of committed blocks, keyed by hours since the Unix epoch. */
  readonly #hours: Map<number, number>;
  #blockBytes: number;
  /** The bytes of pruned blocks, with the same keys. */
  readonly #prunedHours: Map<number, number>;
  #prunedBytes: number;
  /** The timestamp of the oldest counted block. */
  #sinceMs: number;
  #storedAtMs: number;
  #isStored = true;

  constructor(deps: DiskGrowthDependencies) {
    this.#deps = deps;
    const stored = deps.store.growth();
    this.#emptyBytes = stored?.emptyBytes ?? deps.disk.diskBytes();
    this.#hours = new Map(stored?.hours ?? []);
    this.#blockBytes = stored?.blockBytes ?? 0;
    this.#prunedHours = new Map(stored?.leftHours ?? []);
    this.#prunedBytes = stored?.leftBytes ?? 0;
    this.#sinceMs = stored?.sinceMs ?? Number.MAX_SAFE_INTEGER;
    this.#storedAtMs = deps.clock.monotonicMs();
  }

  /** Counts a committed block. Its timestamp may be ahead of this orderer's clock. */
  committed(timestampMs: number, bytes: number): void {
    count(this.#hours, timestampMs, bytes);
    this.#blockBytes += bytes;
    this.#sinceMs = Math.min(this.#sinceMs, timestampMs);
    this.#isStored = false;
  }

  /** Counts pruned blocks that became eligible for pruning at `sinceMs`. */
  pruned(sinceMs: number, bytes: number): void {
    count(this.#prunedHours, sinceMs, bytes);
    this.#prunedBytes += bytes;
    this.#isStored = false;
  }

  /**
   * The average daily growth over the last seven days, or since the first block if that is more
   * recent. It is null during the first hour.
   */
  get bytesPerDay(): number | null {
    const nowMs = this.#deps.clock.wallMs();
    const oldestHour = Math.floor(nowMs / HOUR_MS) - HISTORY_HOURS_MAX + 1;
    const elapsedMs = nowMs - Math.max(this.#sinceMs, oldestHour * HOUR_MS);
    if (elapsedMs < OBSERVATION_MS_MIN) return null;
    const addedBytes = countedSince(this.#hours, oldestHour) * this.#overhead;
    const prunedBytes = countedSince(this.#prunedHours, oldestHour);
    return Math.round((Math.max(0, addedBytes - prunedBytes) * DAY_MS) / elapsedMs);
  }

  tick(): void {
    if (this.#deps.clock.monotonicMs() - this.#storedAtMs >= STORE_EVERY_MS) this.store();
  }

  store(): void {
    this.#storedAtMs = this.#deps.clock.monotonicMs();
    if (this.#isStored) return;
    this.#isStored = true;
    this.#deps.store.storeGrowth({
      emptyBytes: this.#emptyBytes,
      blockBytes: this.#blockBytes,
      sinceMs: this.#sinceMs,
      hours: [...this.#hours],
      leftBytes: this.#prunedBytes,
      leftHours: [...this.#prunedHours],
    });
  }

  /** The ratio of disk usage to block bytes, calculated as if nothing had been pruned. */
  get #overhead(): number {
    const { disk } = this.#deps;
    const usedBytes = disk.diskBytes() - disk.reusableBytes() + this.#prunedBytes;
    return Math.max(1, (usedBytes - this.#emptyBytes) / this.#blockBytes);
  }
}

function count(hours: Map<number, number>, timestampMs: number, bytes: number): void {
  const hour = Math.floor(timestampMs / HOUR_MS);
  hours.set(hour, (hours.get(hour) ?? 0) + bytes);
  if (hours.size > HISTORY_HOURS_MAX) hours.delete(Math.min(...hours.keys()));
}

function countedSince(hours: ReadonlyMap<number, number>, oldestHour: number): number {
  let bytes = 0;
  for (const [hour, counted] of hours) if (hour >= oldestHour) bytes += counted;
  return bytes;
}
