/**
 * Periodically checks the members that are out of step with this orderer, because they may have
 * continued with a recovery (`channel/history-checks.ts`).
 *
 * An orderer that is down is out of step in all of its channels. Until it responds, it is therefore
 * queried for only one channel at a time.
 */
import { getOrCreate } from '@cairn/platform';
import type { Channel } from '../channel/channel.ts';
import type { OrdererRecord } from './orderer-record.ts';
import type { Peer } from './peer.ts';
import type { PeerTable } from './peer-table.ts';

/** In 100 ms ticks. */
const POLL_INTERVAL_TICKS = 10;

/** An overloaded member also falls silent, and must not get a request for every channel. */
const CHANNELS_PER_POLL_MAX = 32;

export class HistoryPolls {
  readonly #orderer;
  readonly #table: PeerTable;
  #ticks = 0;
  /** A peer whose key has changed responds to requests, although its frames are not heard. */
  readonly #responded = new Set<Peer>();

  constructor(orderer: Pick<OrdererRecord, 'channels'>, table: PeerTable) {
    this.#orderer = orderer;
    this.#table = table;
  }

  tick(): void {
    this.#ticks += 1;
    if (this.#ticks % POLL_INTERVAL_TICKS !== 0) return;
    const round = this.#ticks / POLL_INTERVAL_TICKS;
    for (const [peer, channels] of this.#channelsByPeer()) {
      const isRunning = this.#responded.delete(peer) || peer.isHeard;
      const count = Math.min(channels.length, isRunning ? CHANNELS_PER_POLL_MAX : 1);
      const onReply = () => this.#responded.add(peer);
      for (let at = round * count; at < (round + 1) * count; at++)
        channels[at % channels.length]!.fence.checks.check(peer.name, onReply);
    }
  }

  #channelsByPeer(): Map<Peer, Channel[]> {
    const byPeer = new Map<Peer, Channel[]>();
    for (const channel of this.#orderer.channels()) {
      for (const name of channel.fence.checks.membersOutOfStep) {
        const peer = this.#table.of(channel, name);
        if (peer !== null) getOrCreate(byPeer, peer, () => []).push(channel);
      }
    }
    return byPeer;
  }
}
