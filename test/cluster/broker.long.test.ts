/**
 * Kills the NATS server under load, and keeps it down for eight seconds. Acknowledged transactions
 * must persist, submissions must resume automatically, and no orderer may exit.
 */
import { setTimeout as sleep } from 'node:timers/promises';
import type { ChannelClient } from '@cairn/client';
import { afterEach, beforeEach, expect, test } from 'vitest';
import { check } from '../chaos/checker.ts';
import { collectChains, errorsInLogs, leadersInLogs } from '../chaos/collect.ts';
import { History } from '../chaos/history.ts';
import { settle } from '../chaos/settle.ts';
import { Workload } from '../chaos/workload.ts';
import { startCluster, type TestCluster } from '../support/cluster.ts';
import { batchFrame, requestUntilServed, transactionBytes } from '../support/plain-nats.ts';
import { until } from '../support/until.ts';

const CHANNEL = 'mychannel';
const OUTAGE_MS = 8_000;

let cluster: TestCluster;
let channel: ChannelClient;

beforeEach(async () => {
  cluster = await startCluster({ orderers: 3 });
  channel = (await cluster.sdk()).channel(CHANNEL, { genesis: cluster.genesis() });
});

afterEach(() => cluster?.close());

test('with a small max_payload, every transaction of a bulk load gets its receipt', {
  timeout: 90_000,
}, async () => {
  // The client reconnects before the orderers do. It knows that the channel exists, so it waits.
  await channel.submit('before the restart');
  await cluster.stopNats();
  await cluster.startNats('max_payload: 131072');
  const lines = Array.from({ length: 2_000 }, (_, number) => ({ payload: `line ${number}` }));
  const outcomes: unknown[] = [];
  for await (const { outcome } of channel.submitMany(lines, { timeoutMs: 30_000 })) {
    outcomes.push(outcome);
  }
  expect(outcomes.filter((outcome) => (outcome as { status: number }).status !== 200)).toEqual([]);
  expect(outcomes).toHaveLength(lines.length);
  const nats = await cluster.bare();
  const frame = batchFrame(
    Array.from({ length: 500 }, (_, number) => transactionBytes(`frame-${number}`, 'x')),
  );
  const { json } = await requestUntilServed(nats, 'cairn.mychannel.batch', frame);
  expect(json).toMatchObject({ status: 413, error: { code: 'BATCH_TOO_LARGE' } });
  const state = await requestUntilServed(nats, 'cairn.mychannel.transaction', 'frame-0');
  expect(state.json.state).toBe('unknown');
});

test('nothing is lost when the server is killed twice and is down for eight seconds', {
  timeout: 90_000,
}, async () => {
  const history = new History();
  const bare = await cluster.bare();
  const workload = new Workload(CHANNEL, { sdk: channel, bare }, history);
  const running = workload.run({ transactions: 6_000, seconds: 18 });
  const expectProgress = async (): Promise<void> => {
    await channel.submit('is anybody there', { timeoutMs: 30_000 });
  };
  const stopNatsUnderLoad = async (): Promise<void> => {
    const before = history.count('acknowledged');
    await until('the load is flowing', () => history.count('acknowledged') >= before + 300);
    await cluster.stopNats();
  };
  await stopNatsUnderLoad();
  await cluster.startNats();
  await expectProgress();
  await stopNatsUnderLoad();
  const outage = sleep(OUTAGE_MS);
  await until('metrics say that there is no connection', async () => {
    const connected = await cluster.metricOfAll('cairn_transport_connected');
    return [...connected.values()].every((value) => value === 0);
  });
  for (const name of cluster.names)
    expect(await cluster.readiness(name)).toMatchObject({ ready: false });
  await outage;
  await cluster.startNats();
  await expectProgress();
  await running;
  expect(cluster.names.every((name) => cluster.isRunning(name))).toBe(true);

  const height = await settle(cluster, channel, history);
  const chains = await collectChains(cluster, CHANNEL, height);
  const leaders = leadersInLogs(cluster, CHANNEL);
  expect(check({ history, chains, served: [], leaders, strangersAllowed: true })).toEqual([]);
  expect(history.count('acknowledged')).toBeGreaterThan(6_000 / 2);
  expect(errorsInLogs(cluster)).toEqual([]);
});
