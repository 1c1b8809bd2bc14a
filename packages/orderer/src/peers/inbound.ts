/**
 * Receives messages from other orderers. `outbound.ts` sends them.
 *
 * Delivery is best effort, so lost and duplicate messages are normal. Each message passes four
 * checks before any part of it is stored. The first check that fails determines the drop reason.
 *
 * 1. Subject: is the message for this orderer? The last token is the sender's name (`#open`).
 * 2. Frame: does the MAC authenticate the sender, and is the frame not a replay (`#check`)?
 * 3. Channel: do the name, key, node id and data directory match the channel's configuration?
 * 4. Content: could a correct member have sent the message?
 *
 * There are two exceptions. Notices from a member that has lost its data carry no node id. An
 * invitation to a channel that is not on this orderer may have no verifiable MAC, and
 * `invited-channels.ts` decides whether to accept it.
 */
import { equalBytes, readU32 } from '@cairn/ledger';
import type { Index, MemberId, Message, Term } from '@cairn/raft';
import {
  type BusMessage,
  MEMBERS_TOKEN,
  type PeerAddress,
  type RaftAddress,
  type Subscription,
} from '@cairn/transport';
import type { Channel } from '../channel/channel.ts';
import {
  createReassembler,
  decodeCommitNotice,
  decodeHeads,
  decodeHealth,
  decodeHeartbeats,
  decodeMemberNotice,
  decodeRaftMessage,
  decodeTraceNotice,
  type Frame,
  type FrameFault,
  type Heartbeat,
  type HeartbeatFrame,
  isMemberNotice,
  openFrame,
  readMacs,
} from '../frames/index.ts';
import { isAcknowledgement } from '../joining/acknowledgements.ts';
import type { Invitations } from '../joining/invitations.ts';
import type { LostData } from '../joining/lost-data.ts';
import type { Starts } from '../joining/starts.ts';
import type { FrameVersion } from '../release.ts';
import type { LinkDropReason } from '../telemetry.ts';
import type { ClockExchange } from './clock-exchange.ts';
import type { OrdererRecord } from './orderer-record.ts';
import type { Outbound } from './outbound.ts';
import type { Peer } from './peer.ts';
import type { PeerTable } from './peer-table.ts';
import type { PeerVersions } from './peer-versions.ts';
import type { Probes } from './probes.ts';
import type { UnknownPeerKeys } from './unknown-peer-keys.ts';

interface CheckedFrame {
  readonly frame: Frame;
  /** The frame as received, without its MACs. */
  readonly bytes: Uint8Array;
  readonly version: FrameVersion;
  /** The sender. */
  readonly peer: Peer;
  /** Set for the first accepted frame from a peer process, and null for later frames. */
  readonly first: 'rejoined' | 'opened' | null;
}

/** Why a message was dropped. Null if it was delivered, or if dropping it is not counted. */
type Rejection = LinkDropReason | null;

/** The components that react to incoming messages. */
export interface InboundDependencies {
  readonly versions: PeerVersions;
  readonly table: PeerTable;
  readonly clocks: Pick<ClockExchange, 'received'>;
  readonly outbound: Outbound;
  readonly starts: Pick<Starts<Peer>, 'received'>;
  readonly probes: Pick<Probes, 'suspectLeader'>;
  readonly lostData: Pick<LostData, 'acknowledged' | 'checkMessage' | 'receiveProof'>;
  readonly invitations: Pick<Invitations, 'received' | 'receivedForUnopened' | 'notifyIfRemoved'>;
  readonly unknownPeerKeys: Pick<UnknownPeerKeys, 'unauthenticated'>;
}

/** A frame can hold at most this many heartbeats, plus four for each open channel. */
const FRAME_HEARTBEATS_MAX = 1024;
const REASSEMBLY_LIMITS = { frameBytesMax: 2 * 1024 * 1024, partialFramesMax: 16, ageTicksMax: 50 };

export class Inbound {
  readonly #orderer;
  readonly #deps: InboundDependencies;
  readonly #byName = new Map<string, Channel>();
  /** Channels by the first four bytes of their id. One frame may require a thousand lookups. */
  readonly #byIdPrefix = new Map<number, readonly Channel[]>();
  readonly #reassembler = createReassembler(REASSEMBLY_LIMITS);
  readonly #subscriptions: readonly Subscription[];

