/**
 * Limits the term that a message may carry in one channel.
 *
 * A receiver adopts the term in a message, and persisted terms never decrease, so one bogus term
 * would be permanent. A single member is trusted up to `plausibleTermAt`, the number of elections
 * that could have taken place since 1970. The limit is computed from the median of the voters'
 * clocks, which all members agree on and one wrong clock cannot move, so a term that one member
 * accepts is also accepted by the others.
 *
 * A group that ran an older version may already be beyond that limit. This voter accepts such terms
 * once it knows that a majority of voters has reached them.
 *
 * Invariant: no matter which terms members send, the group never runs out of terms for elections.
 */
import { type Message, majorityOf, plausibleTermAt, plausibleTermMax, votersOf } from '@cairn/raft';
import type { ChannelRecord } from '../state/channel-record.ts';

/** Older versions accepted terms up to this value from any member. */
const LEGACY_TERM_MAX = 2 ** 52;

export class TermLimit {
  readonly #channel;
  /**
   * Names of the members whose latest message had a term that is implausible at any clock reading.
   */
  readonly #membersOverLimit = new Set<string>();

  constructor(channel: Pick<ChannelRecord, 'nodes' | 'raft' | 'time'>) {
    this.#channel = channel;
  }

  /**
   * Returns the highest term that this message is allowed to carry. For the terms that occur in a
   * correctly working group, this takes a single comparison.
   */
  for({ from, term }: Message): number {
    const always = plausibleTermAt(0);
    if (term <= always && this.#membersOverLimit.size === 0) return always;
    const { nodes, time } = this.#channel;
    const explained = plausibleTermAt(time.nowMs ?? 0);
    const name = nodes.nameOf(from);
    if (name === null) return explained;
    if (term <= plausibleTermMax) this.#membersOverLimit.delete(name);
    else this.#membersOverLimit.add(name);
    return this.#isGroupOverLimit() ? LEGACY_TERM_MAX + explained : explained;
  }

  #isGroupOverLimit(): boolean {
    if (this.#membersOverLimit.size === 0) return false;
    const { raft, nodes } = this.#channel;
    // Count voters by name, because an orderer that has lost its data directory has two node ids
    // until the old node is removed.
    const voters = new Set(votersOf(raft.status.conf).map((id) => nodes.nameOf(id)));
    const own = nodes.nameOf(raft.id);
    const isBeyond = (name: string | null): boolean =>
      name === own
        ? raft.term > plausibleTermMax
        : name !== null && this.#membersOverLimit.has(name);
    return [...voters].filter(isBeyond).length >= majorityOf(voters.size);
  }
}
