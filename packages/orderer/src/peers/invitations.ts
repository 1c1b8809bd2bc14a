/**
 * Connects leaders with orderers that have no node, and tells removed orderers about their removal.
 *
 * A silent member may be newly added, may have lost its data directory, or may be down. The leader
 * invites it in every case, and `channel/joining.ts` handles its reply.
 *
 * An orderer that was removed while it was down still requests votes, and is told of its removal in
 * reply. Until it knows a leader, it then leaves shared reads to the members, which may have more
 * blocks. A non-voting orderer requests no votes, so it sends a commit query instead.
 *
 * An orderer whose data for a channel is unusable discards the data and rejoins, but only if the
 * leader keeps inviting it. The leader does so only while a quorum without any of the silent
 * members holds every committed block. Otherwise the damaged data may be the last copy, and is
 * kept.
 */
import { nodeOf, nodeSigningBytes } from '@cairn/ledger';
import type { MemberId } from '@cairn/raft';
import type { Channel } from '../channel/channel.ts';
import { isDataLost } from '../record/problem.ts';
import type { OrdererRecord } from './orderer-record.ts';
import type { Outbound } from './outbound.ts';

/** Interval between invitations, in 100 ms ticks. */
const EVERY_TICKS = 10;
/**
 * The number of consecutive invitations required before rejoining. Together they take longer than a
 * leader can remain in office without a quorum.
 */
const INVITATIONS_TO_REJOIN = 5;
const PAUSE_MS_MAX = 3_000;

interface Invited {
  readonly from: string;
  readonly atMs: number;
  readonly count: number;
}

export class Invitations {
  readonly #orderer: OrdererRecord;
  readonly #outbound: Outbound;
  #ticks = 0;
  /**
   * Channels answered in this tick. Signing a reply to every frame of a flood would be too
   * expensive.
   */
  readonly #answered = new Set<Channel>();
  /** The current run of invitations, by channel name. */
  readonly #invited = new Map<string, Invited>();

  constructor(orderer: OrdererRecord, outbound: Outbound) {
    this.#orderer = orderer;
    this.#outbound = outbound;
  }

  tick(): void {
    this.#answered.clear();
    this.#ticks += 1;
    if (this.#ticks % EVERY_TICKS !== 0) return;
    for (const channel of this.#orderer.channels()) {
      if (channel.isLeader) this.#inviteTo(channel);
      else if (channel.awaitsInvitation) this.#askAll(channel);
    }
  }

  /**
   * Sends a commit query to every node. If this orderer is still a member, it gets an answer.
   * Otherwise, it is told that it was removed.
   */
  #askAll(channel: Channel): void {
    const question = { kind: 'question', index: channel.standing.applied } as const;
    for (const { name, id } of channel.config.nodes) {
      if (name === this.#orderer.ordererName) continue;
      this.#outbound.sendCommitNotice(channel, id as MemberId, question);
    }
  }

  #inviteTo(channel: Channel): void {
    const { ordererName } = this.#orderer;
    // In a removed channel, a silent member is one that has already left.
    if (channel.config.removed || !channel.quorum.isSafeWithoutSilentMembers) return;
    for (const { name } of channel.config.members) {
      const replaced = nodeOf(channel.config, name)?.id ?? 0;
      const isHeard = replaced !== 0 && channel.peers.isActive(replaced as MemberId);
      if (name !== ordererName && !isHeard)
        this.#outbound.notify(channel, name, { kind: 'invitation', replaced });
    }
  }

  /**
   * Handles a frame from a data directory that belongs to no node. Tells the sender that it was
   * removed, unless the sender is a member that is about to be invited.
   */
  notifyIfRemoved(channel: Channel, from: string): void {
    const isMember = channel.config.members.some(({ name }) => name === from);
    if (isMember || !channel.membership.isMember) return;
    this.#outbound.notify(channel, from, { kind: 'removed', block: channel.configAt.number });
  }

  /**
   * Answers an invitation from the leader `from`. `replaced` is the node that the leader has on
   * record for this member. If `replaced` is this data directory's own node, no answer is needed:
   * the leader has not received this node's messages yet. If this orderer was removed and added
   * again while it was down, the local log still lists an older node.
   */
  received(channel: Channel, from: string, replaced: number): void {
    this.receivedForData(channel.name, from);
    const own = channel.membership.nodeNamed(this.#orderer.ordererName);
    const isThisNode = channel.membership.isNamed && own === replaced;
    if (isThisNode || this.#answered.has(channel)) return;
    this.#answered.add(channel);
    const { signer } = this.#orderer;
    const { directory } = channel.membership;
    const signature = signer.sign(nodeSigningBytes(channel.channelId, { replaced, directory }));
    this.#outbound.notify(channel, from, { kind: 'joinRequest', replaced, signature });
  }

  /** Discards unusable data after enough consecutive invitations from the same leader. */
  receivedForData(channel: string, from: string): void {
    const { ports, problemOf, bootstrap } = this.#orderer;
    if (!isDataLost(problemOf(channel))) return;
    const atMs = ports.clock.monotonicMs();
    const before = this.#invited.get(channel);
    const isNext = before?.from === from && atMs - before.atMs <= PAUSE_MS_MAX;
    const count = isNext ? before.count + 1 : 1;
    this.#invited.set(channel, { from, atMs, count });
    if (count < INVITATIONS_TO_REJOIN) return;
    this.#invited.delete(channel);
    bootstrap.renew(channel, from);
  }
}
