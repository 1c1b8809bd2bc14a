/**
 * A simulated bus for the Raft and heartbeat subjects between members.
 *
 * The sender in a subject is bound to the connection, as the broker's permissions enforce. The
 * observer sees each frame when it is sent and when it is delivered. This file also injects
 * corrupted and misrouted frames, and simulates an attacker without a signing key who modifies,
 * redirects and replays frames, including those of processes that have exited.
 */
import type { Crypto } from '@cairn/ledger';
import type { Cancellable } from '@cairn/platform';
import type { MemberId, Message } from '@cairn/raft';
import {
  type Bus,
  type BusMessage,
  joinPieces,
  type Payload,
  type RequestOptions,
  type RequestOutcome,
  type Subscription,
} from '@cairn/transport';
import { Forger, type Owner } from '../../support/forged-frames.ts';
import type { Garbage, NodeName, Observer, SentMessage } from '../oracle/observer.ts';
import { MEMBERS, MessageReader, messageOfHeartbeat, readdressed } from './message-reader.ts';
import type { Network, Passage } from './network.ts';
import type { Rng } from './random.ts';
import type { World } from './world.ts';

type Handler = (message: BusMessage) => void;

/** A process that is connected to the member bus. */
export interface MemberEndpoint {
  readonly name: NodeName;
  /** Runs `work` as one event of the process. The message `passage` counts as read when it runs. */
  receive(work: () => void, passage: Passage | null): void;
  /** The number of frames that the process has dropped, or null if it has exited. */
  dropped(): number | null;
  /** Whether the process is a current member. Others ignore multicast frames without counting them. */
  isMemberOf(channel: string): boolean;
  /**
   * Called before each send, where a crash can be injected. Returns false if the process has
   * exited.
   */
  mayPublish(): boolean;
  nodeId(channel: string, name: NodeName): MemberId;
  channelNamed(channelId: Uint8Array): string | null;
}

interface Frame {
  readonly subject: string;
  readonly from: NodeName;
  readonly to: NodeName;
  readonly isHeartbeat: boolean;
  /** Whether the frame, or this fragment of it, is addressed to several members. */
  readonly isForSeveral: boolean;
  readonly payload: Uint8Array;
  /**
   * The kind of invalid frame to report to the observers, if this frame is delivered as invalid.
   */
  readonly garbage: Garbage;
  /** Sent by an attacker without a signing key. */
  readonly isAttack?: boolean;
}

/** A parsed subject. `channel` is meaningless for a heartbeat. */
interface Address {
  readonly isHeartbeat: boolean;
  readonly channel: string;
  /** A node's name, or `members`. */
  readonly to: string;
}

const noMessages: readonly SentMessage[] = [];

/** How long the broker takes to send a "no responders" reply. */
const BROKER_MS = 1;

/** The network operations that a process's bus needs. */
interface BusBackend {
  payloadBytesMax(): number;
  isConnected(): boolean;
  publish(subject: string, payload: Uint8Array): boolean;
  subscribe(kind: 'raft' | 'heartbeats', handle: Handler | null): void;
  /**
   * Calls `done` only if the subject has no subscriber, because orderers never reply to a probe.
   */
  probe(subject: string, done: () => void): void;
}

/** A class is faster here than object literals, whose getters give each object its own V8 shape. */
class MemberBus implements Bus {
  readonly #backend: BusBackend;

  constructor(backend: BusBackend) {
    this.#backend = backend;
  }

  get connected(): boolean {
    return this.#backend.isConnected();
  }

  get payloadBytesMax(): number {
    return this.#backend.payloadBytesMax();
  }

  publish(subject: string, payload: Payload): boolean {
    return this.#backend.publish(subject, joinPieces(payload));
  }

