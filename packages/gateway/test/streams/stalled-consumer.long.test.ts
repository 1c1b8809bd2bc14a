/** Measures the memory that a gateway holds for consumers that have stopped reading. */
import { get } from 'node:http';
import { connect } from 'node:net';
import { setImmediate as turn } from 'node:timers/promises';
import { setFlagsFromString } from 'node:v8';
import { runInNewContext } from 'node:vm';
import { type ChannelClient, isReceipt } from '@cairn/client';
import { MEMORY_BYTES_MAX } from '@cairn/http';
import { startCluster, type TestCluster } from '@cairn/test/support/cluster';
import { until } from '@cairn/test/support/until';
import { type Bus, connectNatsBus, inboxPrefixOf, subjectsOf } from '@cairn/transport';
import { afterAll, beforeAll, expect, onTestFinished, test } from 'vitest';
import { type ServedGateway, serveGateway } from '../support/served-gateway.ts';

const MIB = 1024 * 1024;
const PATIENCE_MS = 150_000;
/** The largest blocks, with the most signed transactions, produce the largest events. */
const DEFINITION = `channel: mychannel
members: [orderer1]
batch: { maxTransactions: 5000, preferredBytes: 600000 }
`;
/** Fills the socket buffers and the shared log. */
const BLOCKS = 4;
const STREAMS = 500;

let cluster: TestCluster;
let channel: ChannelClient;
let bus: Bus;
let served: ServedGateway;
let written = 0;
/** All tests share the baseline, so memory that closed streams still hold counts too. */
let baselineBytes = 0;

beforeAll(async () => {
  cluster = await startCluster({ orderers: 1, channels: { mychannel: DEFINITION } });
  channel = (await cluster.sdk()).channel('mychannel');
  bus = await connectNatsBus({
    servers: [cluster.natsUrl],
    credentials: { kind: 'nkeySeed', nkeySeed: cluster.seed('client') },
    inboxPrefix: inboxPrefixOf('client'),
    name: 'gateway',
  });
  served = await serveGateway({ bus, subjects: subjectsOf('cairn', 'client'), streamsMax: 2_000 });
  baselineBytes = await heldBytes();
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

/** Opens streams whose clients read nothing after the response headers. */
async function stall(path: string): Promise<void> {
  const { port, pathname } = new URL(served.url);
  const buffer = Buffer.alloc(12);
  for (let count = 0; count < STREAMS; count++) {
    const status = await new Promise((resolve, reject) => {
      const callback = () => {
        resolve(buffer.toString());
        return false;
      };
      const socket = connect({
        host: '127.0.0.1',
        port: Number(port),
        onread: { buffer, callback },
      });
      socket
        .on('error', reject)
        .write(`GET ${pathname}/mychannel/${path} HTTP/1.1\r\nHost: localhost\r\n\r\n`);
      onTestFinished(() => void socket.destroy());
    });
    expect(status).toBe('HTTP/1.1 200');
  }
}

/** Opens a stream from another address, which reads nothing until `readAll` is called. */
async function open(from: 'next' | 'oldest') {
  const skipped = from === 'next' ? written : 0;
  const url = `${served.url}/mychannel/transaction-events?from=${from}`;
  const response = await new Promise<NodeJS.ReadableStream>((resolve, reject) => {
    const request = get(url, { agent: false, localAddress: '127.0.0.2' }, resolve).on(
      'error',
      reject,
    );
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

// Only Linux has a second loopback address by default.
test.skipIf(process.platform !== 'linux').each([
  ['transaction-events?from=next', BLOCKS, 'next'],
  ['transaction-events?from=oldest', 0, 'oldest'],
  ['events?lastEventId=0', 1, 'next'],
  ['live', 1, 'next'],
] as const)(
  '500 stalled streams of %s stay within the quota, and other callers are served',
  async (path, blocks, from) => {
    await stall(path);
    const reading = await open(from);
    let peakBytes = 0;
    for (let step = 0; step < Math.max(blocks, 3); step++) {
      if (step < blocks) await write(1);
      await reading.readAll();
      peakBytes = Math.max(peakBytes, (await heldBytes()) - baselineBytes);
    }
    process.stdout.write(`Stalled streams of ${path} add ${(peakBytes / MIB).toFixed(1)} MiB.\n`);
    expect(peakBytes).toBeLessThan(MEMORY_BYTES_MAX / 2);
    // The address of the stalled streams can still submit and read.
    const url = `${served.url}/mychannel`;
    const submitted = await fetch(`${url}/transactions?id=t${++written}`, {
      method: 'POST',
      body: 'pay',
    });
    expect([submitted.status, (await fetch(`${url}/blocks?limit=1`)).status]).toEqual([200, 200]);
  },
  240_000,
);
