/**
 * Channel time: the median of the voters' wall clocks, which the leader uses to timestamp blocks.
 *
 * Unknown clocks are treated as slow, and the lower median is used. Block timestamps never
 * decrease, so one timestamp in the future would affect all following blocks.
 *
 * Invariants:
 * - While fewer than half of the voters' clocks are wrong, at least one correct clock is at or
 *   ahead of channel time.
 * - Channel time is behind every correct clock only if at least half of the voters' clocks are
 *   wrong or unknown.
 * - In a joint configuration, the first invariant holds for both sets of voters.
 */
import { type ChannelConfig, TIMESTAMP_MS_MAX } from '@cairn/ledger';
import type { MemberId } from '@cairn/raft';
import { medianClock } from '@cairn/transport';
import type { PeerActivity, RaftGroup } from './peer-activity.ts';
import { confStateOf } from './raft-configuration.ts';

type VoterSets = readonly (readonly MemberId[])[];

export class ChannelTime {
  readonly #channel: RaftGroup;
  readonly #peers: PeerActivity;
  #leadsSinceMs = 0;
  #voters: { readonly config: ChannelConfig; readonly sets: VoterSets } | null = null;

  constructor(channel: RaftGroup, peers: PeerActivity) {
    this.#channel = channel;
    this.#peers = peers;
  }

  /** Channel time in Unix milliseconds, or null until the clocks of a majority are known. */
  get nowMs(): number | null {
    const medians = this.#voterSets.map((ids) => medianClock(ids.map((id) => this.#clockOf(id))));
    if (medians.includes(null)) return null;
    return Math.min(TIMESTAMP_MS_MAX, ...medians.map((median) => Math.floor(median!)));
  }

  /**
   * How far the latest committed block's timestamp is ahead of channel time, or 0 if it is not
   * ahead.
   */
  get aheadMs(): number {
    const { nowMs } = this;
    return nowMs === null ? 0 : Math.max(0, this.#channel.log.base.state.timestampMs - nowMs);
  }

  /** This orderer's clock minus channel time, or 0 while channel time is unknown. */
  get ownOffsetMs(): number {
    const { nowMs } = this;
    return nowMs === null ? 0 : this.#channel.clock.wallMs() - nowMs;
  }

  elected(): void {
    this.#leadsSinceMs = this.#channel.clock.monotonicMs();
  }

  /**
   * The timestamp for a new block, or null if the leader must wait. The leader always waits for the
   * clocks of a majority, and does so again after its own wall clock has jumped. For up to one
   * election timeout after its election, it also waits for the clocks of the other active voters.
   */
  get blockTimestampMs(): number | null {
    if (!this.#voterSets.every((ids) => this.#hasConfirmedMajority(ids))) return null;
    const leadsForMs = this.#channel.clock.monotonicMs() - this.#leadsSinceMs;
    const isNew = leadsForMs < this.#peers.electionTimeoutMs;
    const awaitsClock = (id: MemberId) => this.#clockOf(id) === null && this.#peers.isActive(id);
    return isNew && this.#voterSets.some((ids) => ids.some(awaitsClock)) ? null : this.nowMs;
  }

  #hasConfirmedMajority(ids: readonly MemberId[]): boolean {
    const { link, raft, nodes } = this.#channel;
    const confirmed = ids.filter((id) => {
      if (id === raft.id) return true;
      const name = nodes.nameOf(id);
      return name !== null && link.wallMsOf(name) !== null && !link.isClockUnconfirmed(name);
    });
    return confirmed.length > ids.length / 2;
  }

  #clockOf(id: MemberId): number | null {
    const { clock, link, raft, nodes } = this.#channel;
    if (id === raft.id) return clock.wallMs();
    const name = nodes.nameOf(id);
    return name === null ? null : link.wallMsOf(name);
  }

  /**
   * The voters: one set, or two in a joint configuration. Cached because each block reads it
   * several times.
   */
  get #voterSets(): VoterSets {
    const { config } = this.#channel.log;
    if (this.#voters?.config !== config) {
      const { voters, outgoing } = confStateOf(config);
      this.#voters = { config, sets: outgoing.length === 0 ? [voters] : [voters, outgoing] };
    }
    return this.#voters.sets;
  }
}
