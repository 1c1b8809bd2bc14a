/**
 * Lets blocks fill up while an orderer leads many channels that have concurrent callers.
 *
 * A block has a high fixed cost. If a leader cuts the next block as soon as the previous one commits,
 * the callers that it has just replied to miss that block, so a channel's callers keep taking turns
 * in small blocks. After a commit, the leader therefore waits briefly for those callers. A channel
 * stops waiting once it has as many open requests as before, because a longer wait would only leave
 * spare cores idle. The other channels share the end of the pause, so their next blocks also share a
 * socket write and a disk commit.
 *
 * Invariant: A timer ends each pause, and a block waits for at most one pause. No channel ever waits
 * for another channel's commit, so a slow or distant channel cannot hold up the others. Such a wait
 * would also gain no throughput.
 */
import type { Clock } from '../ports.ts';

/** With fewer busy channels, the orderer has time to spare, and a pause would only add latency. */
const BUSY_CHANNELS_MIN = 4;
/** A channel is busy for this long after a commit during which it had several open requests. */
const BUSY_WINDOW_MS = 50;
/** About the CPU time of one block, so that a pause is short compared with the work it can save. */
const PAUSE_MS_PER_CHANNEL = 0.6;
export const PAUSE_MS_MAX = 10;
/**
 * A channel takes part in pauses for this long after it was last busy. A lone caller never waits,
 * because no other request would join its block.
 */
const PAUSE_ELIGIBILITY_MS = 1_000;

export interface PausedChannel {
  markDirty(): void;
}

interface ConcurrentCommit {
  readonly atMs: number;
  readonly openRequests: number;
}

export class BatchPause {
  readonly #clock: Pick<Clock, 'monotonicMs' | 'after'>;
  /** Each channel's latest commit during which it had several open requests. */
  readonly #concurrentCommits = new WeakMap<PausedChannel, ConcurrentCommit>();
  /** The busy channels, least recently busy first. */
  readonly #busy = new Set<PausedChannel>();
  /** The channels that are waiting for the pause to end, or null if there is no pause. */
  #waiting: Set<PausedChannel> | null = null;
  /** The channels that have waited for a pause, and may cut a block even if another has begun. */
  readonly #released = new WeakSet<PausedChannel>();

  constructor(clock: Pick<Clock, 'monotonicMs' | 'after'>) {
    this.#clock = clock;
  }

  /** Called when a leader commits a block. `openRequests` includes the requests in that block. */
  committed(channel: PausedChannel, openRequests: number): void {
    const nowMs = this.#clock.monotonicMs();
    if (openRequests > 1) {
      this.#concurrentCommits.set(channel, { atMs: nowMs, openRequests });
      this.#busy.delete(channel);
      this.#busy.add(channel);
    }
    for (const each of this.#busy) {
      if (nowMs - this.#concurrentCommits.get(each)!.atMs <= BUSY_WINDOW_MS) break;
      this.#busy.delete(each);
    }
    if (this.#waiting === null && this.#busy.size >= BUSY_CHANNELS_MIN) this.#begin();
  }

  /** Returns whether a channel may cut a partial block. If not, it is marked dirty once it may. */
  admit(channel: PausedChannel, openRequests: number): boolean {
    if (this.#released.delete(channel) || this.#waiting === null) return true;
    const mustWait = this.#expectsMoreRequests(channel, openRequests);
    if (mustWait) this.#waiting.add(channel);
    else this.#waiting.delete(channel);
    return !mustWait;
  }

  #expectsMoreRequests(channel: PausedChannel, openRequests: number): boolean {
    const commit = this.#concurrentCommits.get(channel);
    if (commit === undefined || openRequests >= commit.openRequests) return false;
    return this.#clock.monotonicMs() - commit.atMs <= PAUSE_ELIGIBILITY_MS;
  }

  #begin(): void {
    const waiting = new Set<PausedChannel>();
    this.#waiting = waiting;
    this.#clock.after(Math.min(PAUSE_MS_MAX, this.#busy.size * PAUSE_MS_PER_CHANNEL), () => {
      this.#waiting = null;
      for (const channel of waiting) {
        this.#released.add(channel);
        channel.markDirty();
      }
    });
  }
}
