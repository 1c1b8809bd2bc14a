/**
 * Reports that a deleted channel was removed, so that its clients stop retrying, or that this orderer
 * was removed from a channel, so that they know why nobody serves it.
 *
 * The channel's own subjects stay unsubscribed. A subscription would take requests from a new channel
 * with that name, or hide its "no responders". Clients instead send the channel id to the `watch`
 * subject, which reaches every orderer and is open to every reader of the channel.
 *
 * Invariant: only an orderer that committed the removal of that id replies with `CHANNEL_REMOVED`.
 */
import { fromHex, utf8 } from '@cairn/ledger';
import {
  type BusMessage,
  headerNames,
  type Rejection,
  rejection,
  type Subscription,
} from '@cairn/transport';
import type { OrdererRecord } from '../peers/orderer-record.ts';

/** Returns `CHANNEL_REMOVED` if the request specifies the id of a removed channel. */
export function findRemoval(
  { store }: Pick<OrdererRecord, 'store'>,
  request: Pick<BusMessage, 'subject' | 'header'>,
): Rejection | null {
  const channelId = request.header(headerNames.channelId) ?? '';
  if (!/^[0-9a-f]{64}$/.test(channelId) || !store.isRemoved(fromHex(channelId))) return null;
  const [, channel] = request.subject.split('.');
  const message = `Channel ${channel} was removed, and its blocks were deleted. Use another channel.`;
  return rejection('CHANNEL_REMOVED', { channel, channelId, message });
}

/**
 * Replies only on request, because a client takes the first reply, and this one could hide
 * `CHANNEL_REMOVED`. The error is retryable: the members may only be down.
 */
function findOwnRemoval(
  orderer: Pick<OrdererRecord, 'ordererName' | 'channel'>,
  request: Pick<BusMessage, 'subject' | 'header'>,
): Rejection | null {
  if (request.header(headerNames.formerMembers) !== 'true') return null;
  const channel = orderer.channel(request.subject.split('.')[1]!);
  if (channel === undefined || !channel.membership.wasRemoved || channel.fence.isFenced)
    return null;
  const message = `${orderer.ordererName} was removed from channel ${channel.name}, and none of the remaining members can be reached from here. See \`cairn status\`.`;
  return rejection('NO_ANSWER', { ...channel.identity, message });
}

export function serveRemovals(
  orderer: Pick<OrdererRecord, 'ports' | 'subjects' | 'store' | 'ordererName' | 'channel'>,
): Subscription {
  const { bus } = orderer.ports;
  return bus.subscribe(orderer.subjects.watch('*'), (request) => {
    const removal = findRemoval(orderer, request) ?? findOwnRemoval(orderer, request);
    if (removal === null || request.reply === null) return;
    const headers = {
      [headerNames.errorCode]: String(removal.status),
      [headerNames.error]: removal.error.message,
    };
    bus.publish(request.reply, utf8(JSON.stringify(removal)), { headers });
  });
}
