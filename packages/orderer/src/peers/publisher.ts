/**
 * Publishes frames on the bus with the right subject, a version that the receivers read, and a MAC
 * for each receiver. A channel's frame that exceeds the message size limit is sent in fragments.
 */
import { readU32 } from '@cairn/ledger';
import { bytesIn, joinPieces, type Payload } from '@cairn/transport';
import type { Channel } from '../channel/channel.ts';
import { addMacs, macTrailerBytes, splitFrame } from '../frames/index.ts';
import type { FrameVersion } from '../release.ts';
import type { OrdererRecord } from './orderer-record.ts';
import type { Peer } from './peer.ts';
import type { PeerVersions } from './peer-versions.ts';
import type { TrafficKind } from './traffic.ts';

/** The subject, version and receivers of an outgoing frame. */
interface Route {
  readonly subject: string;
  readonly version: FrameVersion;
  readonly receivers: readonly Peer[];
}

export class Publisher {
  readonly #orderer;
  readonly #versions: PeerVersions;
  /** The random id of this process, included in its frames. */
  readonly #start: number;
  #nextFrameId = 1;
  /** Number of authenticated frames sent. */
  #count = 0;

  constructor(
    orderer: Pick<OrdererRecord, 'ordererName' | 'ports' | 'subjects' | 'traffic' | 'crypto'>,
    versions: PeerVersions,
  ) {
    this.#orderer = orderer;
    this.#versions = versions;
    this.#start = readU32(orderer.ports.random.bytes(4), 0);
  }

  /** Sends a channel's frame to one of its members. */
  toMember(to: Peer, channel: Channel, kind: TrafficKind, frame: Payload): void {
    const { subjects, ordererName: from } = this.#orderer;
    const subject = subjects.raft({ channel: channel.name, to: to.name, from });
    const version = this.#versions.versionFor(to);
    this.#publish({ subject, version, receivers: [to] }, kind, frame);
  }

  /**
   * Multicasts one append. Every member of the channel receives it, so all of them must read
   * `version`.
   */
  toMembers(
    receivers: readonly Peer[],
    channel: Channel,
    version: FrameVersion,
    frame: Payload,
  ): void {
    const { subjects, ordererName } = this.#orderer;
    const subject = subjects.raftToMembers(channel.name, ordererName);
    this.#publish({ subject, version, receivers }, 'append', frame);
  }

  /** Sends a frame that several channels share. It must not be longer than `frameBytesMax(1)`. */
  toOrderer(to: Peer, kind: TrafficKind, frame: Payload, forced?: FrameVersion): void {
    const version = forced ?? this.#versions.versionFor(to);
    const { subjects, ordererName: from } = this.#orderer;
    const subject = subjects.heartbeat({ to: to.name, from });
    this.#publishOne({ subject, version, receivers: [to] }, kind, frame);
  }

  /**
   * Returns the size of the largest frame that fits in one message in any version, including its
   * MACs.
   */
  frameBytesMax(receivers: number): number {
    const { extraBytes } = this.#versions.newest;
    return this.#orderer.ports.memberBus.payloadBytesMax - extraBytes - macTrailerBytes(receivers);
  }

  #publish(route: Route, kind: TrafficKind, frame: Payload): void {
    const bytesMax = this.frameBytesMax(route.receivers.length);
    if (bytesIn(frame) <= bytesMax) return this.#publishOne(route, kind, frame);
    for (const part of splitFrame(joinPieces(frame), this.#nextFrameId++, bytesMax)) {
      this.#publishOne(route, kind, part);
    }
  }

  #publishOne({ subject, version, receivers }: Route, kind: TrafficKind, frame: Payload): void {
    const { crypto, ports, traffic } = this.#orderer;
    const written = this.#versions.write(frame, version);
    this.#count += 1;
    const keys = receivers.map(({ sending }) => sending);
    const payload = addMacs(crypto, written, keys, {
      version: version.number,
      start: this.#start,
      count: this.#count,
      ...receivers[0]!.arrivals.greeting,
    });
    traffic.count(kind, 'out', bytesIn(payload));
    if (!ports.memberBus.publish(subject, payload)) traffic.drop('notSent');
  }
}