  subscribe(subject: string, handle: Handler): Subscription {
    const kind = subject.split('.')[1] === 'heartbeat' ? 'heartbeats' : 'raft';
    this.#backend.subscribe(kind, handle);
    return { close: () => this.#backend.subscribe(kind, null) };
  }

  flush(): void {}

  onConnectionChange(): void {}

  close(): Promise<void> {
    return Promise.resolve();
  }

  request(
    subject: string,
    _payload: Uint8Array,
    _options: RequestOptions,
    done: (outcome: RequestOutcome) => void,
  ): Cancellable {
    this.#backend.probe(subject, () => done({ kind: 'noResponders' }));
    return { cancel: () => {} };
  }

  serve(): Subscription {
    return unsupported();
  }

  createInbox(): string {
    return unsupported();
  }
}

export interface MemberNetworkOptions {
  readonly world: World;
  readonly network: Network;
  readonly crypto: Crypto;
  /** Looks up an orderer's signing key by name. */
  readonly ownerNamed: (name: NodeName) => Owner;
}

export class MemberNetwork {
  readonly #world: World;
  readonly #network: Network;
  readonly #rng: Rng;
  /** If null, nothing observes the messages, so they are not decoded. */
  readonly #observer: Observer | null;
  readonly #endpoints = new Map<
    NodeName,
    { endpoint: MemberEndpoint; raft: Handler | null; heartbeats: Handler | null }
  >();
  readonly #addresses = new Map<string, Address>();
  payloadBytesMax = 1024 * 1024;
  /** Once set, frames from a hostile member are dropped, including those in flight. */
  isForgeryOver = false;
  /** If false, the broker does not report exited nodes, so every election waits for its timeout. */
  reportsExitedNodes = true;
  #sentCount = 0;
  readonly #attack: Rng;
  /** A sample of recent and older delivered frames, which the attacker can replay. */
  readonly #arrived: Frame[] = [];
  /** Creates frames with an orderer's valid MACs. */
  readonly forger: Forger;
  readonly #ownerNamed: (name: NodeName) => Owner;

  constructor(
    { world, network, crypto, ownerNamed }: MemberNetworkOptions,
    rng: Rng,
    attack: Rng,
    observer: Observer | null,
  ) {
    this.#attack = attack;
    this.forger = new Forger(crypto);
    this.#ownerNamed = ownerNamed;
    this.#world = world;
    this.#network = network;
    this.#rng = rng;
    this.#observer = observer;
  }

  /** Connects a process, replacing the node's previous one. */
  open(endpoint: MemberEndpoint): Bus {
    const { name } = endpoint;
    const open: { endpoint: MemberEndpoint; raft: Handler | null; heartbeats: Handler | null } = {
      endpoint,
      raft: null,
      heartbeats: null,
    };
    this.#endpoints.set(name, open);
    const reader = new MessageReader();
    const isOpen = () => this.#endpoints.get(name) === open;
    return new MemberBus({
      payloadBytesMax: () => this.payloadBytesMax,
      isConnected: () => isOpen() && this.#network.isConnected(name),
      publish: (subject, payload) => {
        if (!isOpen() || !this.#network.isConnected(name) || !endpoint.mayPublish()) return false;
        this.#send(endpoint, reader, subject, payload);
        return true;
      },
      subscribe: (kind, handle) => {
        open[kind] = handle;
      },
      probe: (subject, done) => {
        const { to } = this.#addressIn(subject);
        const isThere = this.#endpoints.has(to) && this.#network.isConnected(to);
        if (isThere || !this.reportsExitedNodes) return;
        this.#world.after(BROKER_MS, () => {
          if (isOpen() && this.#network.isConnected(name)) endpoint.receive(done, null);
        });
      },
    });
  }

  close(name: NodeName): void {
    this.#endpoints.delete(name);
  }

