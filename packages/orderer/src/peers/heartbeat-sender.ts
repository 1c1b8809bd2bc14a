/**
 * Sends heartbeat frames. The heartbeats of all channels for the same orderer share frames, which
 * are sent at the end of a processing pass.
 *
 * Every heartbeat frame also carries this orderer's state: its clock, its disk status and its start
 * record (`starts.ts`). A frame with no heartbeats is therefore used to send the clock, and to
 * challenge a process that has not completed the handshake yet.
 */

import { getOrCreate } from '@cairn/platform';
import type { Channel } from '../channel/channel.ts';
import { type Heartbeat, HeartbeatFrameWriter, type SenderState } from '../frames/index.ts';
import type { Starts } from '../joining/starts.ts';
import type { FrameVersion } from '../release.ts';
import { SLOW_DISK_LEADS } from '../resources/leader-spread.ts';
import type { OrdererRecord } from './orderer-record.ts';
import type { Peer } from './peer.ts';
import type { PeerVersions } from './peer-versions.ts';
import type { Publisher } from './publisher.ts';

/** Maximum number of challenges sent to one orderer per tick. */
const GREETINGS_PER_TICK_MAX = 5;

export interface HeartbeatSenderDependencies {
  readonly versions: PeerVersions;
  readonly starts: Pick<Starts<Peer>, 'marksFor'>;
}

interface PendingFrame {
  readonly to: Peer;
  readonly writer: HeartbeatFrameWriter;
}

export class HeartbeatSender {
  readonly #orderer;
  readonly #publisher: Publisher;
  readonly #deps: HeartbeatSenderDependencies;
  /**
   * Keyed by receiver. The key also includes the number that identifies the channel's data (its
   * directory number), if that differs from the store's number.
   */
  readonly #collected = new Map<string, PendingFrame>();
  /** Orderers that have been sent a heartbeat frame since the last `takeReached`. */
  #reached = new Set<Peer>();
  /** Number of challenges sent to each orderer in this tick. */
  readonly #greeted = new Map<Peer, number>();

  constructor(
    orderer: Pick<
      OrdererRecord,
      'ports' | 'store' | 'turns' | 'diskReserve' | 'diskWatch' | 'spread'
    >,
    publisher: Publisher,
    deps: HeartbeatSenderDependencies,
  ) {
    this.#orderer = orderer;
    this.#publisher = publisher;
    this.#deps = deps;
  }

  /** Adds a heartbeat that the next `flush` sends. */
  add(to: Peer, { membership }: Channel, heartbeat: Heartbeat): void {
    this.#beatsFor(to, membership.directory).add(heartbeat, this.#publisher.frameBytesMax(1));
  }

  flush(): void {
    for (const { to, writer } of this.#collected.values()) {
      for (const frame of writer.take(() => this.#stateFor(to))) this.#publish(to, frame);
    }
  }

  /** Sends this orderer's clock immediately, in a frame without heartbeats. */
  sendClock(to: Peer, requestsClock: boolean): void {
    this.#publish(to, this.#clockFrame(to, requestsClock));
  }

  /**
   * Advertises this orderer's newest frame version to a peer with which it still uses an older
   * version.
   */
  offerNewest(to: Peer): void {
    const { versions } = this.#deps;
    if (versions.versionFor(to) !== versions.newest) this.#greet(to, versions.newest);
  }

  /**
   * Sends a challenge to a peer process that has not completed the handshake. Replayed frames also
   * trigger this, so it is rate-limited.
   */
  sendChallenge(to: Peer, version: FrameVersion): void {
    const count = this.#greeted.get(to) ?? 0;
    if (count < GREETINGS_PER_TICK_MAX) {
      this.#greeted.set(to, count + 1);
      this.#greet(to, version);
    }
    this.#orderer.turns.endSoon();
  }

  /** Returns the orderers that have been sent a heartbeat frame since the last call. */
  takeReached(): ReadonlySet<Peer> {
    const reached = this.#reached;
    this.#reached = new Set();
    return reached;
  }

  tick(): void {
    if (this.#greeted.size > 0) this.#greeted.clear();
  }

  #greet(to: Peer, version: FrameVersion): void {
    this.#publisher.toOrderer(to, 'heartbeat', this.#clockFrame(to, true), version);
  }

  #publish(to: Peer, frame: Uint8Array): void {
    this.#publisher.toOrderer(to, 'heartbeat', frame);
    this.#reached.add(to);
  }

  /**
   * Almost all channels identify their data by the same number (the store's directory number), so
   * their heartbeats can share frames.
   */
  #beatsFor(to: Peer, directory: number): HeartbeatFrameWriter {
    const key = directory === this.#orderer.store.directory ? to.id : `${to.id}/${directory}`;
    const begin = () => ({ to, writer: new HeartbeatFrameWriter(directory) });
    return getOrCreate(this.#collected, key, begin).writer;
  }

  #clockFrame(to: Peer, requestsClock: boolean): Uint8Array {
    const beats = this.#beatsFor(to, this.#orderer.store.directory);
    return beats.frameWithoutHeartbeats(this.#stateFor(to), requestsClock);
  }

  #stateFor(to: Peer): SenderState {
    const { ports, diskReserve, diskWatch, spread } = this.#orderer;
    return {
      wallMs: ports.clock.wallMs(),
      isBelowDiskReserve: diskReserve.isLow,
      leads: diskWatch.isFast ? spread.leads : SLOW_DISK_LEADS,
      isDrained: spread.actsDrained,
      ...this.#deps.starts.marksFor(to),
    };
  }
}
