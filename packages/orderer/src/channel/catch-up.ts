/**
 * Tracks how far this orderer lags behind the leader of each channel.
 *
 * Every append carries the leader's commit index, even if the receiver does not have the committed
 * entries yet. Invariant: only a commit index from the current Raft leader is used, and it expires
 * after one election timeout. The leader repeats its commit index with every heartbeat until the
 * member has caught up, so a genuine index is always refreshed in time.
 */
import type { RaftConfig } from '@cairn/ledger';
import type { Message, RaftStatusSummary } from '@cairn/raft';

interface Follower {
  readonly statusSummary: Pick<RaftStatusSummary, 'applied' | 'commit' | 'leader' | 'term'>;
  readonly config: { readonly raft: Pick<RaftConfig, 'tickMs' | 'electionTicks'> };
}

export class CatchUp {
  readonly #leaderCommits = new WeakMap<Follower, { commit: number; atMs: number }>();
  readonly #monotonicMs: () => number;

  constructor(monotonicMs: () => number) {
    this.#monotonicMs = monotonicMs;
  }

  /** Call this after Raft has handled the message. */
  received(channel: Follower, message: Message): void {
    if (message.type !== 'append') return;
    const { leader, term, commit } = channel.statusSummary;
    if (leader !== message.from || term !== message.term) return;
    if (message.commit <= commit) this.#leaderCommits.delete(channel);
    else this.#leaderCommits.set(channel, { commit: message.commit, atMs: this.#monotonicMs() });
  }

  /**
   * Returns the number of entries known to be committed but not yet applied here. All of these
   * entries are blocks, except for one no-op per term.
   */
  behind(channel: Follower): number {
    return this.knownCommit(channel) - channel.statusSummary.applied;
  }

  knownCommit(channel: Follower): number {
    const known = this.#leaderCommits.get(channel);
    const { tickMs, electionTicks } = channel.config.raft;
    const isFresh = known && this.#monotonicMs() - known.atMs <= tickMs * electionTicks;
    return Math.max(channel.statusSummary.commit, isFresh ? known.commit : 0);
  }
}
