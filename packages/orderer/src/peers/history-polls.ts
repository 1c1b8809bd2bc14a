/**
 * Periodically checks the members that may have continued with a recovery
 * (`channel/history-checks.ts`).
 *
 * A member that is out of step with this orderer is polled every second. A follower also polls the
 * other followers, because it may reach a member that its leader cannot. That poll runs in every
 * healthy cluster, so it is slower, and spreads the channels over a minute. It reaches every peer in at
 * least one channel, so that the round trip to a peer is known before the peer falls silent.
 *
 * An orderer that is down is silent in all of its channels. Until it responds, each poll therefore
 * queries it for only one channel.
 */
import { getOrCreate } from '@cairn/platform';
import type { Channel } from '../channel/channel.ts';
import type { HistoryChecks } from '../channel/history-checks.ts';
import type { OrdererRecord } from './orderer-record.ts';
import type { Peer } from './peer.ts';
import type { PeerTable } from './peer-table.ts';

export interface PollSchedule {
  /** In 100 ms ticks. */
  readonly intervalTicks: number;
  /** The number of polls over which a peer's channels are spread. */
  readonly pollsPerCycle: number;
  /** Whether a peer that `membersOf` never lists is still polled in one channel. */
  coversAnyway(peer: Peer): boolean;
  membersOf(checks: HistoryChecks): readonly string[];
  /** Whether to poll the other side of an unapproved recovery, which need not be a member. */
  readonly coversDisputes: boolean;
}

export const OUT_OF_STEP_POLLS: PollSchedule = {
  intervalTicks: 10,
  pollsPerCycle: 1,
  coversAnyway: (peer) => peer.needsRoundTrips,
  membersOf: (checks) => checks.membersOutOfStep,
  coversDisputes: true,
};

export const FOLLOWER_POLLS: PollSchedule = {
  intervalTicks: 30,
  pollsPerCycle: 20,
  coversAnyway: () => true,
  membersOf: (checks) => checks.otherFollowers,
  coversDisputes: false,
};

/** An overloaded member also falls silent, and must not get a request for every channel. */
const CHANNELS_PER_POLL_MAX = 32;

/** A removed orderer does not act for the channel, and may keep its copy forever. */
const isPolled = ({ membership, config }: Channel): boolean =>
  config.removed !== true && (membership.isInMembers || membership.isJoining);

export class HistoryPolls {
  readonly #orderer;
  readonly #table: PeerTable;
  readonly #schedule: PollSchedule;
  #ticks = 0;

  constructor(orderer: Pick<OrdererRecord, 'channels'>, table: PeerTable, schedule: PollSchedule) {
    this.#orderer = orderer;
    this.#table = table;
    this.#schedule = schedule;
  }

  tick(): void {
    const { intervalTicks, pollsPerCycle } = this.#schedule;
    this.#ticks += 1;
    if (this.#ticks % intervalTicks !== 0) return;
    if (this.#schedule.coversDisputes)
      for (const { fence } of this.#orderer.channels()) fence.unapproved.recheck();
    const round = this.#ticks / intervalTicks;
    for (const [peer, channels] of this.#channelsByPeer()) {
      const share = Math.ceil(channels.length / pollsPerCycle);
      const count = Math.min(share, peer.isSilent ? 1 : CHANNELS_PER_POLL_MAX);
      for (let at = round * count; at < (round + 1) * count; at++)
        channels[at % channels.length]!.fence.checks.check(peer.name);
    }
  }

  #channelsByPeer(): Map<Peer, Channel[]> {
    const byPeer = new Map<Peer, Channel[]>();
    const channels = this.#orderer.channels().filter(isPolled);
    for (const channel of channels) {
      for (const name of this.#schedule.membersOf(channel.fence.checks)) {
        const peer = this.#table.of(channel, name);
        if (peer !== null) getOrCreate(byPeer, peer, () => []).push(channel);
      }
    }
    for (const channel of channels) {
      for (const peer of this.#table.othersIn(channel, channel.config.members))
        if (!byPeer.has(peer) && this.#schedule.coversAnyway(peer)) byPeer.set(peer, [channel]);
    }
    return byPeer;
  }
}
