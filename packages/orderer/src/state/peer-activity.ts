/**
 * Defines when a member of a channel is active, caught up and acknowledging. Promotion, leadership
 * transfers, the leader's guards, `info`, the metrics and the verdict all use these definitions.
 * Each is measured in time, so that none depends on the write rate or on a member's distance.
 *
 * Raft resets its own activity flags at every quorum check, so every member briefly looks inactive
 * afterwards. The sliding window used here has no such gap.
 */
import type { MemberId, Message, RaftCore } from '@cairn/raft';
import type { ChainLog } from '../blocks/chain-log.ts';
import type { ChannelBlocks } from '../blocks/channel-blocks.ts';
import type { KnownNodes } from '../blocks/known-nodes.ts';
import type { Clock } from '../ports.ts';
import { CommitHistory } from './commit-history.ts';
import type { ChannelLink } from './orderer-services.ts';
import { holdsForQuorum } from './raft-configuration.ts';

/** The part of `ChannelRecord` that describes the members and Raft's view of them. */
export interface RaftGroup {
  readonly clock: Clock;
  readonly link: ChannelLink;
  readonly raft: RaftCore;
  readonly log: ChainLog;
  readonly blocks: ChannelBlocks;
  readonly nodes: KnownNodes;
}

/**
 * This limit exceeds the number of voters in any channel. It bounds memory if an orderer sends
 * frames under many node ids.
 */
const TRACKED_MEMBERS_MAX = 64;
/** Work is stalled after this many election timeouts without progress, and at least as many seconds. */
const STALL_ELECTIONS = 5;

/**
 * Returns the number of election timeouts without a message after which a member is unreachable.
 * Without a leader, members exchange only vote messages, which can be two election timeouts apart,
 * and a member sends nothing while it writes its vote.
 */
const electionsUntilUnreachable = (electionsToWrite = 1): number => 1 + 2 * electionsToWrite;

export class PeerActivity {
  readonly #channel: RaftGroup;
  /**
   * Parallel arrays are cheaper than a map for a few members that are updated several times a
   * second.
   */
  readonly #members: MemberId[] = [];
  readonly #activeAtMs: number[] = [];
  /** When each member last acknowledged entries or became active again after a silence. */
  readonly #acknowledgedAtMs: number[] = [];

  readonly #commits: CommitHistory;
  /** When this orderer last heard from the leader or from a quorum. */
  #inContactAtMs: number;
  #wasCutOff = false;
  #electedAtMs: number | undefined;

  constructor(channel: RaftGroup) {
    this.#channel = channel;
    this.#commits = new CommitHistory(channel.raft.commit);
    this.#inContactAtMs = channel.clock.monotonicMs();
  }

  /** Call this whenever Raft may have advanced the commit index. */
  noteCommit(nowMs: number): void {
    this.#commits.record(this.#channel.raft.commit, nowMs, this.stallMs);
  }

  /** No member has had a reason to acknowledge anything to a new leader. */
  elected(): void {
    this.#electedAtMs = this.#channel.clock.monotonicMs();
    this.#acknowledgedAtMs.fill(this.#electedAtMs);
  }

  /**
   * Whether this orderer became the leader too recently to tell a silent member from a slower one.
   * Followers exchange no messages, so a new leader has heard only from those that elected it.
   */
  get isNewlyElected(): boolean {
    return this.#isRecent(this.#electedAtMs, this.electionTimeoutMs);
  }

