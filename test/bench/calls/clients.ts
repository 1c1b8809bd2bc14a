/** Calls each system through the Node.js client that an application would use. */
import { randomInt, randomUUID } from 'node:crypto';
import { join } from 'node:path';
import { pathToFileURL } from 'node:url';
import type { ChannelClient } from '@cairn/client';
import { connect } from 'nats';
import { numbered, STREAM, SUBJECT } from '../peers/jetstream-cluster.ts';
import { payloadOf } from '../peers/payload.ts';

interface CairnPlan {
  readonly checkout: string;
  readonly channel: string;
}

export type ClientPlan = { readonly url: string; readonly sizeBytes: number } & (
  | ({ readonly call: 'submit' } & CairnPlan)
  | ({ readonly call: 'block'; readonly blocks: number } & CairnPlan)
  | { readonly call: 'etcd' | 'jetstream' }
  | { readonly call: 'message'; readonly blocks: number }
);

/** Makes one call to the channel or stream with this number, and rejects unless the call had its full effect. */
export type Call = (channel: number) => Promise<void>;

export async function connectClient(plan: ClientPlan): Promise<Call> {
  const payload = Buffer.from(payloadOf(plan.sizeBytes));
  switch (plan.call) {
    case 'submit': {
      const client = await connectCairn(plan.url, plan);
      const channels: ChannelClient[] = [];
      return async (at) => {
        channels[at] ??= client.channel(numbered(plan.channel, at));
        const { duplicate } = await channels[at].submit(payload, { id: randomUUID() });
        if (duplicate) throw new Error('Cairn reported a new id as a duplicate.');
      };
    }
    case 'block': {
      const channel = (await connectCairn(plan.url, plan)).channel(plan.channel);
      return async () => {
        await channel.block(1 + randomInt(plan.blocks));
      };
    }
    case 'etcd': {
      const { Etcd3 } = await import('etcd3');
      const client = new Etcd3({ hosts: plan.url });
      return async () => {
        const key = randomUUID();
        const put = client.put(key).value(payload);
        const { succeeded } = await client.if(key, 'Create', '==', 0).then(put).commit();
        if (!succeeded) throw new Error('etcd reported that a new key exists.');
      };
    }
    case 'jetstream': {
      const stream = (await connect({ servers: plan.url, noAsyncTraces: true })).jetstream();
      return async (at) => {
        const { duplicate } = await stream.publish(numbered(SUBJECT, at), payload, {
          msgID: randomUUID(),
        });
        if (duplicate) throw new Error('JetStream reported a new id as a duplicate.');
      };
    }
    case 'message': {
      const connection = await connect({ servers: plan.url, noAsyncTraces: true });
      const { streams } = await connection.jetstreamManager();
      return async () => {
        await streams.getMessage(STREAM, { seq: 1 + randomInt(plan.blocks) });
      };
    }
  }
}

async function connectCairn(url: string, { checkout }: CairnPlan) {
  const entry = pathToFileURL(join(checkout, 'packages/client/dist/index.js'));
  const library: typeof import('@cairn/client') = await import(entry.href);
  return library.connect({ servers: url });
}