  /** Sends a frame with a member's credentials and signing key, bypassing its orderer. */
  forge(from: NodeName, subject: string, bytes: Uint8Array): void {
    const { isHeartbeat, to } = this.#addressIn(subject);
    const payload = this.forger.forge(this.#ownerNamed(from), [this.#ownerNamed(to)], bytes);
    const frame = { subject, from, to, isHeartbeat, isForSeveral: false, payload };
    this.#carry({ ...frame, garbage: 'hostile' }, null);
  }

  #send(
    endpoint: MemberEndpoint,
    reader: MessageReader,
    subject: string,
    payload: Uint8Array,
  ): void {
    this.forger.noticed(endpoint.name, subject, payload);
    this.#observer?.frameSent(endpoint.name, payload);
    const { isHeartbeat, channel, to } = this.#addressIn(subject);
    if (to === MEMBERS) {
      this.#sendToMembers(endpoint, reader, { subject, channel }, payload);
      return;
    }
    let sent = noMessages;
    if (this.#observer !== null) {
      sent = isHeartbeat
        ? this.#sentHeartbeats(endpoint, reader, to, payload)
        : this.#sentRaft(endpoint, reader, channel, to, payload);
    }
    const garbage = 'damaged';
    const isForSeveral = false;
    this.#emit(
      { subject, from: endpoint.name, to, isHeartbeat, isForSeveral, payload, garbage },
      sent,
    );
  }

