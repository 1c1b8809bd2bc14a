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

/** The tick counter for a group of channels that tick together (a phase, see `ticker.ts`). */
export class TickCount {
  ticks = 0;
  /** The current tick's number since the orderer started, including ticks that it slept through. */
  number = 0;
  readonly woken: () => void;

  constructor(woken: () => void) {
    this.woken = woken;
  }
}

export class Quiescence {
  #count = new TickCount(() => {});
  /** The tick at which the channel is next due, or 0 if the channel is not quiescent. */
  #dueAt = 0;
  #applied = 0;

  /** Joins a group of channels that tick together (a phase). */
  follow(count: TickCount): void {
    this.#count = count;
    this.#applied = count.ticks;
    this.#dueAt = 0;
  }

  get isQuiescent(): boolean {
    return this.#dueAt > 0;
  }

  get isDue(): boolean {
    return this.#count.ticks >= this.#dueAt;
  }

  /** The number of ticks that can be skipped before the channel needs a tick. */
  get quietTicks(): number {
    return Math.max(0, this.#dueAt - this.#count.ticks - 1);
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
    this.#dueAt = 0;
    this.#count.woken();
  }

  /** Applies the skipped ticks and ends quiescence. Call this before handling any other input. */
  wake(raft: Pick<RaftCore, 'passQuietTicks'>): void {
    const missed = this.takeMissedTicks();
    if (missed > 0) raft.passQuietTicks(missed);
    this.end();
  }

  /** Starts quiescence. The next `ticks` ticks are skipped unless `end` is called first. */
  begin(ticks: number): void {
    this.#dueAt = this.#count.ticks + ticks + 1;
  }
}
