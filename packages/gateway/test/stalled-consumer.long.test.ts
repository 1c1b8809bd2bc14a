/** Measures the memory that a gateway holds for a consumer that has stopped reading. */
import { get } from 'node:http';
import { setImmediate as turn } from 'node:timers/promises';
import { setFlagsFromString } from 'node:v8';
import { runInNewContext } from 'node:vm';
import { type ChannelClient, isReceipt } from '@cairn/client';
import { startCluster, type TestCluster } from '@cairn/test/support/cluster';
import { until } from '@cairn/test/support/until';
import { type Bus, connectNatsBus, inboxPrefixOf, subjectsOf } from '@cairn/transport';
import { afterAll, beforeAll, expect, onTestFinished, test } from 'vitest';
import { type ServedGateway, serveGateway } from './support/served-gateway.ts';

const MIB = 1024 * 1024;
const PATIENCE_MS = 150_000;
/** The largest blocks, with the most signed transactions, produce the largest events. */
const DEFINITION = `channel: mychannel
members: [orderer1]
batch: { maxTransactions: 5000, preferredBytes: 600000 }
`;
/** Fills the socket buffers, the orderer's window and the buffer of the shared stream. */
const BLOCKS = 18;

let cluster: TestCluster;
let channel: ChannelClient;
let bus: Bus;
let served: ServedGateway;
const streams = { opened: 0, closed: 0 };
let written = 0;

beforeAll(async () => {
  cluster = await startCluster({ orderers: 1, channels: { mychannel: DEFINITION } });
  channel = (await cluster.sdk()).channel('mychannel');
  bus = await connectNatsBus({
    servers: [cluster.natsUrl],
    credentials: { kind: 'nkeySeed', nkeySeed: cluster.seed('client') },
    inboxPrefix: inboxPrefixOf('client'),
    name: 'gateway',
  });
  const subscribe = bus.subscribe.bind(bus);
  bus.subscribe = (subject, ...rest) => {
    const subscription = subscribe(subject, ...rest);
    // The connection keeps one wildcard subscription for all replies.
    if (subject.endsWith('*')) return subscription;
    streams.opened++;
    const close = () => {
      streams.closed++;
      subscription.close();
    };
    return { ...subscription, close };
  };
  served = await serveGateway({ bus, subjects: subjectsOf('cairn', 'client') });
}, 120_000);

afterAll(async () => {
  await served?.close();
  await bus?.close();
  await cluster?.close();
}, 60_000);

async function write(blocks: number): Promise<void> {
  // The channel has no writer policy, so it accepts a signature that is quick to produce.
  const authorship = { author: Buffer.alloc(32, 1), signature: Buffer.alloc(64, 255) };
  function* submissions() {
    for (let left = blocks * 5_000; left > 0; left--) {
      yield { id: `t${++written}`, payload: 'payload', authorship };
    }
  }
  for await (const { outcome } of channel.submitMany(submissions(), { untilCommitted: true })) {
    if (!isReceipt(outcome)) throw new Error(JSON.stringify(outcome));
  }
}

setFlagsFromString('--expose-gc');
const collectGarbage: () => void = runInNewContext('gc');

async function heldBytes(): Promise<number> {
  // Buffers are freed after the collection that finds them.
  for (let count = 0; count < 3; count++) await turn(collectGarbage());
  const { heapUsed, external } = process.memoryUsage();
  return heapUsed + external;
}

/** Waits until the block that the gateway may still be encoding has been released. */
async function expectBounded(before: number, title: string): Promise<void> {
  let addedMib = 0;
  const measure = async () => {
    addedMib = ((await heldBytes()) - before) / MIB;
    return addedMib;
  };
  await expect.poll(measure, { interval: 500 }).toBeLessThan(16);
  process.stdout.write(`A stalled consumer of ${title} adds ${addedMib.toFixed(1)} MiB.\n`);
}

/** Opens a stream that reads nothing until `readAll` is called. */
async function open(from: 'next' | 'oldest') {
  const skipped = from === 'next' ? written : 0;
  const url = `${served.url}/mychannel/transaction-events?from=${from}`;
  const response = await new Promise<NodeJS.ReadableStream>((resolve, reject) => {
    const request = get(url, { agent: false }, resolve).on('error', reject);
    onTestFinished(() => void request.destroy());
  });
  let received = 0;
  let rest = '';
  /** Starts reading, and waits until every transaction has arrived. */
  const readAll = async (): Promise<void> => {
    response.removeAllListeners('data').on('data', (chunk: Buffer) => {
      const parts = (rest + chunk.toString('latin1')).split('"id":"t');
      rest = parts.pop()!.slice(-6);
      received += parts.length;
    });
    await until('the consumer is up to date', () => received >= written - skipped, PATIENCE_MS);
    expect(received).toBe(written - skipped);
  };
  return { readAll };
}

test('a stalled consumer of new blocks adds at most 16 MiB, and delays no other consumer', async () => {
  const reading = await open('next');
  await reading.readAll();
  // One-time costs, such as compiled code, belong to the baseline.
  await write(2).then(reading.readAll);
  const before = await heldBytes();
  const stalled = await open('next');
  await write(BLOCKS).then(reading.readAll);
  await expectBounded(before, 'new blocks');
  await stalled.readAll();
}, 180_000);

test('a stalled consumer of old blocks adds at most 16 MiB', async () => {
  await until('the earlier streams have ended', () => streams.closed === streams.opened);
  const { closed } = streams;
  const before = await heldBytes();
  await open('oldest');
  // The gateway gives up its stream once the orderer's window has been full for a few seconds.
  await until('the consumer has stalled', () => streams.closed > closed, PATIENCE_MS);
  await expectBounded(before, 'old blocks');
}, 180_000);
