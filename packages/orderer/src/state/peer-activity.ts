/**
 * Tracks which other members are active and which are replicating. The leader's checks, `info` and
 * the metrics all use this one source.
 *
 * Raft resets its own activity flags at every quorum check, so every member briefly looks inactive
 * afterwards. The sliding window used here has no such gap.
 */
import type { MemberId, Message, RaftCore } from '@cairn/raft';
import type { ChainLog } from '../blocks/chain-log.ts';
import type { ChannelBlocks } from '../blocks/channel-blocks.ts';
import type { KnownNodes } from '../blocks/known-nodes.ts';
import type { Clock } from '../ports.ts';
import type { ChannelLink } from './orderer-services.ts';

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
/**
 * A member that is behind and acknowledges nothing for this many election timeouts is not
 * replicating: either its disk is stalled or the blocks are not reaching it.
 */
const ACK_TIMEOUT_ELECTIONS = 5;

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

  constructor(channel: RaftGroup) {
    this.#channel = channel;
  }

  received(member: MemberId, nowMs: number): void {
    let at = this.#members.indexOf(member);
    if (at < 0 && this.#members.length === TRACKED_MEMBERS_MAX) this.#members.length = 0;
    if (at < 0) at = this.#members.push(member) - 1;
    if (!this.isActive(member)) this.#acknowledgedAtMs[at] = nowMs;
    this.#activeAtMs[at] = nowMs;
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

  #isRecent(atMs: number | undefined, timeouts: number): boolean {
    const { clock } = this.#channel;
    return atMs !== undefined && clock.monotonicMs() - atMs <= timeouts * this.electionTimeoutMs;
  }

  /**
   * Returns whether a member was heard from within `timeouts` election timeouts. Always true for
   * this orderer.
   */
  isActive(member: MemberId, timeouts = 1): boolean {
    if (member === this.#channel.raft.id) return true;
    return this.#isRecent(this.#activeAtMs[this.#members.indexOf(member)], timeouts);
  }

  /**
   * Returns whether a member is active. On the leader, the member must also be caught up or
   * acknowledging entries.
   */
  takesPart(member: MemberId): boolean {
    const { raft } = this.#channel;
    if (!this.isActive(member)) return false;
    if (member === raft.id || !raft.isLeader) return true;
    const { progress, commit } = raft.status;
    const match = progress.find(({ id }) => id === member)?.match ?? 0;
    const acknowledgedAtMs = this.#acknowledgedAtMs[this.#members.indexOf(member)];
    return match >= commit || this.#isRecent(acknowledgedAtMs, ACK_TIMEOUT_ELECTIONS);
  }

  /** Number of participating voters in the applied configuration, including this orderer. */
  get activeVoters(): number {
    return this.#channel.raft.status.conf.voters.filter((id) => this.takesPart(id)).length;
  }

  /**
   * Number of reachable voters. This uses a longer activity window because, without a leader,
   * members exchange only vote messages, which can be two election timeouts apart.
   */
  get reachableVoters(): number {
    return this.#channel.raft.status.conf.voters.filter((id) => this.isActive(id, 3)).length;
  }
}
