/**
 * A gateway behind a real HTTP server, on an in-memory broker in real time. The test plays the
 * orderers on another connection.
 */

import { AllowedHosts, startServer } from '@cairn/http';
import { utf8 } from '@cairn/ledger';
import { realClock } from '@cairn/platform';
import type { MemoryBus } from '@cairn/test/support/memory';
import { MemoryBroker } from '@cairn/test/support/memory';
import { type BusMessage, headerNames, type Rejection, subjectsOf } from '@cairn/transport';
import { Gateway, type GatewayOptions } from '../../src/gateway.ts';

export const subjects = subjectsOf('cairn');

export interface ServedGateway {
  readonly gateway: Gateway;
  readonly orderers: MemoryBus;
  readonly bus: GatewayOptions['bus'];
  readonly broker: MemoryBroker;
  /** The URL of `/v1/channels`. */
  readonly url: string;
  close(): Promise<void>;
}

export async function serveGateway(options: Partial<GatewayOptions> = {}): Promise<ServedGateway> {
  const broker = new MemoryBroker({
    nowMs: () => performance.now(),
    setTimer: (delayMs, fire) => realClock.after(delayMs, fire),
    schedule: (deliver) => queueMicrotask(deliver),
  });
  const bus = broker.connect({ name: 'gateway' });
  const gateway = new Gateway({
    bus,
    subjects,
    name: 'test',
    version: '0.0.0',
    natsServers: [],
    orderer: null,
    streamsMax: 10,
    usersFile: null,
    log: { debug: () => {}, info: () => {}, error: () => {} },
    ...options,
  });
  const listen = { host: '127.0.0.1', port: 0, setting: 'http', hosts: new AllowedHosts([]) };
  const server = await startServer(gateway.app, listen);
  const close = async () => {
    gateway.close();
    await server.close();
  };
  const url = `http://127.0.0.1:${server.port}/v1/channels`;
  return { gateway, bus, orderers: broker.connect({ name: 'orderers' }), broker, url, close };
}

export function infoOf(channel: string, channelId: string): object {
  return {
    status: 200,
    channel,
    channelId,
    height: 5,
    newestHash: 'cd'.repeat(32),
    leader: 'orderer1',
    state: 'leader',
    term: 1,
    configNumber: 0,
    members: [],
    settledBy: channelId,
    frozen: false,
    removed: false,
  };
}

/** Replies on a subject with the result of `response`, or not at all if that is null. */
export function respondOn(
  orderers: MemoryBus,
  subject: string,
  response: (message: BusMessage) => object | null,
): void {
  orderers.subscribe(subject, (message) => {
    const value = response(message);
    if (value === null || message.reply === null) return;
    const headers = 'error' in value && {
      [headerNames.errorCode]: `${(value as Rejection).status}`,
    };
    orderers.publish(message.reply, utf8(JSON.stringify(value)), headers ? { headers } : {});
  });
}
