/** Starts an orderer's two HTTP listeners: the REST API and the operations listener. */

import { permittedUser } from '@cairn/client/internal';
import { type RunningGateway, serveGateway } from '@cairn/gateway';
import { AllowedHosts, type RunningServer, startServer } from '@cairn/http';
import {
  channelFacts,
  Health,
  type Logger,
  type Orderer,
  type ReadinessFacts,
} from '@cairn/orderer';
import type { Metrics } from '@cairn/orderer/metrics';
import { version } from '@cairn/platform/version';
import type { FileDisk } from '@cairn/store';
import { type Bus, subjectsOf } from '@cairn/transport';
import type { OrdererConfig } from './config.ts';
import type { ProcessLog } from './log.ts';
import type { NatsProblem } from './nats-problem.ts';
import { operationsApp, type ProcessState } from './operations.ts';

/** The state shared by the components of an orderer process. */
export interface ProcessContext {
  readonly config: OrdererConfig;
  readonly metrics: Metrics;
  readonly log: ProcessLog;
  /** The logger for lines that concern no channel. */
  readonly logger: Logger;
  readonly nats: NatsProblem;
  readonly state: ProcessState;
}

/** Starts the operations listener, which needs neither the data nor NATS. Throws `PORT_IN_USE`. */
export function startOperations(context: ProcessContext): Promise<RunningServer> {
  const { config, state } = context;
  return startServer(operationsApp({ ...context, ordererName: config.name }), {
    ...config.operations,
    setting: 'operations.',
    hosts: hostsOf(config),
    isStopping: () => state.running?.isStopping() ?? false,
  });
}

/** Starts the REST API, and makes the probes report on `orderer`. Throws `PORT_IN_USE`. */
export async function startGateway(
  context: ProcessContext,
  orderer: Orderer,
  bus: Bus,
  disk: FileDisk,
): Promise<RunningGateway> {
  const { config, logger } = context;
  const health = new Health(() => readinessFactsOf(context, orderer, disk));
  const user = await permittedUser(bus, config.prefix, config.name);
  const options = {
    bus,
    subjects: subjectsOf(config.prefix, user),
    name: orderer.name,
    version,
    natsServers: config.nats.servers,
    orderer: {
      name: orderer.name,
      channelNames: () => orderer.channels.map(({ name }) => name),
      channelIdOf: (name: string) => orderer.channel(name)?.identity.channelId ?? null,
      hasCurrentCopy: (name: string, id: string) => orderer.hasCurrentCopy(name, id),
    },
    pinnedIdOf: (name: string) => pinnedIdOf(name, config, orderer),
    problem: () => health.problem,
    streamsMax: config.limits.deliverStreamsMax,
    usersFile: config.http.usersFile ?? null,
    log: logger,
  };
  const gateway = await serveGateway(options, {
    ...config.http,
    setting: 'http.',
    hosts: hostsOf(config),
    isStopping: () => orderer.stopping,
  });
  context.state.running = { health, isStopping: () => orderer.stopping };
  context.metrics.watchHttp(gateway.readings);
  return gateway;
}

/**
 * Among organizations, the owner's consent decides which ledger a name stands for. With one owner,
 * a copy without a leader may have missed the channel's removal and re-creation.
 */
function pinnedIdOf(name: string, { operators }: OrdererConfig, orderer: Orderer): string | null {
  const channel = orderer.channel(name);
  if (operators !== undefined) return channel?.identity.channelId ?? orderer.consent.idOf(name);
  const isLive = channel?.leaderName != null && !channel.config.removed;
  return isLive ? channel.identity.channelId : null;
}

/**
 * Returns the allowed host names. They include the orderer's own name and listen addresses, which
 * is how other machines reach it on a container network.
 */
const hostsOf = ({ hosts, name, http, operations }: OrdererConfig): AllowedHosts =>
  new AllowedHosts([...hosts, name, http.host, operations.host]);

function readinessFactsOf(
  { config, nats }: ProcessContext,
  orderer: Orderer,
  disk: FileDisk,
): ReadinessFacts {
  const { store, bootstrap, consent } = orderer;
  const hasOperators = config.operators !== undefined;
  const held = store.channels().map(({ name }) => name);
  const names = new Set([...held, ...bootstrap.preparedNames, ...consent.pinned]);
  return {
    // Among organizations, a channel stays prepared for as long as a partner takes to join it.
    wanted: [...names].filter((name) => !hasOperators || !store.prepared().has(name)),
    withoutConsent: [...consent.awaited, ...consent.withdrawn.map(({ name }) => name)],
    hasOperators,
    open: orderer.isOpen,
    connected: orderer.connected,
    whyDisconnected: nats.sentence,
    stopping: orderer.stopping,
    diskFull: orderer.isDiskFull,
    sizeLimitMessage: orderer.isDiskFull ? disk.sizeLimitMessage() : null,
    channel: (name) => {
      const channel = orderer.channel(name);
      return channel && channelFacts(channel, orderer.blocksBehind(channel));
    },
    whyUnopened: (name) => orderer.whyUnopened(name),
  };
}