  received(member: MemberId, nowMs: number): void {
    // After a pause, old messages arrive first, and must not hide it.
    this.#wasCutOff ||= this.#isCutOff(nowMs);
    let at = this.#members.indexOf(member);
    if (at < 0 && this.#members.length === TRACKED_MEMBERS_MAX) this.#members.length = 0;
    if (at < 0) at = this.#members.push(member) - 1;
    if (!this.isActive(member)) this.#acknowledgedAtMs[at] = nowMs;
    this.#activeAtMs[at] = nowMs;
    // The limit keeps the count of the voters off the path of most messages.
    const isDue = nowMs - this.#inContactAtMs > this.#channel.log.config.raft.tickMs;
    if (isDue && (member === this.#channel.raft.leader || this.#hasActiveQuorum()))
      this.#inContactAtMs = nowMs;
  }

  #hasActiveQuorum(): boolean {
    return holdsForQuorum(this.#channel.raft.conf, (id) => this.isActive(id));
  }

  /**
   * Returns whether the others may find this orderer unreachable, which a recovery requires. A sole
   * voter receives nothing, but is a quorum by itself.
   */
  #isCutOff(nowMs: number): boolean {
    const limitMs = electionsUntilUnreachable() * this.electionTimeoutMs;
    return nowMs - this.#inContactAtMs > limitMs && !this.#hasActiveQuorum();
  }

  /**
   * Whether this orderer has been without a quorum for long enough to miss a recovery, either now or
   * at any time since `forgetCutOff`.
   */
  get hasBeenCutOff(): boolean {
    return this.#wasCutOff || this.#isCutOff(this.#channel.clock.monotonicMs());
  }

  forgetCutOff(): void {
    this.#wasCutOff = false;
  }

  receivedMessage(message: Message, nowMs: number): void {
    const { type, from } = message;
    // On the leader, a vote request does not count as activity. Its sender is not following the
    // leader, and might be unable to read the leader's frames.
    if (type === 'vote' && this.#channel.raft.isLeader) return;
    this.received(from, nowMs);
    if (type !== 'appendResponse' || message.reject) return;
    this.#acknowledgedAtMs[this.#members.indexOf(from)] = nowMs;
  }

  /** The minimum time without a leader before a follower campaigns. */
  get electionTimeoutMs(): number {
    const { tickMs, electionTicks } = this.#channel.log.config.raft;
    return tickMs * electionTicks;
  }

  /** How long work may wait without any progress before it counts as stalled. */
  get stallMs(): number {
    return STALL_ELECTIONS * Math.max(1_000, this.electionTimeoutMs);
  }

  #isRecent(atMs: number | undefined, withinMs: number): boolean {
    return atMs !== undefined && this.#channel.clock.monotonicMs() - atMs <= withinMs;
  }

  /**
   * Returns whether a member was heard from within `timeouts` election timeouts. Always true for
   * this orderer.
   */
  isActive(member: MemberId, timeouts = 1): boolean {
    if (member === this.#channel.raft.id) return true;
    const activeAtMs = this.#activeAtMs[this.#members.indexOf(member)];
    return this.#isRecent(activeAtMs, timeouts * this.electionTimeoutMs);
  }

  /** Returns how many election timeouts a member may need to write something and report it. */
  electionsToWrite(member: MemberId): number {
    return this.#channel.link.diskSpeedOf(member) === 'slow' ? STALL_ELECTIONS : 1;
  }

  /**
   * On the leader, returns whether a member has acknowledged everything that was committed `timeouts`
   * election timeouts ago. A slow disk that keeps pace lags by a write, so it gets more time.
   */
  isCaughtUp(member: MemberId, timeouts = 1): boolean {
    const elections = Math.max(timeouts, this.electionsToWrite(member));
    return this.#hasCommitOf(member, elections * this.electionTimeoutMs);
  }

  /** On the leader, returns whether a member, which may be the leader itself, lags by `stallMs`. */
  isFarBehind(member: MemberId): boolean {
    return !this.#hasCommitOf(member, this.stallMs);
  }

  #hasCommitOf(member: MemberId, agoMs: number): boolean {
    const { raft, clock } = this.#channel;
    return raft.matchOf(member) >= this.#commits.commitAt(clock.monotonicMs() - agoMs);
  }

  /**
   * On the leader, returns false if a member's replication is stalled: either its disk hangs, or the
   * blocks or the acknowledgements do not arrive. A slow member still acknowledges.
   */
  isAcknowledging(member: MemberId): boolean {
    const acknowledgedAtMs = this.#acknowledgedAtMs[this.#members.indexOf(member)];
    return !this.isFarBehind(member) || this.#isRecent(acknowledgedAtMs, this.stallMs);
  }

  /** Returns whether a member is active and, as far as this orderer can tell, acknowledging. */
  takesPart(member: MemberId): boolean {
    const { raft } = this.#channel;
    if (!this.isActive(member)) return false;
    return member === raft.id || !raft.isLeader || this.isAcknowledging(member);
  }

  /** Number of participating voters in the applied configuration, including this orderer. */
  get activeVoters(): number {
    return this.#channel.raft.conf.voters.filter((id) => this.takesPart(id)).length;
  }

  /** Replaces `isActive` while there is no leader, and wherever a failover must not count. */
  isReachable(member: MemberId): boolean {
    return this.isActive(member, electionsUntilUnreachable(this.electionsToWrite(member)));
  }

  get reachableVoters(): number {
    return this.#channel.raft.conf.voters.filter((id) => this.isReachable(id)).length;
  }
}
