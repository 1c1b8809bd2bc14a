/**
 * Defines when this orderer's disk is slow, for leadership transfers, campaigns and the verdict.
 *
 * A leader acknowledges and serves only blocks that are on its own disk, so that disk delays every
 * receipt, even if a quorum of the other disks is fast.
 *
 * Invariant: a paused or busy process does not count as a slow disk, because it may simply not have
 * processed the write's completion yet. Transferring every channel would only add to its load. A
 * late tick therefore counts no more than a punctual one.
 */

const TICK_MS = 100;
const TICKS_PER_SECOND = 1_000 / TICK_MS;
/** Far longer than a write to a healthy disk. The alert `CairnSlowDisk` has the same threshold. */
export const SLOW_WRITE_MS = 500;
/** Short compared with client timeouts. */
export const HUNG_WRITE_MS = 1_000;
/**
 * The disk is slow once seconds with a slow write outnumber those with only fast writes by this
 * many.
 */
export const SUSTAINED_SECONDS = 5;
/**
 * A second without a write is weak evidence, but an idle disk that has recovered must not stay slow
 * forever. Such a second therefore counts as this fraction of a fast second.
 */
const IDLE_SECOND_WEIGHT = 1 / 8;

interface Writes {
  /** How long the current write has been pending, or 0 if there is none. */
  readonly writingMs: number;
  readonly completedWrites: number;
}

export class DiskWatch {
  /** The duration of the current write, as far as ticks have observed it. */
  #pendingMs = 0;
  #completedWrites = 0;
  #ticks = 0;
  #second: 'idle' | 'fast' | 'slow' = 'idle';
  /** From 0 to `SUSTAINED_SECONDS`. `isSlow` changes only at either end, so it does not flap. */
  #slowSeconds = 0;
  #isSlow = false;

  /** Call this every 100 ms. */
  tick({ writingMs, completedWrites }: Writes): void {
    const hasCompleted = completedWrites !== this.#completedWrites;
    const wasSlow = this.#pendingMs >= SLOW_WRITE_MS;
    this.#completedWrites = completedWrites;
    this.#pendingMs = Math.min(writingMs, (hasCompleted ? 0 : this.#pendingMs) + TICK_MS);
    if (this.#pendingMs >= SLOW_WRITE_MS) this.#second = 'slow';
    else if (hasCompleted && !wasSlow && this.#second === 'idle') this.#second = 'fast';
    if (++this.#ticks % TICKS_PER_SECOND === 0) this.#endSecond();
  }

  #endSecond(): void {
    const change = { slow: 1, fast: -1, idle: -IDLE_SECOND_WEIGHT }[this.#second];
    this.#second = 'idle';
    this.#slowSeconds = Math.max(0, Math.min(SUSTAINED_SECONDS, this.#slowSeconds + change));
    if (this.#slowSeconds === SUSTAINED_SECONDS) this.#isSlow = true;
    else if (this.#slowSeconds === 0) this.#isSlow = false;
  }

  /** Whether slow writes are sustained. */
  get isSlow(): boolean {
    return this.#isSlow;
  }

  /** Whether the current write has been pending for so long that it may never complete. */
  get isHung(): boolean {
    return this.#pendingMs >= HUNG_WRITE_MS;
  }

  /**
   * Whether no recent write was slow. One slow write ends this, well before `isSlow` or `isHung`
   * begins, so orderers whose disks become slow together do not transfer channels to each other.
   */
  get isFast(): boolean {
    return this.#slowSeconds === 0 && this.#second !== 'slow';
  }
}
