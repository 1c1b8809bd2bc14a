/**
 * Lets leaders invite orderers that have no Raft node in a channel yet, and tells removed orderers
 * about their removal.
 *
 * An unresponsive member might be newly added, might have lost its data directory, or might be
 * down. The leader invites it in every case, and `membership/join-requests.ts` handles its reply.
 *
 * An orderer that was removed while it was down still requests votes, and is told of its removal in
 * reply. It then stops serving the shared read subjects until it knows a leader, because the
 * remaining members might have more blocks. A non-voting orderer requests no votes, so it queries
 * the members for their commit position instead.
 *
 * An orderer whose data for a channel is unusable starts a new copy and rejoins, but only if the
 * leader keeps inviting it. The leader does so only while the responding members form a quorum that
 * holds every committed block, because a member of release 0.7 then deletes its data immediately.
 */
import { nodeOf, nodeSigningBytes } from '@cairn/ledger';
import type { MemberId } from '@cairn/raft';
import type { Channel } from '../channel/channel.ts';
import { isDataLost } from '../state/problem.ts';
import type { JoiningOrderer, NoticeSender } from './joining-orderer.ts';

/** Interval between invitations, in 100 ms ticks. */
const INVITATION_INTERVAL_TICKS = 10;
/**
 * The number of consecutive invitations required before this orderer replaces its data and rejoins.
 * Sending this many takes longer than a leader can last without a quorum, so a deposed leader
 * cannot trigger a rejoin.
 */
const INVITATIONS_TO_REJOIN = 5;
const INVITATION_GAP_MS_MAX = 3_000;

interface InvitationSeries {
  readonly from: string;
  readonly atMs: number;
  readonly count: number;
}

const mayHaveMissedRemoval = ({ membership }: Channel): boolean =>
  membership.awaitsInvitation ||
  membership.isJoinStalled ||
  (membership.isLearnerWithoutLeader && membership.isCurrent);

export class Invitations {
  readonly #orderer: JoiningOrderer;
  readonly #outbound: NoticeSender;
  #ticks = 0;
  /**
   * Channels that have replied in this tick. Signing a reply to every frame of a flood would be too
   * expensive.
   */
  readonly #replied = new Set<Channel>();
  /** The current series of consecutive invitations, by channel name. */
  readonly #invited = new Map<string, InvitationSeries>();

  constructor(orderer: JoiningOrderer, outbound: NoticeSender) {
    this.#orderer = orderer;
    this.#outbound = outbound;
  }

  tick(): void {
    this.#replied.clear();
    this.#ticks += 1;
    if (this.#ticks % INVITATION_INTERVAL_TICKS !== 0) return;
    for (const channel of this.#orderer.channels()) {
      const { membership } = channel;
      membership.checkLeader();
      if (channel.isLeader) this.#inviteTo(channel);
      else if (mayHaveMissedRemoval(channel)) this.#queryAll(channel);
    }
  }

  /**
   * Queries every node for its commit position. The nodes reply if this orderer is still a member,
   * and otherwise tell it that it was removed.
   */
  #queryAll(channel: Channel): void {
    if (channel.membership.isKeyUnlisted) return;
    const query = { kind: 'question', index: channel.statusSummary.applied } as const;
    // The nodes of a half-replayed configuration may all have been replaced.
    for (const { name, id } of [...channel.config.nodes, ...channel.nodes.unconfirmed]) {
      if (name === this.#orderer.ordererName) continue;
      this.#outbound.sendCommitNotice(channel, id as MemberId, query);
    }
  }

  #inviteTo(channel: Channel): void {
    const { ordererName } = this.#orderer;
    // Do not invite anyone to a removed channel, where an unresponsive member has simply left
    // already.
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
   * Replies to an invitation from the leader `from`. `replaced` is the node that the leader has on
   * record for this member. If that is the node of this data directory, no reply is needed,
   * because the leader has merely not received its messages yet. The two differ if, for example,
   * this orderer was removed and added again while it was down, so that the local log still lists
   * an older node.
   */
  received(channel: Channel, from: string, replaced: number): void {
    this.receivedForUnopened(channel.name, from);
    const own = channel.membership.nodeNamed(this.#orderer.ordererName);
    const isThisNode = channel.membership.isNamed && own === replaced;
    if (isThisNode || this.#replied.has(channel)) return;
    this.#replied.add(channel);
    const { signer } = this.#orderer;
    const { directory } = channel.membership;
    const signature = signer.sign(nodeSigningBytes(channel.channelId, { replaced, directory }));
    this.#outbound.notify(channel, from, { kind: 'joinRequest', replaced, signature });
  }

  /** Replaces unusable data after enough consecutive invitations from the same leader. */
  receivedForUnopened(channel: string, from: string): void {
    const { ports, problemOf, bootstrap } = this.#orderer;
    if (!isDataLost(problemOf(channel))) return;
    const atMs = ports.clock.monotonicMs();
    const before = this.#invited.get(channel);
    const isNext = before?.from === from && atMs - before.atMs <= INVITATION_GAP_MS_MAX;
    const count = isNext ? before.count + 1 : 1;
    this.#invited.set(channel, { from, atMs, count });
    if (count < INVITATIONS_TO_REJOIN) return;
    this.#invited.delete(channel);
    bootstrap.renew(channel, from);
  }
}