  /** Cached, because the same few subjects are used constantly. */
  #addressIn(subject: string): Address {
    const known = this.#addresses.get(subject);
    if (known !== undefined) return known;
    const tokens = subject.split('.');
    const isHeartbeat = tokens[1] === 'heartbeat';
    const address = { isHeartbeat, channel: tokens[1]!, to: tokens[isHeartbeat ? 2 : 3]! };
    this.#addresses.set(subject, address);
    return address;
  }

  /** Delivers a copy to every other node. Only the members that the frame names accept it. */
  #sendToMembers(
    endpoint: MemberEndpoint,
    reader: MessageReader,
    { subject, channel }: { readonly subject: string; readonly channel: string },
    payload: Uint8Array,
  ): void {
    const { name } = endpoint;
    const isWatched = this.#observer !== null;
    const own = endpoint.nodeId(channel, name);
    const group = isWatched ? reader.readGroup(payload, channel, own) : null;
    for (const to of this.#endpoints.keys()) {
      if (to === name) continue;
      const member = endpoint.nodeId(channel, to);
      const sent =
        group === null || !group.frame.names(member)
          ? noMessages
          : [this.#noted(name, to, channel, readdressed(group.message, member), payload.length)];
      const garbage = 'damaged';
      this.#emit(
        { subject, from: name, to, isHeartbeat: false, isForSeveral: true, payload, garbage },
        sent,
      );
    }
  }

  #emit(frame: Frame, sent: readonly SentMessage[]): void {
    for (const each of sent) this.#observer?.messageSent(each);
    this.#dispatch(frame, sent);
  }

  #dispatch(frame: Frame, sent: readonly SentMessage[]): void {
    const { corruptRate, misrouteRate, hostileRate } = this.#network.behaviour;
    // Send the attacker's copy before the genuine frame. A copy with a modified block body still
    // has a valid MAC, so the receiver then ignores the genuine frame as a replay.
    if (hostileRate > 0 && this.#attack.happens(hostileRate)) this.#sendHostile(frame);
    if (this.#rng.happens(corruptRate)) {
      this.#carry({ ...frame, ...this.#corrupted(frame.payload) }, null);
    } else if (!frame.isForSeveral && this.#rng.happens(misrouteRate)) {
      // A frame for several members names its receivers, so misrouting it would have no effect.
      this.#carry(this.#misrouted(frame), null);
    } else {
      this.#carry(frame, sent);
    }
  }

  /** Injects an attacker's frame, which must have no effect. Frames without MACs are skipped. */
  #sendHostile(frame: Frame): void {
    const rng = this.#attack;
    const old = rng.below(2) === 0 ? undefined : rng.pick(this.#arrived);
    if (old !== undefined) return this.#carry({ ...old, isAttack: true }, null);
    if (!hasMacs(frame.payload)) return;
    if (!frame.isForSeveral && rng.happens(0.3)) return this.#carry(this.#redirected(frame), null);
    const payload = new Uint8Array(frame.payload);
    // Leave the trailing MACs intact, because a receiver ignores those of other receivers.
    const macBytes = frame.isForSeveral ? payload[MEMBER_COUNT_AT]! * payload[MAC_BYTES_AT]! : 0;
    payload[rng.below(payload.length - macBytes)]! ^= 1 << rng.below(8);
    // MACs do not cover block bodies, which the receiver verifies separately.
    const garbage = payload[KIND_AT] === APPEND ? 'damagedBlock' : 'damaged';
    this.#carry({ ...frame, payload, garbage, isAttack: true }, null);
  }

  /** Redirects a frame to another receiver, and changes the subject to match. */
  #redirected(frame: Frame): Frame {
    const others = [...this.#endpoints.keys()].filter((name) => name !== frame.to);
    const to = this.#attack.pick(others);
    const tokens = frame.subject.split('.');
    const subject = [...tokens.slice(0, -2), to, tokens.at(-1)].join('.');
    return { ...frame, to, subject, garbage: 'misrouted', isAttack: true };
  }

  /**
   * Saves a frame for the attacker to replay. If the receiver dropped the frame because the
   * handshake was not complete, or it had not yet joined, it is allowed to accept the replay.
   */
  #noteArrived(frame: Frame, hasCounted: boolean): void {
    if (!hasMacs(frame.payload)) return;
    const arrived: Frame = { ...frame, garbage: hasCounted ? 'damaged' : 'late' };
    if (this.#arrived.length < ARRIVED_MAX) this.#arrived.push(arrived);
    else this.#arrived[this.#attack.below(ARRIVED_MAX)] = arrived;
  }

  #sentRaft(
    endpoint: MemberEndpoint,
    reader: MessageReader,
    channel: string,
    to: NodeName,
    payload: Uint8Array,
  ): readonly SentMessage[] {
    const from = endpoint.nodeId(channel, endpoint.name);
    const message = reader.read(payload, `${channel}/${to}`, from, endpoint.nodeId(channel, to));
    return message === null
      ? noMessages
      : [this.#noted(endpoint.name, to, channel, message, payload.length)];
  }

  #sentHeartbeats(
    endpoint: MemberEndpoint,
    reader: MessageReader,
    to: NodeName,
    payload: Uint8Array,
  ): SentMessage[] {
    const sent: SentMessage[] = [];
    for (const heartbeat of reader.readHeartbeats(payload)) {
      const channel = endpoint.channelNamed(heartbeat.channelId);
      if (channel === null) continue;
      const from = endpoint.nodeId(channel, endpoint.name);
      const message = messageOfHeartbeat(heartbeat, from, endpoint.nodeId(channel, to));
      sent.push(this.#noted(endpoint.name, to, channel, message, payload.length));
    }
    return sent;
  }

  #noted(
    from: NodeName,
    to: NodeName,
    channel: string,
    message: Message,
    bytes: number,
  ): SentMessage {
    this.#sentCount += 1;
    const sentAtMs = this.#world.nowMs;
    return { id: this.#sentCount, sentAtMs, from, to, channel, message, bytes };
  }

  /** `sent` is null for an invalid frame. */
  #carry(frame: Frame, sent: readonly SentMessage[] | null): void {
    if (!this.#endpoints.has(frame.to)) return;
    this.#network.transmit(frame.from, frame.to, false, (passage) =>
      this.#arrive(frame, sent, passage),
    );
  }

  #arrive(frame: Frame, sent: readonly SentMessage[] | null, passage: Passage): void {
    const receiver = this.#endpoints.get(frame.to);
    const handle = frame.isHeartbeat ? receiver?.heartbeats : receiver?.raft;
    if (receiver === undefined || handle === undefined || handle === null) {
      passage.read();
      return;
    }
    receiver.endpoint.receive(() => {
      // A paused process may read the frame long after it was sent.
      if (frame.garbage === 'hostile' && this.isForgeryOver) return;
      if (sent === null) this.#reportGarbage(frame);
      else for (const each of sent) this.#observer?.messageDelivered(each);
      const { endpoint } = receiver;
      const isKept = sent !== null && this.#network.behaviour.hostileRate > 0;
      const droppedBefore = frame.isAttack === true || isKept ? endpoint.dropped() : null;
      handle({ subject: frame.subject, payload: frame.payload, reply: null, header: noHeader });
      if (frame.isAttack === true && droppedBefore !== null) {
        this.#checkDropped(frame, endpoint, droppedBefore);
      }
      if (!isKept) return;
      const { channel } = this.#addressIn(frame.subject);
      const mayBeIgnored = frame.isForSeveral && !endpoint.isMemberOf(channel);
      this.#noteArrived(frame, !mayBeIgnored && endpoint.dropped() === droppedBefore);
    }, passage);
  }

  /**
   * Corrupts a frame in a way that is detectable even without MACs: by truncating or extending it,
   * changing its version, replacing it with noise, or flipping a bit in a block's signed head.
   */
  #corrupted(payload: Uint8Array): Pick<Frame, 'payload'> & Partial<Pick<Frame, 'garbage'>> {
    const rng = this.#rng;
    const bytes = new Uint8Array(payload);
    switch (rng.below(5)) {
      case 0:
        return { payload: bytes.slice(0, rng.below(bytes.length)) };
      case 1:
        return { payload: Uint8Array.from([...bytes, rng.below(256)]) };
      case 2:
        bytes[rng.pick([VERSION_AT, MAC_BYTES_AT])]! ^= 1 << rng.below(8);
        return { payload: bytes };
      case 3:
        return { payload: rng.bytes(rng.between(1, 200)) };
      default: {
        const body = bytes.subarray(ENVELOPE_BYTES + 4 * bytes[MEMBER_COUNT_AT]!);
        if (bytes[KIND_AT] !== APPEND || !isAppendWithBlock(body)) {
          return { payload: bytes.slice(1) };
        }
        body[FIRST_BLOCK_AT + rng.below(SIGNED_HEAD_BYTES)]! ^= 1 << rng.below(8);
        return { payload: bytes, garbage: 'damagedBlock' };
      }
    }
  }

  /**
   * Reports an attacker's frame that the receiver did not count as dropped. Multicast frames and
   * late replays are exempt. So are damaged blocks, which the channel counts separately.
   */
  #checkDropped(frame: Frame, endpoint: MemberEndpoint, before: number): void {
    const mayCount = frame.garbage === 'damagedBlock' || frame.garbage === 'late';
    if (frame.isForSeveral || mayCount || endpoint.dropped() !== before) return;
    this.#observer?.garbageDelivered(frame.to, frame.subject, 'accepted');
  }

  #reportGarbage({ to, subject, garbage }: Frame): void {
    this.#observer?.garbageDelivered(to, subject, garbage);
  }

  /**
   * Delivers a frame to the wrong node. The subject is unchanged, because brokers do not change it.
   */
  #misrouted(frame: Frame): Frame {
    const others = [...this.#endpoints.keys()].filter((name) => name !== frame.to);
    return { ...frame, to: this.#rng.pick(others), garbage: 'misrouted' };
  }
}

/** Offsets in the envelope. */
const VERSION_AT = 0;
const KIND_AT = 1;
const MAC_BYTES_AT = 2;
const MEMBER_COUNT_AT = 3;
const ENVELOPE_BYTES = 48;

/** The frame kind of an append, and the offsets of its first entry's kind and block. */
const APPEND = 3;
const ENTRY_KIND_AT = 44;
const NOOP = 0;
const FIRST_BLOCK_AT = 49;
/** The block's header and signature. */
const SIGNED_HEAD_BYTES = 142 + 64;

function isAppendWithBlock(body: Uint8Array): boolean {
  return body.length > FIRST_BLOCK_AT + SIGNED_HEAD_BYTES && body[ENTRY_KIND_AT] !== NOOP;
}

const hasMacs = (payload: Uint8Array): boolean => payload[MAC_BYTES_AT] !== 0;

/** The size of the replay sample, for all receivers together. */
const ARRIVED_MAX = 300;

const noHeader = (): undefined => undefined;

function unsupported(): never {
  throw new Error('The member bus does not support request handlers or inboxes.');
}
