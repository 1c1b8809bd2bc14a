/**
 * The bus between members: the two kinds of subjects that Raft travels on, and nothing else.
 *
 * The sender in the subject is pinned to the connection, as the broker's permissions do; the receiver is who subscribed.
 * Frames are told to the observer when they leave and when they arrive. Corrupted and misrouted frames are made here, and
 * those of an attacker without a signing key: changed, redirected and repeated ones, also of processes that have ended.
 */
import type { Crypto } from '@cairn/ledger';
import type { Cancellable } from '@cairn/platform';
import type { MemberId, Message } from '@cairn/raft';
import {
  type Bus,
  type BusMessage,
  type Payload,
  type RequestOptions,
  type RequestOutcome,
  type Subscription,
  whole,
} from '@cairn/transport';
import { Forger, type Owner } from '../../support/forged-frames.ts';
import type { Garbage, NodeName, Observer, SentMessage } from '../oracle/observer.ts';
import { MEMBERS, MessageReader, messageOfHeartbeat, readdressed } from './message-reader.ts';
import type { Network, Passage } from './network.ts';
import type { Rng } from './random.ts';
import type { World } from './world.ts';

type Handler = (message: BusMessage) => void;

/** A process that has such a bus open. */
export interface MemberEndpoint {
  readonly name: NodeName;
  /** Runs `work` as one event of the process; `passage` is read as soon as the process has taken it. */
  receive(work: () => void, passage: Passage | null): void;
  /** Number of frames that the process has dropped; null if it has ended. */
  dropped(): number | null;
  /** The process may end between any two messages it sends. False: it has. */
  mayPublish(): boolean;
  nodeId(channel: string, name: NodeName): MemberId;
  channelNamed(channelId: Uint8Array): string | null;
}

interface Frame {
  readonly subject: string;
  readonly from: NodeName;
  readonly to: NodeName;
  readonly isHeartbeat: boolean;
  /** Whole or in pieces. */
  readonly isForSeveral: boolean;
  readonly payload: Uint8Array;
  /** What it is told as where it is no message any more. */
  readonly garbage: Garbage;
  /** Sent by an attacker without a signing key. */
  readonly isAttack?: boolean;
}

/** What a subject says. `channel` of a heartbeat: none. */
interface Address {
  readonly isHeartbeat: boolean;
  readonly channel: string;
  /** A node, or `members`. */
  readonly to: string;
}

const nothing: readonly SentMessage[] = [];

/** The broker's own answer to a request without a receiver. */
const BROKER_MS = 1;

/** What a process's bus asks of the mail. */
interface Counter {
  payloadBytesMax(): number;
  isConnected(): boolean;
  publish(subject: string, payload: Uint8Array): boolean;
  subscribe(kind: 'raft' | 'heartbeats', handle: Handler | null): void;
  /** Calls `done` if the broker knows no subscriber of the subject; otherwise never, because no orderer answers. */
  probe(subject: string, done: () => void): void;
}

/** A class: objects with getters of their own look different to the engine, each from every other. */
class MemberBus implements Bus {
  readonly #counter: Counter;

  constructor(counter: Counter) {
    this.#counter = counter;
  }

  get connected(): boolean {
    return this.#counter.isConnected();
  }

  get payloadBytesMax(): number {
    return this.#counter.payloadBytesMax();
  }

  publish(subject: string, payload: Payload): boolean {
    return this.#counter.publish(subject, whole(payload));
  }

  subscribe(subject: string, handle: Handler): Subscription {
    const kind = subject.split('.')[1] === 'heartbeat' ? 'heartbeats' : 'raft';
    this.#counter.subscribe(kind, handle);
    return { close: () => this.#counter.subscribe(kind, null) };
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
    this.#counter.probe(subject, () => done({ kind: 'noResponders' }));
    return { cancel: () => {} };
  }

  serve(): Subscription {
    return notHere();
  }

  createInbox(): string {
    return notHere();
  }
}

export interface MemberNetworkOptions {
  readonly world: World;
  readonly network: Network;
  readonly crypto: Crypto;
  /** Whose signing key belongs to a name. */
  readonly ownerNamed: (name: NodeName) => Owner;
}

export class MemberNetwork {
  readonly #world: World;
  readonly #network: Network;
  readonly #chance: Rng;
  /** Null: nobody wants to know, and nothing is decoded for it. */
  readonly #observer: Observer | null;
  readonly #endpoints = new Map<
    NodeName,
    { endpoint: MemberEndpoint; raft: Handler | null; heartbeats: Handler | null }
  >();
  readonly #addresses = new Map<string, Address>();
  payloadBytesMax = 1024 * 1024;
  /** From now on forged frames are dropped, those on their way as well. */
  isForgeryOver = false;
  /** False: the broker does not tell who is gone, and every election waits for its timeout. */
  tellsWhoIsGone = true;
  #sentCount = 0;
  readonly #attack: Rng;
  /** Frames that have arrived, from which an attacker chooses: the newest, and some from long ago. */
  readonly #arrived: Frame[] = [];
  /** Makes frames with the codes of an orderer. */
  readonly forger: Forger;
  readonly #ownerNamed: (name: NodeName) => Owner;

