/**
 * Runs a *turn*, a processing pass in which every channel does its pending work, and writes the
 * results of all channels in one disk transaction.
 *
 * A turn runs after all pending input has been handled. Writes issued while a commit is in progress
 * are batched into the next commit, which gives group commit across all channels.
 *
 * Invariant: writes reach the disk in the order in which they were issued, and a channel's
 * `persisted` is called only for writes that are on disk.
 */

import type { Index } from '@cairn/raft';
import type { ChannelWrite, Store } from '@cairn/store';
import { assert } from '../errors.ts';
import type { Clock } from '../ports.ts';
import { problemOf } from '../state/problem.ts';
import type { StoreObserver } from '../telemetry.ts';
import type { Channel } from './channel.ts';

/** Longer than the usual gap between two transactions under normal load. */
const IDLE_AFTER_MS = 5_000;

/** A channel's merged writes, and the sequence number of the last one. */
interface IssuedWrite {
  readonly seq: number;
  readonly write: ChannelWrite;
}

export interface TurnSchedulerOptions {
  readonly clock: Clock;
  readonly observer: StoreObserver;
  readonly store: Pick<Store, 'commit' | 'check'>;
  /** Called before each piece of work for a channel. */
  onStep?(): void;
  /** Called after a turn has queued all of its messages. */
  endTurn(): void;
}

export class TurnScheduler {
  completedWrites = 0;
  readonly #options: TurnSchedulerOptions;
  /**
   * The channels scheduled for the next turn. Each has `isDue` set until its part of the turn
   * begins.
   */
  #dirty: Channel[] = [];
  /** The writes for the next commit. A disk transaction takes one write per channel. */
  #issued = new Map<Channel, IssuedWrite>();
  /** The writes in the commit that is in progress. */
  #writing: ReadonlyMap<Channel, IssuedWrite> | null = null;
  #scheduled = false;
  #running = false;
  #writingSinceMs = 0;
  /** When a turn last ran for any channel. */
  #workedAtMs = 0;
  #afterCommit: (() => void)[] = [];
  #isEnded = false;

  constructor(options: TurnSchedulerOptions) {
    this.#options = options;
  }

  markDirty(channel: Channel): void {
    if (!channel.isDue) this.#dirty.push(channel);
    channel.isDue = true;
    this.endSoon();
  }

  /** Schedules a turn even if no channel has work, so that queued messages are sent. */
  endSoon(): void {
    if (this.#scheduled || this.#running) return;
    this.#scheduled = true;
    this.#options.clock.soon(this.#runScheduled);
  }

  /** Created once, to avoid allocating a closure per turn. */
  readonly #runScheduled = (): void => {
    this.#scheduled = false;
    this.#run();
  };

  issue(channel: Channel, seq: number, write: ChannelWrite): void {
    const earlier = this.#issued.get(channel);
    this.#issued.set(channel, { seq, write: earlier ? mergeWrites(earlier.write, write) : write });
  }

  /** How long the current commit has been running, or 0 if none is in progress. */
  get writingMs(): number {
    return this.#writing === null ? 0 : this.#options.clock.monotonicMs() - this.#writingSinceMs;
  }

  /** Whether all channels have been idle for several seconds. */
  get isIdle(): boolean {
    return this.#options.clock.monotonicMs() - this.#workedAtMs > IDLE_AFTER_MS;
  }

  isWriting(channel: Channel): boolean {
    return this.#issued.has(channel) || this.#writing?.has(channel) === true;
  }

  /**
   * Calls `done` once all writes have completed. No turn runs afterwards, so the disk can be
   * closed.
   */
  end(done: () => void): void {
    const end = (): void => {
      this.#isEnded = true;
      done();
    };
    if (this.#writing !== null || this.#issued.size > 0) this.#afterCommit.push(end);
    else end();
  }

  /** Runs `work` for a channel. If it throws, only that channel fails, and this returns false. */
  runOrFail(channel: Channel, work: (channel: Channel) => void): boolean {
    this.#options.onStep?.();
    try {
      work(channel);
      return true;
    } catch (error) {
      channel.fail(problemOf(error));
      return false;
    }
  }

  #run(): void {
    if (this.#isEnded) return;
    this.#running = true;
    // A channel that is marked dirty during this loop runs in the same turn.
    for (let at = 0; at < this.#dirty.length; at++) {
      const channel = this.#dirty[at]!;
      channel.isDue = false;
      this.runOrFail(channel, () => channel.runTurn());
    }
    if (this.#dirty.length > 0) {
      this.#dirty = [];
      this.#workedAtMs = this.#options.clock.monotonicMs();
    }
    this.#running = false;
    this.#options.endTurn();
    this.#commitIssued();
  }

  #commitIssued(): void {
    if (this.#writing !== null) return;
    const issued = this.#issued;
    if (issued.size === 0) {
      for (const done of this.#afterCommit.splice(0)) done();
      return;
    }
    this.#issued = new Map();
    this.#writing = issued;
    this.#writingSinceMs = this.#options.clock.monotonicMs();
    const synced = (): void => {
      this.#options.observer.persisted(this.writingMs / 1000);
      this.#writing = null;
      this.completedWrites += 1;
      this.#report(issued);
      this.#run();
    };
    try {
      const writes = [...issued.values()].map(({ write }) => write);
      this.#options.store.commit(writes, synced);
    } catch (error) {
      this.#writing = null;
      this.#commitWithoutFaulty(issued, error);
    }
  }

  /**
   * Handles a commit that wrote nothing because one of its writes is invalid or depends on a
   * damaged record. Fails that write's channel and retries the other writes.
   */
  #commitWithoutFaulty(issued: Map<Channel, IssuedWrite>, error: unknown): void {
    const count = issued.size;
    this.#issued = issued;
    for (const [channel, { write }] of issued) {
      if (!this.runOrFail(channel, () => this.#options.store.check(write))) issued.delete(channel);
    }
    if (issued.size === count) throw error;
    this.#commitIssued();
  }

  #report(issued: ReadonlyMap<Channel, IssuedWrite>): void {
    this.#running = true;
    for (const [channel, { seq, write }] of issued) {
      if (write.index !== null) this.runOrFail(channel, () => channel.indexed());
      this.runOrFail(channel, () => channel.persisted(seq, write.hard));
    }
    this.#running = false;
  }
}

/**
 * Returns one write that has the same effect on the log and hard state as both writes in sequence.
 */
export function mergeWrites(earlier: ChannelWrite, later: ChannelWrite): ChannelWrite {
  assert(earlier.channel === later.channel, 'only writes of the same channel may be merged');
  assert(earlier.index === null || later.index === null, 'only one index batch may be in flight');
  const kept = earlier.entries.filter(
    ({ index }) => later.truncateFrom === 0 || index < later.truncateFrom,
  );
  return {
    channel: earlier.channel,
    hard: later.hard ?? earlier.hard,
    truncateFrom: mergedTruncation(earlier.truncateFrom, later.truncateFrom, kept.length > 0),
    entries: [...kept, ...later.entries],
    index: later.index ?? earlier.index,
  };
}

/**
 * Returns the truncation point of the merged write. The later write's truncation point is used only
 * if that truncation removes every entry of the earlier write.
 */
function mergedTruncation(earlier: Index, later: Index, keepsEarlierEntries: boolean): Index {
  if (later === 0 || keepsEarlierEntries) return earlier;
  return earlier === 0 ? later : (Math.min(earlier, later) as Index);
}
