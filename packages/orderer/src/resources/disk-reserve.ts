/**
 * Keeps a reserve of free disk space, so that a write never fails because the disk is full.
 *
 *   free space         | behavior of this orderer
 *   ------------------ | ------------------------------------------------------------------------
 *   reserve or more    | operates normally
 *   below the reserve  | notifies the other members, and transfers leadership to one with space
 *   below half of it   | ignores Raft messages as if it were partitioned, and only serves reads
 *
 * A leader accepts submissions only while a quorum of voters has at least the reserve free. Each
 * degraded state ends automatically once free space exceeds its threshold by 25%.
 *
 * Free pages that pruning left in the data file count as free space, because new blocks reuse them.
 * Pages that stay free while the file grows do not count: their gaps are too small, or LMDB does not
 * find them. A quarter of the reserve must be free on the file system itself, because pages cannot
 * be reused while a backup is running.
 */

import type { Clock } from '../ports.ts';
import type { Logger } from '../telemetry.ts';

export interface DiskReserveDependencies {
  readonly reserveBytes: number;
  readonly clock: Pick<Clock, 'monotonicMs'>;
  /** Returns the free space on the file system. */
  freeBytes(): number;
  /** Returns the size of the free pages within the data file. */
  reusableBytes(): number;
  /** Returns the size of the data file, including its free pages. */
  diskBytes(): number;
  /** Called when the state changes (see the table above). */
  readonly changed?: (state: DiskState, freeBytes: number) => void;
}

export type DiskState = 'free' | 'low' | 'spent';

/** At 200 MB/s, writes consume less than half of the smallest sensible reserve in this interval. */
const POLL_INTERVAL_MS = 100;
const RESERVE_SPENT_SHARE = 0.5;
const RESERVE_ON_DISK_SHARE_MIN = 0.25;
const RECOVERY_SHARE = 1.25;
/** Less growth proves nothing, because one large block may not fit where later blocks do. */
const GROWTH_SHARE = 1 / 16;

export class DiskReserve {
  readonly #deps: DiskReserveDependencies;
  /** The names of other orderers that are below their reserve. */
  readonly #lowPeers = new Set<string>();
  #polledAtMs = Number.NEGATIVE_INFINITY;
  #roomBytes = 0;
  #state: DiskState = 'free';
  /** The free pages that LMDB left unused while it last grew the file. */
  #strandedBytes = 0;
  /** The size of the file when the current measurement began, and the fewest free bytes since. */
  #measured = { diskBytes: 0, unusedBytes: 0 };

  constructor(deps: DiskReserveDependencies) {
    this.#deps = deps;
  }

  get isLow(): boolean {
    return this.#pollState() !== 'free';
  }

  /** The free space in excess of the reserve. */
  get roomBytes(): number {
    this.#pollState();
    return this.#roomBytes;
  }

  /** Whether half of the reserve is used up, in which case nothing more may be written. */
  get isSpent(): boolean {
    return this.#pollState() === 'spent';
  }

  heard(orderer: string, isLow: boolean): void {
    if (isLow) this.#lowPeers.add(orderer);
    else if (this.#lowPeers.size > 0) this.#lowPeers.delete(orderer);
  }

  isLowAt(orderer: string): boolean {
    return this.#lowPeers.has(orderer);
  }

  /**
   * Whether any orderer is below its reserve. This runs for every submission frame, so it is cheap.
   */
  get isAnyLow(): boolean {
    return this.#lowPeers.size > 0 || this.isLow;
  }

  #pollState(): DiskState {
    const before = this.#state;
    const nowMs = this.#deps.clock.monotonicMs();
    if (nowMs - this.#polledAtMs < POLL_INTERVAL_MS) return before;
    this.#polledAtMs = nowMs;
    const { reserveBytes } = this.#deps;
    const onDisk = this.#deps.freeBytes();
    const isShort = isBelow(onDisk, reserveBytes * RESERVE_ON_DISK_SHARE_MIN, before === 'spent');
    const reusableBytes = this.#measureReusableBytes();
    const freeBytes = isShort ? onDisk : onDisk + reusableBytes;
    this.#roomBytes = Math.max(0, freeBytes - reserveBytes);
    if (isBelow(freeBytes, reserveBytes * RESERVE_SPENT_SHARE, before === 'spent'))
      this.#state = 'spent';
    else this.#state = isBelow(freeBytes, reserveBytes, before !== 'free') ? 'low' : 'free';
    if (this.#state !== before) this.#deps.changed?.(this.#state, freeBytes);
    return this.#state;
  }

  #measureReusableBytes(): number {
    const unusedBytes = this.#deps.reusableBytes();
    const measured = this.#measured;
    // A closed disk reports no free pages, and cannot report its size.
    const diskBytes = unusedBytes === 0 ? measured.diskBytes : this.#deps.diskBytes();
    measured.unusedBytes = Math.min(measured.unusedBytes, unusedBytes);
    if (diskBytes - measured.diskBytes > this.#deps.reserveBytes * GROWTH_SHARE) {
      this.#strandedBytes = measured.unusedBytes;
      this.#measured = { diskBytes, unusedBytes };
    }
    this.#strandedBytes = Math.min(this.#strandedBytes, unusedBytes);
    return unusedBytes - this.#strandedBytes;
  }
}

const isBelow = (freeBytes: number, limitBytes: number, wasBelow: boolean): boolean =>
  freeBytes < (wasBelow ? limitBytes * RECOVERY_SHARE : limitBytes);

/**
 * Logs a change of state. `sizeLimitMessage` explains a shortage that is caused by the data file's
 * size limit rather than by the disk.
 */
export function logDiskState(
  logger: Logger,
  state: DiskState,
  freeBytes: number,
  sizeLimitMessage?: () => string | null,
): void {
  const free = `${Math.floor(freeBytes / 1024 ** 2)} MiB are free`;
  if (state === 'free') return logger.info({}, `The disk has free space again: ${free}`);
  const effect = state === 'low' ? 'another orderer leads' : 'this orderer only serves its blocks';
  const text = `The disk is nearly full, ${free}: until space is freed, ${effect}`;
  logger.error({ code: 'DISK_FULL' }, sizeLimitMessage?.() ?? text);
}
