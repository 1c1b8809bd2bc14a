/**
 * Decides whether and when to send a message to another orderer. Appends, heartbeats and tree heads
 * are sent at the end of a processing pass, and all other messages immediately. `publisher.ts`
 * publishes the frames on the bus.
 *
 * If a peer is not ready to accept a message, a vote is held for at most two ticks
 * (`held-votes.ts`) and an acknowledgement is dropped. An identical append for several members is
 * sent as one multicast frame. If the members read different frame versions, each gets its own
 * frame, because the multicast subject also reaches those that read only the older version.
 */

import { getOrCreate } from '@cairn/platform';
import type { Index, MemberId, Message } from '@cairn/raft';
import type { Channel } from '../channel/channel.ts';
import {
  type CommitNotice,
  type EncodedHealthReport,
  encodeCommitNotice,
  encodeHeads,
  encodeHealth,
  encodeMemberNotice,
  encodeRaftMessage,
  encodeTraceNotice,
  type FrameOrigin,
  frameMembersMax,
  type Head,
  type MemberNotice,
  type TraceNotice,
} from '../frames/index.ts';
import {
  type AcceptedAppend,
  type AcknowledgementSeal,
  isAcknowledgement,
} from '../joining/acknowledgements.ts';
import type { Starts } from '../joining/starts.ts';
import { type Append, Appends } from './appends.ts';
import { HeartbeatSender } from './heartbeat-sender.ts';
import { HeldVotes, isPromise, isVote } from './held-votes.ts';
import type { OrdererRecord } from './orderer-record.ts';
import type { Peer } from './peer.ts';
import type { PeerTable } from './peer-table.ts';
import type { PeerVersions } from './peer-versions.ts';
import { Publisher } from './publisher.ts';

export interface OutboundDependencies {
  readonly versions: PeerVersions;
  readonly table: PeerTable;
  readonly starts: Pick<Starts<Peer>, 'marksFor' | 'mayPromise'>;
  readonly seal: AcknowledgementSeal;
}

export class Outbound {
  readonly heartbeats: HeartbeatSender;
  readonly #orderer;
  readonly #deps: OutboundDependencies;
  readonly #publisher: Publisher;
  readonly #appends: Appends;
  readonly #heldVotes: HeldVotes;
  /** Queued tree heads by receiver. */
  readonly #heads = new Map<Peer, Head[]>();
  /** Notices sent in this tick. */
  readonly #notified = new Set<string>();

