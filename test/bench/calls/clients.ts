/** Calls each system through the Node.js client that an application would use. */
import { randomUUID } from 'node:crypto';
import type { ChannelClient } from '@cairn/client';
import { connect } from 'nats';
import type { Call } from '../support/callers.ts';
import { connectWith } from '../support/checkout.ts';
import { CHANNEL, numbered, payloadOf, SUBJECT } from '../support/load.ts';

export type ClientPlan = {
  readonly url: string;
  readonly sizeBytes: number;
} & (
  | { readonly system: 'library'; readonly checkout: string }
  | { readonly system: 'etcd' | 'jetstream' }
);

export type Operation = 'write' | 'certify' | 'deliver';

/** Each function prepares the calls of one measurement, which ends when `until` is aborted. */
type Operations = Partial<Record<Operation, (until: AbortSignal) => Call | Promise<Call>>>;

type BenchClient = Operations & { readonly close: () => unknown };

export function connectClient(plan: ClientPlan): Promise<BenchClient> {
  const payload = Buffer.from(payloadOf(plan.sizeBytes));
  switch (plan.system) {
    case 'library':
      return connectCairn(plan, plan.checkout, payload);
    case 'etcd':
      return connectEtcd(plan, payload);
    case 'jetstream':
      return connectJetStream(plan, payload);
  }
}

async function connectCairn(
  { url }: ClientPlan,
  checkout: string,
  payload: Buffer,
): Promise<BenchClient> {
  const client = await connectWith(checkout, url);
  const channels: ChannelClient[] = [];
  const channelAt = (at: number) => (channels[at] ??= client.channel(numbered(CHANNEL, at)));
  return {
    write: () => async (at) => {
      const { duplicate } = await channelAt(at).submit(payload, { id: randomUUID() });
      if (duplicate) throw new Error('Cairn reported a new id as a duplicate.');
    },
    certify: () => (at) => channelAt(at).submit(payload, { id: randomUUID(), certified: true }),
    deliver: (until) => startConsumer(channelAt(0), payload, until),
    close: () => client.close(),
  };
}

/** Returns a call that submits a transaction, and ends when a consumer has received it. */
async function startConsumer(
  channel: ChannelClient,
  payload: Buffer,
  until: AbortSignal,
): Promise<Call> {
  const waiting = new Map<string, () => void>();
  const consume = async (from: number) => {
    for await (const { transactions } of channel.follow({ from, until })) {
      for (const { id } of transactions) waiting.get(id)?.();
    }
  };
  void consume(await channel.height());
  const call = () => {
    const id = randomUUID();
    // The receipt is not awaited. A rejection is unhandled, and fails the benchmark.
    void channel.submit(payload, { id });
    return new Promise<void>((received) => waiting.set(id, received));
  };
  // The first call also waits for the stream to open, so it is not measured.
  await call();
  return call;
}

async function connectEtcd({ url }: ClientPlan, payload: Buffer): Promise<BenchClient> {
  const { Etcd3 } = await import('etcd3');
  const client = new Etcd3({ hosts: url });
  return {
    write: () => async () => {
      const key = randomUUID();
      const put = client.put(key).value(payload);
      const { succeeded } = await client.if(key, 'Create', '==', 0).then(put).commit();
      if (!succeeded) throw new Error('etcd reported that a new key exists.');
    },
    close: () => client.close(),
  };
}

async function connectJetStream({ url }: ClientPlan, payload: Buffer): Promise<BenchClient> {
  const connection = await connect({ servers: url, noAsyncTraces: true });
  const stream = connection.jetstream();
  return {
    write: () => async (at) => {
      const options = { msgID: randomUUID() };
      const { duplicate } = await stream.publish(numbered(SUBJECT, at), payload, options);
      if (duplicate) throw new Error('JetStream reported a new id as a duplicate.');
    },
    close: () => connection.close(),
  };
}
