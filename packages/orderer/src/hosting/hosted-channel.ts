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
import type { RaftStatusPublisher } from '../endpoints/raft-status-publisher.ts';
import type { Pruner } from '../maintenance/pruning/pruner.ts';
import { createLink } from '../peers/channel-link.ts';
import type { OrdererRecord } from '../peers/orderer-record.ts';
import type { Peers } from '../peers/peers.ts';
import type { Signatures } from '../ports.ts';
import type { EndpointServices } from '../requests/context.ts';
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
  readonly raftStatusPublisher: RaftStatusPublisher;
  readonly signatures: Signatures;
  readonly endpointServices: EndpointServices;
}

export class HostedChannel {
  readonly channel: Channel;
  readonly endpoints: ChannelEndpoints;
  #hasEnded = false;

  constructor(store: ChannelStore, orderer: OrdererRecord, shared: SharedComponents) {
    const { clock, random } = orderer.ports;
    const host = this.#createHost(store.name, orderer, shared);
    const link = createLink(orderer, shared.peers, () => this.channel);
    const identity = { ...orderer.identity, directory: store.directory };
    this.channel = openChannel({ store, orderer: identity, host, link, clock, random });
    this.endpoints = new ChannelEndpoints({
      ...shared.endpointServices,
      channel: this.channel,
      observer: host.observer,
      hasEnded: () => this.#hasEnded,
      runOrFail: host.runOrFail,
      readFailed: (error) => {
        const { code, message } = problemOf(error);
        host.logger.error({ code }, message);
      },
      pruningInfo: () => shared.pruner.infoOf(this.channel, store),
    });
  }

  /** Stops the channel before it is deleted from this disk. */
  end(): void {
    this.channel.leave();
    this.endpoints.delete();
    this.#hasEnded = true;
  }

  #rejoin(bootstrap: OrdererRecord['bootstrap']): void {
    const { name, channelId } = this.channel;
    bootstrap.step<void>(
      name,
      () => {},
      (finish) => {
        // An earlier step may have recovered or deleted this copy.
        if (this.#hasEnded) finish();
        else bootstrap.renumber(name, channelId, null, () => finish());
      },
    );
  }

  /** Null once the channel has ended, so that a late event cannot reopen its endpoints. */
  get #openEndpoints(): ChannelEndpoints | null {
    return this.#hasEnded ? null : this.endpoints;
  }

  #createHost(name: string, orderer: OrdererRecord, shared: SharedComponents): ChannelHost {
    const { turns, telemetry, ports, subjects } = orderer;
    const runOrFail = (work: () => void): boolean => turns.runOrFail(this.channel, work);
    return {
      ...orderer,
      logger: orderer.logOf(name),
      observer: telemetry.channelObserver?.(name) ?? silentChannelObserver,
      runOrFail,
      markDirty: () => turns.markDirty(this.channel),
      write: (seq, write) => turns.issue(this.channel, seq, write),
      ticksChanged: (tickMs) => shared.ticker.retime(this.channel, tickMs),
      runInBackground: (task, ended) =>
        shared.pacer.run(task, (work) => !this.#hasEnded && runOrFail(work), ended),
      verifySignatures: (signed, done) =>
        shared.signatures.verify(signed, (isValid) => {
          runOrFail(() => done(isValid));
          turns.markDirty(this.channel);
        }),
      knownCommit: () => orderer.catchUp.knownCommit(this.channel),
      publishEvent: (payload) => ports.bus.publish(subjects.events(name), payload),
      noticed: (event) => {
        if (event.type === 'leader') shared.peers.probes.leaderChanged();
        shared.raftStatusPublisher.noticed(this.channel, event);
      },
      leadershipChanged: (leads) => {
        if (this.#hasEnded) return;
        orderer.spread.setLeading(name, leads);
        this.endpoints.setLeading(leads);
      },
      leaveSharedEndpoints: () => this.#openEndpoints?.leave(),
      eligibilityChanged: () => this.#openEndpoints?.eligibilityChanged(),
      rejoin: () => this.#rejoin(orderer.bootstrap),
      givenUpRecoveries: orderer.bootstrap.givenUpRecoveries,
      keepEvidence: (reason, block) => telemetry.keepEvidence?.(name, reason, block),
      keepContradiction: (evidence) => telemetry.keepContradiction?.(name, evidence),
    };
  }
}