  constructor(
    { world, network, crypto, ownerNamed }: MemberNetworkOptions,
    chance: Rng,
    attack: Rng,
    observer: Observer | null,
  ) {
    this.#attack = attack;
    this.forger = new Forger(crypto);
    this.#ownerNamed = ownerNamed;
    this.#world = world;
    this.#network = network;
    this.#chance = chance;
    this.#observer = observer;
  }

  /** A new process takes the place of the one before it. */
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
        if (isThere || !this.tellsWhoIsGone) return;
        this.#world.after(BROKER_MS, () => {
          if (isOpen() && this.#network.isConnected(name)) endpoint.receive(done, null);
        });
      },
    });
  }

  close(name: NodeName): void {
    this.#endpoints.delete(name);
  }

  /** Sent with a member's login and signing key, but not by its orderer: no promise of that one. */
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
    let sent = nothing;
    if (this.#observer !== null) {
      sent = isHeartbeat
        ? this.#sentHeartbeats(endpoint, reader, to, payload)
        : this.#sentRaft(endpoint, reader, channel, to, payload);
    }
    const garbage = 'damaged';
    const isForSeveral = false;
    this.#leave(
      { subject, from: endpoint.name, to, isHeartbeat, isForSeveral, payload, garbage },
      sent,
    );
  }

  /** There are few subjects, and each is used all the time. */
  #addressIn(subject: string): Address {
    const known = this.#addresses.get(subject);
    if (known !== undefined) return known;
    const tokens = subject.split('.');
    const isHeartbeat = tokens[1] === 'heartbeat';
    const address = { isHeartbeat, channel: tokens[1]!, to: tokens[isHeartbeat ? 2 : 3]! };
    this.#addresses.set(subject, address);
    return address;
  }

  /** The broker multiplies it: everybody else gets it, and only those it names take it. */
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
          ? nothing
          : [this.#noted(name, to, channel, readdressed(group.message, member), payload.length)];
      const garbage = 'damaged';
      this.#leave(
        { subject, from: name, to, isHeartbeat: false, isForSeveral: true, payload, garbage },
        sent,
      );
    }
  }

  #leave(frame: Frame, sent: readonly SentMessage[]): void {
    for (const each of sent) this.#observer?.messageSent(each);
    this.#dispatch(frame, sent);
  }

  #dispatch(frame: Frame, sent: readonly SentMessage[]): void {
    const { corruptRate, misrouteRate, hostileRate } = this.#network.behaviour;
    // Before the honest frame, which counts for nothing once a changed body has come under its code.
    if (hostileRate > 0 && this.#attack.happens(hostileRate)) this.#sendHostile(frame);
    if (this.#chance.happens(corruptRate)) {
      this.#carry({ ...frame, ...this.#corrupted(frame.payload) }, null);
    } else if (!frame.isForSeveral && this.#chance.happens(misrouteRate)) {
      // What names its receivers is theirs, whichever way it comes.
      this.#carry(this.#misrouted(frame), null);
    } else {
      this.#carry(frame, sent);
    }
  }

  /** A frame beside the honest ones, which must change nothing. Those without codes are left alone. */
  #sendHostile(frame: Frame): void {
    const chance = this.#attack;
    const old = chance.below(2) === 0 ? undefined : chance.pick(this.#arrived);
    if (old !== undefined) return this.#carry({ ...old, isAttack: true }, null);
    if (!hasCodes(frame.payload)) return;
    if (!frame.isForSeveral && chance.happens(0.3))
      return this.#carry(this.#redirected(frame), null);
    const payload = new Uint8Array(frame.payload);
    // The codes of other receivers, at the end, are no concern of this one.
    const codes = frame.isForSeveral ? payload[MEMBER_COUNT_AT]! * payload[CODE_BYTES_AT]! : 0;
    payload[chance.below(payload.length - codes)]! ^= 1 << chance.below(8);
    // The codes leave out the bodies of blocks, which their receiver checks one by one.
    const garbage = payload[KIND_AT] === APPEND ? 'damagedBlock' : 'damaged';
    this.#carry({ ...frame, payload, garbage, isAttack: true }, null);
  }

  /** To another receiver, under a subject that names it. */
  #redirected(frame: Frame): Frame {
    const others = [...this.#endpoints.keys()].filter((name) => name !== frame.to);
    const to = this.#attack.pick(others);
    const tokens = frame.subject.split('.');
    const subject = [...tokens.slice(0, -2), to, tokens.at(-1)].join('.');
    return { ...frame, to, subject, garbage: 'misrouted', isAttack: true };
  }

  /** A frame that its receiver has dropped, because its sender had not answered yet, may count later. */
  #noteArrived(frame: Frame, hasCounted: boolean): void {
    if (!hasCodes(frame.payload)) return;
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
      ? nothing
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

  /** `sent` is null for what is no message any more. */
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
      // A paused process may read it much later.
      if (frame.garbage === 'hostile' && this.isForgeryOver) return;
      if (sent === null) this.#tellGarbage(frame);
      else for (const each of sent) this.#observer?.messageDelivered(each);
      const { endpoint } = receiver;
      const isKept = sent !== null && this.#network.behaviour.hostileRate > 0;
      const droppedBefore = frame.isAttack === true || isKept ? endpoint.dropped() : null;
      handle({ subject: frame.subject, payload: frame.payload, reply: null, header: noHeader });
      if (frame.isAttack === true && droppedBefore !== null) {
        this.#checkDropped(frame, endpoint, droppedBefore);
      }
      if (isKept) this.#noteArrived(frame, endpoint.dropped() === droppedBefore);
    }, passage);
  }

  /**
   * Damage that a receiver can see even in a frame of the release before, which has no codes: cut short, lengthened,
   * another version, nonsense, a bit of a block's signed head.
   */
  #corrupted(payload: Uint8Array): Pick<Frame, 'payload'> & Partial<Pick<Frame, 'garbage'>> {
    const chance = this.#chance;
    const bytes = new Uint8Array(payload);
    switch (chance.below(5)) {
      case 0:
        return { payload: bytes.slice(0, chance.below(bytes.length)) };
      case 1:
        return { payload: Uint8Array.from([...bytes, chance.below(256)]) };
      case 2:
        bytes[chance.pick([VERSION_AT, CODE_BYTES_AT])]! ^= 1 << chance.below(8);
        return { payload: bytes };
      case 3:
        return { payload: chance.bytes(chance.between(1, 200)) };
      default: {
        const body = bytes.subarray(ENVELOPE_BYTES + 4 * bytes[MEMBER_COUNT_AT]!);
        if (bytes[KIND_AT] !== APPEND || !isAppendWithBlock(body)) {
          return { payload: bytes.slice(1) };
        }
        body[FIRST_BLOCK_AT + chance.below(SIGNED_HEAD_BYTES)]! ^= 1 << chance.below(8);
        return { payload: bytes, garbage: 'damagedBlock' };
      }
    }
  }

  /**
   * Common frames are no fault at an orderer that they do not name, and damaged blocks are counted
   * by their channel.
   */
  #checkDropped(frame: Frame, endpoint: MemberEndpoint, before: number): void {
    const mayCount = frame.garbage === 'damagedBlock' || frame.garbage === 'late';
    if (frame.isForSeveral || mayCount || endpoint.dropped() !== before) return;
    this.#observer?.garbageDelivered(frame.to, frame.subject, 'accepted');
  }

  #tellGarbage({ to, subject, garbage }: Frame): void {
    this.#observer?.garbageDelivered(to, subject, garbage);
  }

  /** The broker gives it to somebody else, under the subject it has: brokers do not change those. */
  #misrouted(frame: Frame): Frame {
    const others = [...this.#endpoints.keys()].filter((name) => name !== frame.to);
    return { ...frame, to: this.#chance.pick(others), garbage: 'misrouted' };
  }
}

/** Where things stand in the envelope. */
const VERSION_AT = 0;
const KIND_AT = 1;
const CODE_BYTES_AT = 2;
const MEMBER_COUNT_AT = 3;
const ENVELOPE_BYTES = 48;

/** Where the kind of the first entry and its block stand in the body of an append. */
const APPEND = 3;
const ENTRY_KIND_AT = 44;
const NOOP = 0;
const FIRST_BLOCK_AT = 49;
/** Header and signature. */
const SIGNED_HEAD_BYTES = 142 + 64;

function isAppendWithBlock(body: Uint8Array): boolean {
  return body.length > FIRST_BLOCK_AT + SIGNED_HEAD_BYTES && body[ENTRY_KIND_AT] !== NOOP;
}

const hasCodes = (payload: Uint8Array): boolean => payload[CODE_BYTES_AT] !== 0;

/** Of all receivers together. */
const ARRIVED_MAX = 300;

const noHeader = (): undefined => undefined;

function notHere(): never {
  throw new Error('members neither ask nor serve on their own connection');
}
