/** Binds the orderer's peer components to one channel, which uses them as its `ChannelLink`. */
import type { Channel } from '../channel/channel.ts';
import { SLOW_DISK_LEADS } from '../resources/leader-spread.ts';
import type { ChannelLink } from '../state/orderer-services.ts';
import type { OrdererRecord } from './orderer-record.ts';
import type { Peers } from './peers.ts';

/**
 * Limits the bytes of committed blocks in flight to one member, across all channels.
 *
 * If a member hangs, these bytes queue up in the NATS server. Above 64 MiB, the server closes the
 * member's connection. Above half of that, it throttles everyone who publishes to that member,
 * which also delays a leader's messages to healthy members. All of a member's channels share one
 * connection, and their leaders are spread over several orderers.
 *
 * Raft starts with a sixteenth of this limit and adapts from there. The limit cannot be much lower:
 * at 4 MiB, a member fails to catch up while the others receive 70 MB/s.
 */
const CATCH_UP_BYTES_MAX = 16 * 1024 * 1024;
/** The minimum share of one channel. With less, catching up would take too many round trips. */
const CATCH_UP_BYTES_PER_CHANNEL_MIN = 16 * 1024;

export function catchUpBytesOf(channels: number): number {
  return Math.max(
    CATCH_UP_BYTES_PER_CHANNEL_MIN,
    Math.floor(CATCH_UP_BYTES_MAX / Math.max(1, channels)),
  );
}

/** `channel` is a getter function, because the link must exist before the channel can be opened. */
export function createLink(
  orderer: Pick<OrdererRecord, 'turns' | 'channels' | 'spread' | 'diskWatch'>,
  peers: Peers,
  channel: () => Channel,
): ChannelLink {
  const { table, outbound, versions } = peers;
  const { turns } = orderer;
  return {
    versions,
    peerIdOf: (node) => table.idOf(channel(), channel().nodes.nameOf(node) ?? ''),
    diskSpeedOf(node) {
      if (node === channel().nodeId) return orderer.diskWatch.isSlow ? 'slow' : 'fast';
      const peer = table.of(channel(), channel().nodes.nameOf(node) ?? '');
      if (!peer?.isHeard) return 'unknown';
      return orderer.spread.at(peer.id).leads < SLOW_DISK_LEADS ? 'fast' : 'slow';
    },
    wallMsOf: (name) => table.of(channel(), name)?.clock.wallMs ?? null,
    isClockUnconfirmed: (name) => table.of(channel(), name)?.clock.isUnconfirmed ?? false,
    silentReplyMsOf(name) {
      const peer = table.of(channel(), name);
      return peer?.isSilent ? peer.replyMsMax : null;
    },
    send(message) {
      outbound.send(channel(), message);
      turns.endSoon();
    },
    sendHeartbeat(to, commit) {
      outbound.sendHeartbeat(channel(), to, commit);
      turns.endSoon();
    },
    sendCommitNotice(to, notice) {
      outbound.sendCommitNotice(channel(), to, notice);
      turns.endSoon();
    },
    sendHead(to, head) {
      outbound.addHead(channel(), to, head);
      turns.endSoon();
    },
    fetchBlock: (from, number, done, blocksMax) =>
      peers.fetch(from, channel().name, `${number}`, done, blocksMax),
    catchUpBytesMax: () => catchUpBytesOf(orderer.channels().length),
  };
}
