/**
 * Provides this orderer's verdict on each channel, and sends its reports to the other members.
 *
 * Invariant: health is advice. This folder only reads the channels, and never wakes one. Its results
 * reach only the metrics, `info` replies and the monitors of other orderers, and can send a stream's
 * reader to another member.
 */
import type { ChannelConfig } from '@cairn/ledger';
import { getOrCreate } from '@cairn/platform';
import {
  type ChannelHealth,
  CLOCK_SKEW_MS_MAX,
  type ProblemCode,
  type Verdict,
} from '@cairn/transport';
import type { Channel } from '../../channel/channel.ts';
import type { EncodedHealthReport } from '../../frames/index.ts';
import type { Pruner } from '../../maintenance/pruning/pruner.ts';
import { SUMMARY_INTERVAL_MS } from '../../peers/health-summaries.ts';
import type { OrdererRecord } from '../../peers/orderer-record.ts';
import type { Peer } from '../../peers/peer.ts';
import type { Peers } from '../../peers/peers.ts';
import type { ChannelProblem } from '../../state/problem.ts';
import { assessAsFollower, assessUnobserved, followerReport } from './follower-view.ts';
import { assessAsLeader } from './leader-view.ts';
import { type MemberView, problem, stoppedCodes } from './member-view.ts';
import { LeaderTrends } from './trends.ts';

const SAMPLE_INTERVAL_MS_MIN = 1_000;
/** Many channels are sampled less often, which bounds the CPU time of an idle orderer. */
const SAMPLE_INTERVAL_MS_PER_CHANNEL = 4;
const DISK_LOW_BYTES = 512 * 1024 * 1024;

export interface HealthReading {
  readonly health: ChannelHealth;
  /** The Unix time at which this orderer first gave the current verdict. */
  readonly sinceMs: number;
}

interface Tracked {
  verdict: Verdict | null;
  sinceMs: number;
  trends: LeaderTrends | null;
  report: EncodedHealthReport | null;
  config: ChannelConfig | null;
  /** The members and nodes of `config`, each listed once. */
  participants: readonly { readonly name: string }[];
}

export class HealthMonitor {
  readonly #orderer;
  readonly #peers: Peers;
  readonly #pruner: Pruner;
  readonly #tracked = new WeakMap<Channel, Tracked>();
  readonly #startedAtMs: number;
  #sampledAtMs = Number.NEGATIVE_INFINITY;
  #leads = 0;

  constructor(
    orderer: Pick<
      OrdererRecord,
      | 'ordererName'
      | 'ports'
      | 'spread'
      | 'diskReserve'
      | 'diskWatch'
      | 'healthSummaries'
      | 'channels'
    >,
    peers: Peers,
    pruner: Pruner,
  ) {
    this.#orderer = orderer;
    this.#peers = peers;
    this.#pruner = pruner;
    this.#startedAtMs = orderer.ports.clock.wallMs();
  }

  /** Returns null if the channel, or this orderer's membership, was removed. */
  read(channel: Channel): HealthReading | null {
    const tracked = this.#track(channel);
    const nowMs = this.#orderer.ports.clock.monotonicMs();
    const view = this.#observe(channel, this.#peersOf(channel, tracked), this.#diskCodes(), nowMs);
    const health = this.#assess(view, tracked);
    return health && { health, sinceMs: tracked.sinceMs };
  }

  /**
   * Whether the leader seems to receive nothing from this follower. It then sends heartbeats, but
   * stops sending blocks, and only its missing report distinguishes that from an idle channel.
   */
  isUnheard(channel: Channel): boolean {
    const { isLeader, leaderName, leader, config } = channel;
    if (isLeader || leaderName === null || config.removed === true) return false;
    if ((leader.knownForMs ?? 0) <= SUMMARY_INTERVAL_MS) return false;
    const { table, versions } = this.#peers;
    const peer = table.of(channel, leaderName);
    if (peer === null || !versions.canExchange(peer, 'frames.health')) return false;
    const { healthSummaries, ports } = this.#orderer;
    return healthSummaries.reportOf(peer, channel, ports.clock.monotonicMs()) === undefined;
  }

