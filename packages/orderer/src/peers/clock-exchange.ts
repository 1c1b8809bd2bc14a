/**
 * Exchanges wall clock readings with the other orderers.
 *
 * Clock readings travel in heartbeat frames. Orderers that have no heartbeats for each other send
 * an empty frame every two seconds. These frames also advertise the frame versions that an orderer
 * reads, and carry the challenge and response that protect against replays (`arrivals.ts`).
 * Because every pair of members exchanges them, their absence reveals a broken route.
 */
import type { Channel } from '../channel/channel.ts';
import type { HeartbeatSender } from './heartbeat-sender.ts';
import type { OrdererRecord } from './orderer-record.ts';
import type { Peer } from './peer.ts';
import type { PeerTable } from './peer-table.ts';

const EXCHANGE_INTERVAL_TICKS = 10;
const VERSION_OFFER_INTERVAL_TICKS = 100;
/**
 * The successor of a replaced peer counts each frame for the retired key as a forgery. The frames do
 * not stop altogether, because a key in one channel proves nothing about another channel.
 */
const REPLACED_PEER_INTERVAL_TICKS = 600;

const isParticipating = ({ membership }: Channel): boolean => membership.isParticipating;

export class ClockExchange {
  readonly #orderer;
  readonly #table: PeerTable;
  readonly #heartbeats: HeartbeatSender;
  /** Orderers whose clock was requested since the last round. */
  readonly #requested = new Set<Peer>();
  #ticks = 0;

  constructor(
    orderer: Pick<OrdererRecord, 'turns' | 'channels' | 'ports'>,
    table: PeerTable,
    heartbeats: HeartbeatSender,
  ) {
    this.#orderer = orderer;
    this.#table = table;
    this.#heartbeats = heartbeats;
  }

  joined(channel: Channel): void {
    for (const peer of this.#receiversIn([channel])) {
      if (peer.clock.wallMs === null && !this.#requested.has(peer)) this.#send(peer, true);
    }
  }

  requestAll(): void {
    for (const peer of this.#receiversIn(this.#orderer.channels())) {
      this.#send(peer, true);
      this.#heartbeats.offerNewest(peer);
    }
  }

  received(from: Peer, wallMs: number, requestsClock: boolean): void {
    from.clock.received(wallMs);
    from.silentSeconds = 0;
    if (requestsClock) this.#send(from, false);
  }

  tick(): void {
    this.#ticks += 1;
    if (this.#ticks % EXCHANGE_INTERVAL_TICKS !== 0) return;
    const reached = this.#heartbeats.takeReached();
    this.#requested.clear();
    const channels = this.#orderer.channels();
    const peers = this.#peersIn(channels);
    for (const peer of peers) peer.countSecond(this.#orderer.ports.memberBus.connected);
    for (const peer of this.#receiversIn(channels, peers)) {
      if (this.#ticks % REPLACED_PEER_INTERVAL_TICKS !== 0 && this.#table.seemsReplaced(peer))
        continue;
      const isKnown = peer.clock.wallMs !== null;
      if (!isKnown || !reached.has(peer)) this.#send(peer, !isKnown);
      if (this.#ticks % VERSION_OFFER_INTERVAL_TICKS === 0) this.#heartbeats.offerNewest(peer);
    }
  }

  #send(to: Peer, requestsClock: boolean): void {
    if (requestsClock) this.#requested.add(to);
    this.#heartbeats.sendClock(to, requestsClock);
    this.#orderer.turns.endSoon();
  }

  /** Omits the silent peers of channels that this orderer has left. */
  #receiversIn(channels: readonly Channel[], peers = this.#peersIn(channels)): Iterable<Peer> {
    if (channels.every(isParticipating)) return peers;
    const current = this.#peersIn(channels.filter(isParticipating));
    return [...peers].filter((peer) => peer.isHeard || current.has(peer));
  }

  /**
   * Returns the peers in these channels, including removed members whose nodes are still
   * configured.
   */
  #peersIn(channels: readonly Channel[]): ReadonlySet<Peer> {
    const othersIn = (channel: Channel) =>
      this.#table.othersIn(channel, [...channel.config.members, ...channel.config.nodes]);
    return new Set(channels.flatMap(othersIn));
  }
}
