/**
 * Sends thousands of random messages to every endpoint. Afterward, all orderers must be running
 * without internal errors or memory growth, and must serve a well-behaved client.
 *
 * Set CAIRN_FUZZ_MESSAGES=500000 for a longer run with three orderers. To repeat a run, set
 * CAIRN_SEED to the value in the test's name.
 */
import { afterAll, beforeAll, expect, test } from 'vitest';
import { errorsInLogs } from '../chaos/collect.ts';
import { connectHostile, publishHostile } from '../chaos/hostile-client.ts';
import { startCluster, type TestCluster } from '../support/cluster.ts';
import { RandomMessages } from '../support/random-messages.ts';

const messages = Number(process.env.CAIRN_FUZZ_MESSAGES ?? 2_500);
const seed = Number(process.env.CAIRN_SEED ?? Math.floor(Math.random() * 1e9));
const orderers = process.env.CAIRN_FUZZ_MESSAGES === undefined ? 1 : 3;
const BURST = 100;
const GROWTH_BYTES_MAX = 150 * 1024 * 1024;

let cluster: TestCluster;

beforeAll(async () => {
  cluster = await startCluster({ orderers });
});

afterAll(() => cluster?.close());

async function memoryOf(name: string): Promise<number> {
  return (await cluster.metrics(name))?.get('process_resident_memory_bytes') ?? 0;
}

/** Returns the replies with status 500, each of which indicates a bug. */
async function sendAll(): Promise<Set<string>> {
  const [server, inbox] = [cluster.natsUrl, '_INBOX.client'];
  const nats = await connectHostile({ server, seed: cluster.seed('client'), inbox });
  const bugs = new Set<string>();
  nats.subscribe(`${inbox}.>`, {
    callback: (_, message) => {
      if (message.headers?.get('Nats-Service-Error-Code') === '500') bugs.add(message.string());
    },
  });
  const random = new RandomMessages(seed, { user: 'client', orderer: 'orderer1' });
  for (let sent = 0; sent < messages; sent += BURST) {
    for (let each = 0; each < BURST; each++) publishHostile(nats, random.next());
    await nats.flush();
  }
  await nats.close();
  return bugs;
}

test(`${messages} random messages (CAIRN_SEED=${seed}) cause no harm`, {
  timeout: 60_000 + messages * 20,
}, async () => {
  const before = await Promise.all(cluster.names.map(memoryOf));
  const bugs = await sendAll();
  const channel = (await cluster.sdk()).channel('mychannel', { genesis: cluster.genesis() });
  const { block } = await channel.submit('an honest transaction', { timeoutMs: 30_000 });
  expect((await channel.block(block)).number).toBe(block);
  expect([...bugs]).toEqual([]);
  expect(cluster.names.filter((name) => !cluster.isRunning(name))).toEqual([]);
  const failures = await cluster.metricOfAll(
    'cairn_transport_dropped_total{reason="handlerFailed"}',
  );
  expect([...failures.values()]).toEqual(cluster.names.map(() => 0));
  expect(errorsInLogs(cluster)).toEqual([]);
  for (const [at, name] of cluster.names.entries()) {
    expect((await memoryOf(name)) - before[at]!).toBeLessThan(GROWTH_BYTES_MAX);
  }
});