  readUnopened(why: ChannelProblem): HealthReading {
    const problems = stoppedCodes(why).map((code) => problem(code, this.#orderer.ordererName));
    return { health: assessUnobserved(null, problems), sinceMs: this.#startedAtMs };
  }

  /** Without a copy, this orderer cannot observe the voters, so its verdict is `unknown`. */
  readMissing(): HealthReading {
    const problems = [problem('DATA_LOST', this.#orderer.ordererName)];
    return { health: assessUnobserved(null, problems), sinceMs: this.#startedAtMs };
  }

  tick(): void {
    const { ports, spread, healthSummaries } = this.#orderer;
    const nowMs = ports.clock.monotonicMs();
    const channels = this.#orderer.channels();
    const scaledMs = Math.min(
      SUMMARY_INTERVAL_MS,
      channels.length * SAMPLE_INTERVAL_MS_PER_CHANNEL,
    );
    // A new leader reports early, because its followers have no verdict until then.
    const intervalMs =
      spread.leads === this.#leads ? Math.max(SAMPLE_INTERVAL_MS_MIN, scaledMs) : scaledMs / 4;
    if (nowMs - this.#sampledAtMs < intervalMs) return;
    this.#sampledAtMs = nowMs;
    this.#leads = spread.leads;
    healthSummaries.sendDue(this.#sample(channels, nowMs), nowMs, (to, summary) =>
      this.#peers.outbound.sendHealth(to, summary),
    );
  }

  /** Updates the trends, and returns the summary for each peer. */
  #sample(channels: readonly Channel[], nowMs: number) {
    const summaries = new Map<Peer, EncodedHealthReport[]>();
    const diskCodes = this.#diskCodes();
    for (const channel of channels) {
      const tracked = this.#track(channel);
      tracked.trends?.sample(nowMs);
      const peers = this.#peersOf(channel, tracked);
      const view = this.#observe(channel, peers, diskCodes, nowMs);
      const health = this.#assess(view, tracked);
      const reported =
        health === null || tracked.trends !== null ? health : followerReport(view, health);
      if (reported === null) continue;
      const { channelId, term } = channel;
      const json = JSON.stringify(reported);
      if (tracked.report?.json !== json || tracked.report.term !== term)
        tracked.report = { channelId, term, json };
      for (const peer of peers) getOrCreate(summaries, peer, () => []).push(tracked.report);
    }
    return summaries;
  }

  #track(channel: Channel): Tracked {
    let tracked = this.#tracked.get(channel);
    if (tracked === undefined) {
      tracked = {
        verdict: null,
        sinceMs: 0,
        trends: null,
        report: null,
        config: null,
        participants: [],
      };
      this.#tracked.set(channel, tracked);
    }
    if (channel.isLeader && channel.takesPart) tracked.trends ??= new LeaderTrends(channel);
    else tracked.trends = null;
    return tracked;
  }

  #peersOf(channel: Channel, tracked: Tracked): readonly Peer[] {
    const { config, leaderName } = channel;
    if (tracked.config !== config) {
      const names = new Set([...config.members, ...config.nodes].map(({ name }) => name));
      tracked.config = config;
      tracked.participants = Array.from(names, (name) => ({ name }));
    }
    const { participants } = tracked;
    // A member that is replaying the history may not have reached the block that added its leader.
    const isListed = leaderName === null || participants.some(({ name }) => name === leaderName);
    return this.#peers.table.othersIn(
      channel,
      isListed ? participants : [...participants, { name: leaderName }],
    );
  }

  #diskCodes(): readonly ProblemCode[] {
    const { diskReserve, diskWatch } = this.#orderer;
    const codes: ProblemCode[] = diskWatch.isSlow ? ['DISK_SLOW'] : [];
    if (diskReserve.isLow) codes.push('DISK_FULL');
    else if (diskReserve.roomBytes < DISK_LOW_BYTES) codes.push('DISK_LOW');
    return codes;
  }

  #observe(
    channel: Channel,
    peers: readonly Peer[],
    diskCodes: readonly ProblemCode[],
    nowMs: number,
  ): MemberView {
    const { ordererName: self, diskReserve, healthSummaries } = this.#orderer;
    const codes = [...diskCodes];
    const damage = channel.repair.problem?.code;
    if (channel.state === 'failed') codes.push(...stoppedCodes(channel.problem));
    else if (damage === 'DATA_DAMAGED' || damage === 'DATA_UNVERIFIED') codes.push(damage);
    if (channel.rejectedBlock !== null) codes.push('BLOCK_REJECTED');
    if (this.#pruner.of(channel)?.staying !== undefined) codes.push('OLD_BLOCKS_STAY');
    if (Math.abs(channel.time.ownOffsetMs) > CLOCK_SKEW_MS_MAX) codes.push('CLOCK_OFF');
    const others = peers.map((peer) => {
      const { name, silentSeconds, isHeard } = peer;
      const report = isHeard ? healthSummaries.reportOf(peer, channel, nowMs) : undefined;
      return { name, silentSeconds, isHeard, isDiskFull: diskReserve.isLowAt(peer.id), report };
    });
    const own = codes.map((code) => problem(code, self));
    const { isFenced, unapproved } = channel.fence;
    const ignored = isFenced ? [] : unapproved.ignored;
    if (ignored.length > 0) own.push(problem('RECOVERY_IGNORED', ...ignored));
    return { channel, self, own, others };
  }

  #assess(view: MemberView, tracked: Tracked): ChannelHealth | null {
    const { bus, memberBus, clock } = this.#orderer.ports;
    const { membership, config, fence } = view.channel;
    if (config.removed === true || !(membership.isCurrent || membership.isJoining)) return null;
    let health: ChannelHealth;
    if (!bus.connected || !memberBus.connected) {
      health = assessUnobserved(null, [problem('NATS_DISCONNECTED', view.self), ...view.own]);
    } else if (!fence.isFenced && fence.unapproved.ignoredBy.length > 0) {
      // This copy's leader and voters are not those of the channel.
      health = assessUnobserved(null, [problem('RECOVERY_IGNORED', view.self), ...view.own]);
    } else if (tracked.trends === null) health = assessAsFollower(view);
    else health = assessAsLeader(view, tracked.trends);
    if (health.verdict !== tracked.verdict) tracked.sinceMs = clock.wallMs();
    tracked.verdict = health.verdict;
    return health;
  }
}
