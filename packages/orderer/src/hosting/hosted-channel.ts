/**
 * Opens a stored channel and connects it to its orderer and its NATS endpoints.
 *
 * The `ChannelHost` and the `ChannelLink` are created before the channel, so the channel must not
 * call their functions while it is being opened.
 */
import type { ChannelStore } from '@cairn/store';
import type { Channel } from '../channel/channel.ts';
import { openChannel } from '../channel/open.ts';
import { ChannelEndpoints } from '../endpoints/channel-endpoints.ts';
import type { EndpointServices } from '../endpoints/context.ts';
import type { LiveStates } from '../endpoints/live-states.ts';
import { createLink } from '../peers/channel-link.ts';
import type { OrdererRecord } from '../peers/orderer-record.ts';
import type { Peers } from '../peers/peers.ts';
import type { Signatures } from '../ports.ts';
import type { Pruner } from '../pruning/pruner.ts';
import type { Pacer } from '../resources/pacer.ts';
import type { ChannelHost } from '../state/orderer-services.ts';
import { problemOf } from '../state/problem.ts';
import { silentChannelObserver } from '../telemetry.ts';
import type { Ticker } from './ticker.ts';

/** The orderer-wide components that serve every open channel. */
export interface SharedComponents {
  readonly ticker: Ticker;
  readonly pacer: Pacer;
  readonly peers: Peers;
  readonly pruner: Pruner;
  readonly liveStates: LiveStates;
  readonly signatures: Signatures;
  readonly endpointServices: EndpointServices;
}

export type HostedChannel = ReturnType<typeof hostChannel>;

export function hostChannel(store: ChannelStore, orderer: OrdererRecord, shared: SharedComponents) {
  const { name } = store;
  const { turns, telemetry, ports, subjects } = orderer;
  const { clock, random } = ports;
  // Once the channel has ended, a late event must not reopen its endpoints.
  let hasEnded = false;
  const openEndpoints = () => (hasEnded ? null : endpoints);
  const guard = (work: () => void): boolean => turns.guard(channel, work);
  const host: ChannelHost = {
    ...orderer,
    logger: orderer.logOf(name),
    observer: telemetry.channelObserver?.(name) ?? silentChannelObserver,
    guard,
    markDirty: () => turns.markDirty(channel),
    write: (seq, write, canWait) => turns.issue(channel, seq, write, canWait),
    ticksChanged: (tickMs) => shared.ticker.retime(channel, tickMs),
    runInBackground: (task, ended) =>
      shared.pacer.run(task, (work) => !hasEnded && guard(work), ended),
    verifySignatures: (signed, done) =>
      shared.signatures.verify(signed, (isValid) => {
        guard(() => done(isValid));
        turns.markDirty(channel);
      }),
    knownCommit: () => orderer.catchUp.knownCommit(channel),
    publishEvent: (payload) => ports.bus.publish(subjects.events(name), payload),
    noticed: (event) => {
      if (event.type === 'leader') shared.peers.probes.leaderChanged();
      shared.liveStates.noticed(channel, event);
    },
    leadershipChanged: (leads) => {
      if (hasEnded) return;
      orderer.spread.setLeading(name, leads);
      endpoints.setLeading(leads);
    },
    leaveSharedEndpoints: () => openEndpoints()?.leave(),
    standingChanged: () => openEndpoints()?.standingChanged(),
    keepEvidence: (reason, block) => telemetry.keepEvidence?.(name, reason, block),
    keepContradiction: (evidence) => telemetry.keepContradiction?.(name, evidence),
  };
  const link = createLink(orderer, shared.peers, () => channel);
  const identity = { ...orderer.identity, directory: store.directory };
  const channel: Channel = openChannel({ store, orderer: identity, host, link, clock, random });
  const endpoints = new ChannelEndpoints({
    ...shared.endpointServices,
    channel,
    guard,
    readFailed: (error) => {
      const { code, message } = problemOf(error);
      host.logger.error({ code }, message);
    },
    pruningInfo: () => shared.pruner.infoOf(channel, store),
  });
  /** Stops the channel before it is deleted from this disk. */
  const end = (): void => {
    channel.leave();
    endpoints.delete();
    hasEnded = true;
  };
  return { channel, endpoints, end };
}