  constructor(
    orderer: Pick<
      OrdererRecord,
      | 'ordererName'
      | 'ports'
      | 'subjects'
      | 'store'
      | 'turns'
      | 'traffic'
      | 'crypto'
      | 'diskReserve'
      | 'diskWatch'
      | 'spread'
    >,
    deps: OutboundDependencies,
  ) {
    this.#orderer = orderer;
    this.#deps = deps;
    const { clock, memberBus } = orderer.ports;
    this.#publisher = new Publisher(orderer, deps.versions);
    this.heartbeats = new HeartbeatSender(orderer, this.#publisher, deps);
    this.#heldVotes = new HeldVotes(clock);
    this.#appends = new Appends(clock, (late) => {
      for (const append of late) this.#publishAppend(append);
      memberBus.flush();
    });
  }

  send(channel: Channel, message: Message): void {
    const to = this.#peerOf(channel, message.to);
    if (to === null) return;
    if (this.#mustWait(to, message)) {
      if (isVote(message)) this.#heldVotes.add(to, channel, message);
    } else if (message.type === 'heartbeat' || message.type === 'heartbeatResponse') {
      const { channelId, membership } = channel;
      this.heartbeats.add(to, channel, { channelId, node: membership.idInFrames, ...message });
    } else if (message.type === 'append') {
      this.#appends.add(channel, message);
    } else {
      const origin = originOf(channel);
      const seal = isAcknowledgement(message) ? { seal: this.#sealOf(origin, message) } : {};
      this.#publisher.toMember(to, channel, message.type, encodeRaftMessage(origin, message, seal));
    }
  }

  #sealOf(
    { channelId, directory }: FrameOrigin,
    { from: member, term, index }: AcceptedAppend,
  ): Uint8Array {
    return this.#deps.seal.of(channelId, { directory, member, term, index });
  }

  /**
   * Returns the peer for a node. Counts a drop and returns null if no known configuration lists it.
   */
  #peerOf(channel: Channel, member: MemberId): Peer | null {
    const name = channel.nodes.nameOf(member);
    const peer = name === null ? null : this.#deps.table.of(channel, name);
    if (peer === null) this.#orderer.traffic.drop('unknownMember');
    return peer;
  }

  /**
   * Returns whether the peer's state (`peer.ts`) requires a message to wait. A peer that has not
   * completed the handshake would drop votes, which Raft does not retransmit.
   */
  #mustWait(to: Peer, message: Message): boolean {
    if (isPromise(message) && !this.#deps.starts.mayPromise(to)) return true;
    return isVote(message) && to.state === 'new';
  }

  /**
   * Called when a peer's state changes. Sends its held votes, or holds them again if it is still
   * not ready. `wasRunning` is true if the peer's process started before this one.
   */
  release(to: Peer, wasRunning: boolean): void {
    for (const { channel, message } of this.#heldVotes.take(to, wasRunning))
      this.send(channel, message);
  }

  sendHeartbeat(channel: Channel, member: MemberId, commit: Index): void {
    const to = this.#peerOf(channel, member);
    if (to === null) return;
    const { channelId, membership, term } = channel;
    const { idInFrames: node } = membership;
    const heartbeat = { type: 'heartbeat', channelId, node, term, commit, probe: 0 } as const;
    this.heartbeats.add(to, channel, heartbeat);
  }

  /** Queues a tree head. The next `flush` sends it together with those of other channels. */
  addHead(channel: Channel, to: string, head: Head): void {
    const peer = this.#deps.table.of(channel, to);
    const { membership } = channel;
    if (peer === null || membership.isKeyUnlisted || mayBeRetired(peer, channel)) return;
    if (peer.isHeard || membership.isParticipating)
      getOrCreate(this.#heads, peer, () => []).push(head);
  }

  /** Sends a health summary, or returns false if the peer would not understand or receive it. */
  sendHealth(to: Peer, reports: readonly EncodedHealthReport[]): boolean {
    if (!this.#deps.versions.canExchange(to, 'frames.health')) return false;
    const { store, ports } = this.#orderer;
    if (!ports.memberBus.connected) return false;
    for (const frame of encodeHealth(store.directory, reports, this.#publisher.frameBytesMax(1))) {
      this.#publisher.toOrderer(to, 'health', frame);
    }
    return true;
  }

  /**
   * Sends a notice, at most once per tick for each member and kind, so that a flood of frames
   * cannot cause a flood of notices.
   */
  notify(channel: Channel, to: string, notice: MemberNotice): void {
    const peer = this.#deps.table.of(channel, to);
    if (peer === null || !this.#isFirst(channel, to, notice.kind)) return;
    this.#publisher.toMember(
      peer,
      channel,
      'notice',
      encodeMemberNotice(originOf(channel), notice),
    );
  }

  /** Sends at most one query and one reply per tick to each member. */
  sendCommitNotice(channel: Channel, to: MemberId, notice: CommitNotice): void {
    const peer = this.#isFirst(channel, to, notice.kind) ? this.#peerOf(channel, to) : null;
    if (peer === null || mayBeRetired(peer, channel)) return;
    this.#publisher.toMember(
      peer,
      channel,
      'commit',
      encodeCommitNotice(originOf(channel), notice),
    );
  }

  #isFirst({ name }: Channel, to: string | MemberId, kind: string): boolean {
    const key = `${name}/${to}/${kind}`;
    const isFirst = !this.#notified.has(key);
    this.#notified.add(key);
    return isFirst;
  }

  /**
   * Sends a trace notice to every other member. It affects only logging, so losing it is harmless.
   */
  sendTraceNotice(channel: Channel, notice: TraceNotice): void {
    const bytes = encodeTraceNotice(originOf(channel), notice);
    for (const peer of this.#othersIn(channel))
      this.#publisher.toMember(peer, channel, 'trace', bytes);
  }

  #othersIn(channel: Channel): readonly Peer[] {
    return this.#deps.table.othersIn(channel, channel.config.members);
  }

  tick(): void {
    this.#notified.clear();
    this.heartbeats.tick();
    this.#heldVotes.tick();
  }

  /**
   * Ends a processing pass: publishes the collected appends and heartbeats, and flushes the socket.
   */
  flush(): void {
    for (const append of this.#appends.take()) this.#publishAppend(append);
    this.heartbeats.flush();
    if (this.#heads.size > 0) this.#publishHeads();
    this.#orderer.ports.memberBus.flush();
  }

  #publishAppend({ channel, message, members }: Append): void {
    const origin = originOf(channel);
    // A multicast frame also reaches members that it is not addressed to, so all members must be
    // able to read it.
    const version =
      members.length === 1 ? null : this.#deps.versions.versionForAll(this.#othersIn(channel));
    const frame = version === null ? encodeRaftMessage(origin, message) : null;
    for (let at = 0; at < members.length; at += frameMembersMax) {
      const group = members.slice(at, at + frameMembersMax);
      const receivers = group
        .map((member) => this.#peerOf(channel, member))
        .filter((peer) => peer !== null);
      if (version === null || receivers.length < group.length) {
        const own = frame ?? encodeRaftMessage(origin, message);
        for (const peer of receivers) this.#publisher.toMember(peer, channel, message.type, own);
        continue;
      }
      const common = encodeRaftMessage(origin, message, { members: group });
      this.#publisher.toMembers(receivers, channel, version, common);
    }
  }

  #publishHeads(): void {
    const { directory } = this.#orderer.store;
    for (const [to, heads] of this.#heads) {
      for (const frame of encodeHeads(directory, heads, this.#publisher.frameBytesMax(1))) {
        this.#publisher.toOrderer(to, 'heads', frame);
      }
    }
    this.#heads.clear();
  }
}

/**
 * An orderer that is behind takes its peers' keys from old blocks, and a receiver counts a MAC for its
 * retired key as a forgery. The handshake confirms a key with one frame for all channels.
 */
const mayBeRetired = (peer: Peer, { membership }: Channel): boolean =>
  peer.state === 'new' && (membership.isJoining || membership.isLearnerWithoutLeader);

function originOf({ channelId, membership }: Channel): FrameOrigin {
  const { idInFrames: node, directory } = membership;
  return { channelId, node, directory };
}