  constructor(
    orderer: Pick<
      OrdererRecord,
      | 'ordererName'
      | 'ports'
      | 'subjects'
      | 'store'
      | 'bootstrap'
      | 'turns'
      | 'traffic'
      | 'catchUp'
      | 'traces'
      | 'crypto'
      | 'diskReserve'
      | 'spread'
      | 'healthSummaries'
    >,
    deps: InboundDependencies,
  ) {
    this.#orderer = orderer;
    this.#deps = deps;
    const { ports, subjects, ordererName } = orderer;
    const receive = (message: BusMessage): void => this.#drop(this.#receive(message));
    this.#subscriptions = [
      ports.memberBus.subscribe(subjects.raftFor('*', ordererName), receive),
      ports.memberBus.subscribe(subjects.raftForMembers('*'), receive),
      ports.memberBus.subscribe(subjects.heartbeatFor(ordererName), (message) =>
        this.#drop(this.#receiveShared(message)),
      ),
    ];
  }

  add(channel: Channel): void {
    this.#byName.set(channel.name, channel);
    const start = readU32(channel.channelId, 0);
    this.#byIdPrefix.set(start, [...(this.#byIdPrefix.get(start) ?? []), channel]);
  }

  remove({ name, channelId }: Channel): void {
    this.#byName.delete(name);
    const start = readU32(channelId, 0);
    const others = this.#byIdPrefix.get(start)?.filter((channel) => channel.name !== name);
    if (others?.length) this.#byIdPrefix.set(start, others);
    else this.#byIdPrefix.delete(start);
  }

  close(): void {
    for (const subscription of this.#subscriptions) subscription.close();
  }

  /** Called on every tick to discard expired partial frames. */
  tick(): void {
    const forgotten = this.#reassembler.tick();
    if (forgotten > 0) this.#orderer.traffic.drop('incompleteFrame', forgotten);
  }

  #drop(reason: Rejection): void {
    if (reason !== null) this.#orderer.traffic.drop(reason);
  }

  /** Runs `work`. If it throws, only that channel fails. */
  #runOrFail(channel: Channel, work: () => void): null {
    this.#orderer.turns.runOrFail(channel, work);
    return null;
  }

  /** Runs the subject and frame checks. `peers` are the possible senders. */
  #open(
    { to, from }: PeerAddress,
    payload: Uint8Array,
    peers: readonly Peer[],
    channel?: Channel,
  ): CheckedFrame | Rejection {
    const { ordererName } = this.#orderer;
    const isForSeveral = to === MEMBERS_TOKEN;
    if (!isForSeveral && to !== ordererName) return 'otherReceiver';
    // Some buses also deliver a multicast message to its sender.
    if (from === ordererName) return isForSeveral ? null : 'ownName';
    const checked = this.#check(from, payload, peers);
    if (typeof checked !== 'string') {
      return isForSeveral && checked.frame.memberCount === 0 ? 'otherReceiver' : checked;
    }
    if (isForSeveral && checked === 'badCode' && channel !== undefined) {
      // A multicast frame has no MAC for members that it is not addressed to.
      const frame = openFrame(payload);
      if (typeof frame !== 'string' && !channel.membership.isRecipientOf(frame)) return null;
    }
    if (checked === 'badCode' || checked === 'notMember') {
      this.#deps.unknownPeerKeys.unauthenticated(from);
      channel?.fence.checks.suspect(from);
    }
    return checked === 'badCode' ? this.#rejectWrongKey(from, channel) : checked;
  }

  /** The frame is dropped either way, but only `badCode` counts as a forgery. */
  #rejectWrongKey(name: string, channel?: Channel): LinkDropReason {
    return this.#deps.table.knowsCurrentKey(name, channel) ? 'badCode' : 'notMember';
  }

  /**
   * Authenticates a frame. It is accepted if one of the given peers created its MAC and it is not a
   * replay (`arrivals.ts`).
   */
  #check(from: string, payload: Uint8Array, peers: readonly Peer[]): CheckedFrame | LinkDropReason {
    const { crypto } = this.#orderer;
    const { versions, outbound } = this.#deps;
    const version = versions.versionOf(from, payload);
    if (version === null) return 'unknownVersion';
    if (peers.length === 0) return 'notMember';
    const authenticated = readMacs(payload);
    if (typeof authenticated === 'string') return authenticated;
    const peer = authenticated.keyAmong(crypto, peers);
    if (peer === undefined) return 'badCode';
    peer.noteSignOfLife();
    const arrival = peer.arrivals.classify(authenticated);
    if (arrival === 'repeated') return 'repeated';
    if (arrival === 'unproven') {
      outbound.heartbeats.sendChallenge(peer, version);
      return 'unproven';
    }
    const frame = decodeFrame(authenticated.frame, version);
    if (typeof frame === 'string') return frame;
    const first = arrival === 'accepted' ? null : arrival;
    return { frame, bytes: authenticated.frame, version, peer, first };
  }

  /** Decodes a frame without authenticating it. The result may be used only as a hint. */
  #decodeUnauthenticated(from: string, payload: Uint8Array): Frame | LinkDropReason {
    const version = this.#deps.versions.versionOf(from, payload);
    if (version === null) return 'unknownVersion';
    const authenticated = readMacs(payload);
    return typeof authenticated === 'string'
      ? authenticated
      : decodeFrame(authenticated.frame, version);
  }

  #receive({ subject, payload }: BusMessage): Rejection {
    const address = this.#orderer.subjects.parseRaft(subject);
    if (address === null) return 'unknownChannel';
    const channel = this.#byName.get(address.channel);
    const rejection =
      channel === undefined
        ? this.#receiveUnopened(address, payload)
        : this.#receiveIn(channel, address, payload);
    // Multicast messages also reach orderers outside the channel. That is not an error.
    const isForeign = address.to === MEMBERS_TOKEN && channel?.membership.isCurrent !== true;
    return isForeign ? null : rejection;
  }

  #receiveIn(channel: Channel, address: RaftAddress, payload: Uint8Array): Rejection {
    const { table, invitations } = this.#deps;
    const { membership } = channel;
    const peer = table.of(channel, address.from);
    const checked = this.#open(address, payload, peer === null ? [] : [peer], channel);
    if (checked === null || typeof checked === 'string') return checked;
    const { frame } = checked;
    if (!frame.isOfChannel(channel.channelId)) return 'otherChannel';
    const { node, directory, kind } = frame;
    // An acknowledgement carries the receiver's own seal, so it is proof no matter who returns it.
    const isClaim = isMemberNotice(kind) ? kind !== 'acknowledged' : membership.isFutureNode(node);
    if (isClaim && this.#isFormerMember(channel, checked.peer)) return 'notMember';
    if (isMemberNotice(kind)) return this.#receiveMemberNotice(channel, address.from, frame);
    const from = membership.senderOf({ name: address.from, node, directory });
    if (from === null) {
      invitations.notifyIfRemoved(channel, address.from);
      return this.#rejectUnknownNode(channel, address.from);
    }
    // A sender numbers its frames across channels, so one limit applies to all of its partial
    // frames.
    const reassembly = this.#reassembler.accept(peer!.id, frame);
    if (reassembly.kind === 'frame') return this.#receiveComplete(channel, from, reassembly.frame);
    return reassembly.kind === 'rejected' ? reassembly.fault : null;
  }

  /** The sender may have a different history, which gave its node id to another orderer. */
  #rejectUnknownNode(channel: Channel, name: string): Rejection {
    channel.fence.checks.suspect(name);
    return 'notMember';
  }

  /**
   * A former member's key still authenticates its frames, so that it can be told of its removal, but
   * its notices and future node ids are not believed. It may have been added again, so this looks
   * for a newer configuration.
   */
  #isFormerMember(channel: Channel, peer: Peer): boolean {
    if (this.#deps.table.isListed(channel, peer)) return false;
    this.#deps.unknownPeerKeys.unauthenticated(peer.name);
    return true;
  }

  /**
   * Handles a frame for a channel that is not open. The channel may be prepared here and already
   * started by the other members, or its local data may be damaged. If the channel is not on this
   * disk at all, the sender's key might be known from other channels. Without a key, an invitation
   * cannot be authenticated and is only a hint.
   */
  #receiveUnopened(address: RaftAddress, payload: Uint8Array): Rejection {
    const { store, bootstrap } = this.#orderer;
    const { channel, from, to } = address;
    // Ignore multicast frames of channels that this orderer is not in.
    if (to === MEMBERS_TOKEN) return null;
    const peers = this.#deps.table.named(from);
    const isHeld =
      store.prepared().has(channel) || store.channels().some(({ name }) => name === channel);
    if (isHeld) {
      const checked = this.#open(address, payload, peers);
      if (checked === null || typeof checked === 'string') return checked;
      const { peer, frame } = checked;
      if (frame.kind === 'invitation') this.#receiveInvitation(address, peer, frame);
      else bootstrap.startIfPrepared(peer, frame.channelId);
    } else if (to === this.#orderer.ordererName && from !== to) {
      const frame = this.#decodeUnauthenticated(from, payload);
      if (typeof frame === 'string') return frame;
      if (frame.kind === 'invitation') {
        const checked = this.#check(from, payload, peers);
        this.#receiveInvitation(address, typeof checked === 'string' ? null : checked.peer, frame);
      }
    }
    return 'unknownChannel';
  }

  /**
   * Handles an invitation to a channel that is not open. `peer` is null if no known key
   * authenticates the sender.
   *
   * Damaged data is discarded only if the channel's own configurations list the sender's key. An
   * invitation to a new channel needs independent confirmation if the sender looks like an
   * impostor: other local channels list a key for its name, and that key did not create the MAC.
   */
  #receiveInvitation({ channel, from }: RaftAddress, peer: Peer | null, frame: Frame): void {
    const { channelId } = frame;
    const { bootstrap, store } = this.#orderer;
    const { table, unknownPeerKeys, invitations } = this.#deps;
    const held = store.channels().find(({ name }) => name === channel);
    if (held === undefined) {
      const isCredible = peer !== null || table.named(from).length === 0;
      bootstrap.invited(from, channel, channelId, isCredible);
    } else if (peer !== null && equalBytes(held.channelId, channelId)) {
      if (table.isLearned(channel, peer)) invitations.receivedForUnopened(channel, from);
      else unknownPeerKeys.unauthenticated(from);
    }
  }

  #receiveComplete(channel: Channel, from: MemberId, frame: Frame): Rejection {
    const { traffic, traces } = this.#orderer;
    const { length } = frame.bytes;
    if (frame.kind === 'commitQuestion' || frame.kind === 'commitAnswer') {
      const notice = decodeCommitNotice(frame);
      if (typeof notice === 'string') return notice;
      traffic.count('commit', 'in', length);
      return this.#runOrFail(channel, () => channel.receiveCommitNotice(from, notice));
    }
    if (frame.kind === 'trace') {
      const notice = decodeTraceNotice(frame);
      if (typeof notice === 'string') return notice;
      traffic.count('trace', 'in', length);
      traces.receive(channel, notice);
      return null;
    }
    const decoded = decodeRaftMessage(frame, { from, to: channel.nodeId });
    if (typeof decoded === 'string') return decoded;
    const { message, seal } = decoded;
    traffic.count(message.type, 'in', length);
    const rejection = this.#deliver(channel, message);
    if (rejection === null && seal !== null && isAcknowledgement(message)) {
      this.#deps.lostData.acknowledged(channel, message, { directory: frame.directory, seal });
    }
    return rejection;
  }

  #receiveMemberNotice(channel: Channel, from: string, frame: Frame): Rejection {
    const notice = decodeMemberNotice(frame);
    if (typeof notice === 'string') return notice;
    this.#orderer.traffic.count('notice', 'in', frame.bytes.length);
    const { lostData, invitations } = this.#deps;
    switch (notice.kind) {
      case 'acknowledged':
        lostData.receiveProof(channel, notice);
        break;
      case 'invitation':
        if (channel.fence.admitsNoticeFrom(from))
          invitations.received(channel, from, notice.replaced);
        break;
      case 'removed':
        // A history that has removed this orderer sends it nothing else.
        channel.fence.checks.suspect(from);
        if (channel.fence.admitsNoticeFrom(from))
          this.#runOrFail(channel, () => channel.receiveRemoval(from, notice.block));
        break;
      case 'joinRequest': {
        const request = { ...notice, directory: frame.directory };
        this.#runOrFail(channel, () => channel.receiveJoinRequest(from, request));
        break;
      }
      default:
        notice satisfies never;
    }
    return null;
  }

  /** Delivers a message to its channel if a correct member could have sent it. */
  #deliver(channel: Channel, message: Message): Rejection {
    const fault = channel.faultOf(message);
    if (fault !== null) return fault;
    if (!channel.fence.admits(message)) return null;
    this.#deps.lostData.checkMessage(channel, message);
    this.#runOrFail(channel, () => channel.receive(message));
    if (message.type === 'vote' && message.pre) this.#deps.probes.suspectLeader();
    this.#orderer.catchUp.received(channel, message);
    return null;
  }

  /** Handles a frame that carries the heartbeats, tree heads or health of several channels. */
  #receiveShared({ subject, payload }: BusMessage): Rejection {
    // An empty message is a liveness probe (`probes.ts`) and needs no reply.
    if (payload.length === 0) return null;
    const address = this.#orderer.subjects.parseHeartbeat(subject);
    if (address === null) return 'badSubject';
    const checked = this.#open(address, payload, this.#deps.table.named(address.from));
    if (checked === null || typeof checked === 'string') return checked;
    const { frame, peer } = checked;
    if (frame.kind === 'heads') return this.#receiveHeads(peer, frame);
    if (frame.kind === 'health') return this.#receiveHealth(peer, frame);
    const state = decodeHeartbeats(frame, FRAME_HEARTBEATS_MAX + 4 * this.#byName.size);
    if (typeof state === 'string') return state;
    this.#orderer.traffic.count('heartbeat', 'in', payload.length);
    this.#receiveState(checked, state);
    for (const each of state.heartbeats) {
      this.#drop(this.#receiveHeartbeat(peer, each, state.directory));
    }
    return null;
  }

  /** Records the state that the sender reports about itself. */
  #receiveState({ peer: from, version, bytes, first }: CheckedFrame, state: HeartbeatFrame): void {
    const { diskReserve, spread } = this.#orderer;
    const { versions, starts, outbound, clocks } = this.#deps;
    versions.heard(from, version, bytes, state.own.nonce);
    diskReserve.heard(from.id, state.isBelowDiskReserve);
    spread.heard(from.id, state);
    // Respond to the challenge first, because the peer accepts nothing else until then.
    clocks.received(from, state.wallMs, state.requestsClock);
    starts.received(from, state);
    if (first !== null) this.#orderer.healthSummaries.forget(from);
    if (first !== null) outbound.release(from, first === 'rejoined');
  }

  #receiveHeads(sender: Peer, frame: Frame): Rejection {
    const heads = decodeHeads(frame);
    if (typeof heads === 'string') return heads;
    this.#orderer.traffic.count('heads', 'in', frame.bytes.length);
    for (const head of heads) {
      const channel = this.#channelOf(head.channelId);
      if (channel === undefined) this.#drop('unknownChannel');
      else if (this.#deps.table.of(channel, sender.name) !== sender)
        this.#drop(this.#rejectWrongKey(sender.name, channel));
      else this.#runOrFail(channel, () => channel.certification.receive(sender.name, head));
    }
    return null;
  }

  #receiveHealth(sender: Peer, frame: Frame): Rejection {
    const summary = decodeHealth(frame);
    if (typeof summary === 'string') return summary;
    const { traffic, healthSummaries } = this.#orderer;
    traffic.count('health', 'in', frame.bytes.length);
    if (!summary.continues) healthSummaries.begin(sender);
    for (const report of summary.reports) {
      const channel = this.#channelOf(report.channelId);
      // A channel looks up reports by its own members' keys, so it never reads a stranger's report.
      if (channel !== undefined) healthSummaries.add(sender, channel, report);
    }
    return null;
  }

  #receiveHeartbeat(sender: Peer, heartbeat: Heartbeat, directory: number): Rejection {
    const { channelId, node, term, probe } = heartbeat;
    const channel = this.#channelOf(channelId);
    if (channel === undefined) {
      this.#orderer.bootstrap.startIfPrepared(sender, channelId);
      return 'unknownChannel';
    }
    // The frame was authenticated with one key, but this channel might list a different key for the
    // sender's name.
    if (this.#deps.table.of(channel, sender.name) !== sender)
      return this.#rejectWrongKey(sender.name, channel);
    const { membership } = channel;
    if (membership.isFutureNode(node) && this.#isFormerMember(channel, sender)) return 'notMember';
    const from = membership.senderOf({ name: sender.name, node, directory });
    if (from === null) return this.#rejectUnknownNode(channel, sender.name);
    // This fast path matters because a thousand idle channels send nothing but heartbeats.
    if (!channel.hearQuietHeartbeat(from, heartbeat)) {
      return this.#deliver(channel, messageOf(heartbeat, from, channel.nodeId));
    }
    if (heartbeat.type === 'heartbeat') {
      const type = 'heartbeatResponse';
      const reply = { type, channelId, node: membership.idInFrames, term, probe } as const;
      this.#deps.outbound.heartbeats.add(sender, channel, reply);
      this.#orderer.turns.endSoon();
    }
    return null;
  }

  #channelOf(channelId: Uint8Array): Channel | undefined {
    const channels = this.#byIdPrefix.get(readU32(channelId, 0));
    return channels?.find((channel) => equalBytes(channel.channelId, channelId));
  }
}

function decodeFrame(bytes: Uint8Array, version: FrameVersion): Frame | FrameFault {
  const read = version.read(bytes);
  return typeof read === 'string' ? read : openFrame(read);
}

/** Converts a heartbeat from a shared frame to a Raft message. */
function messageOf(heartbeat: Heartbeat, from: MemberId, to: MemberId): Message {
  const address = { from, to, term: heartbeat.term as Term };
  return heartbeat.type === 'heartbeat'
    ? { ...heartbeat, ...address, commit: heartbeat.commit as Index }
    : { ...heartbeat, ...address };
}
