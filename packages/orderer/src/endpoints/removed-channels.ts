/**
 * Reports that a deleted channel was removed, so that its clients stop retrying.
 *
 * The channel's own subjects stay unsubscribed. A subscription would take requests from a new channel
 * with that name, or hide its "no responders". Clients instead send the channel id to the `watch`
 * subject, which reaches every orderer and is open to every reader of the channel.
 *
 * Invariant: only an orderer that committed the removal of that id replies.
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

export function serveRemovals(
  orderer: Pick<OrdererRecord, 'ports' | 'subjects' | 'store'>,
): Subscription {
  const { bus } = orderer.ports;
  return bus.subscribe(orderer.subjects.watch('*'), (request) => {
    const removal = findRemoval(orderer, request);
    if (removal === null || request.reply === null) return;
    const headers = {
      [headerNames.errorCode]: String(removal.status),
      [headerNames.error]: removal.error.message,
    };
    bus.publish(request.reply, utf8(JSON.stringify(removal)), { headers });
  });
}
