/** The systems that `light` compares, and how to start and submit to each one. */
import { resolve } from 'node:path';
import { pathToFileURL } from 'node:url';
import * as library from '@cairn/client';
import { connect } from 'nats';
import { CHANNEL, type Cluster, startCairn } from '../peers/cairn-cluster.ts';
import { SUBJECT, startJetStream } from '../peers/jetstream-cluster.ts';
import { startBare } from './bare-cluster.ts';
import { SUBMISSION } from './bare-subjects.ts';
import { EtcdClient } from './etcd-client.ts';
import { startEtcd } from './etcd-cluster.ts';

export interface LightClient {
  /** Resolves when the transaction is acknowledged. */
  submit(payload: Uint8Array): Promise<unknown>;
  close(): Promise<void>;
}

export interface LightSystem {
  readonly name: string;
  start(folder: string): Promise<Cluster>;
  connect(url: string): Promise<LightClient>;
}

/** Runs two channels, one of them idle. `checkout` selects another build, including its library. */
export async function cairnOf(name: string, checkout?: string): Promise<LightSystem> {
  const { connect: connectCairn } =
    checkout === undefined
      ? library
      : ((await import(
          pathToFileURL(resolve(checkout, 'packages/client/dist/index.js')).href
        )) as typeof library);
  return {
    name,
    start: (folder) =>
      startCairn({
        folder,
        idleChannels: ['idle'],
        ...(checkout !== undefined && { checkout: resolve(checkout) }),
      }),
    async connect(url) {
      const client = await connectCairn({ servers: url });
      const channel = client.channel(CHANNEL);
      return { submit: (payload) => channel.submit(payload), close: () => client.close() };
    },
  };
}

export const etcd: LightSystem = {
  name: 'etcd',
  start: startEtcd,
  async connect(url) {
    const client = new EtcdClient(url);
    let written = 0;
    return {
      submit: (payload) => client.put(`transaction${written++}`, payload),
      close: () => client.close(),
    };
  },
};

export const bare: LightSystem = {
  name: 'messages and syncs',
  start: startBare,
  async connect(url) {
    const connection = await connect({ servers: url, noAsyncTraces: true });
    return {
      submit: (payload) => connection.request(SUBMISSION, payload, { timeout: 5_000 }),
      close: () => connection.close(),
    };
  },
};

export const jetStream: LightSystem = {
  name: 'JetStream',
  start: (folder) => startJetStream({ folder, garbagePercent: 0 }),
  async connect(url) {
    const connection = await connect({ servers: url, noAsyncTraces: true });
    return {
      async submit(payload) {
        const answer = await connection.request(SUBJECT, payload, { timeout: 5_000 });
        if (answer.string().includes('"error"')) throw new Error(answer.string());
      },
      close: () => connection.close(),
    };
  },
};
