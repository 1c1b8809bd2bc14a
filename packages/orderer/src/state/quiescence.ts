/**
 * Quiescence: the ticks of an idle channel are counted and later applied in one batch.
 *
 * Without this, a thousand idle channels would spend most of an orderer's CPU time on ticks that
 * have no effect.
 *
 * Invariants: a channel never skips a tick that would have had an effect, and it applies all
 * skipped ticks before handling any other input.
 */

import type { RaftCore } from '@cairn/raft';

/**
 * The tick counter for a group of channels that tick together (a phase, see `ticker.ts`), and the
 * tick at which each of those channels is next due.
 */
export class TickCount {
  ticks = 0;
  /** The current tick's number since the orderer started, including ticks that it slept through. */
  number = 0;
  readonly woken: () => void;
  /**
   * The tick at which each channel is due, indexed by slot. It is 0 if the channel is not
   * quiescent.
   */
  readonly dueAt: number[] = [];

  constructor(woken: () => void) {
    this.woken = woken;
  }

  isDue(slot: number): boolean {
    return this.ticks >= this.dueAt[slot]!;
  }

  /** The number of ticks that can be skipped before any channel needs a tick. */
  get quietTicks(): number {
    let first = Number.POSITIVE_INFINITY;
    for (const dueAt of this.dueAt) if (dueAt < first) first = dueAt;
    return Math.max(0, first - this.ticks - 1);
  }
}

export class Quiescence {
  #count = new TickCount(() => {});
  #slot = 0;
  #applied = 0;

  /**
   * Permanently releases the channel's slot in the tick counter, so that the channel is never due
   * again.
   */
  leave(): void {
    this.#count.dueAt[this.#slot] = Number.POSITIVE_INFINITY;
  }

  /**
   * Joins a group of channels that tick together (a phase), and returns this channel's slot in the
   * group.
   */
  follow(count: TickCount): number {
    this.#count = count;
    this.#applied = count.ticks;
    this.#slot = count.dueAt.push(0) - 1;
    return this.#slot;
  }

  get isQuiescent(): boolean {
    return this.#count.dueAt[this.#slot]! > 0;
  }

  /**
   * Returns the ticks until the next idle heartbeat. Idle channels align their heartbeats so that
   * they share frames and wake the receivers only once.
   */
  ticksToBeat(ticksMax: number): number {
    return ticksMax - (this.#count.number % ticksMax);
  }

  takeMissedTicks(): number {
    const { ticks } = this.#count;
    const missed = ticks - this.#applied;
    this.#applied = ticks;
    return missed;
  }

  /** Ends quiescence, so that the next tick is applied as soon as it occurs. */
  end(): void {
    if (!this.isQuiescent) return;
    this.#count.dueAt[this.#slot] = 0;
    this.#count.woken();
  }

  /** Applies the skipped ticks and ends quiescence. Call this before handling any other input. */
  wake(raft: Pick<RaftCore, 'passQuietTicks'>): void {
    raft.passQuietTicks(this.takeMissedTicks());
    this.end();
  }

  /** Starts quiescence. The next `ticks` ticks are skipped unless `end` is called first. */
  begin(ticks: number): void {
    this.#count.dueAt[this.#slot] = this.#count.ticks + ticks + 1;
  }
}
