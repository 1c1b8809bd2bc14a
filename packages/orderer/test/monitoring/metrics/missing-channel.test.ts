/** An orderer reports a channel that its configuration pins, but that its disk does not hold. */
import { toHex } from '@cairn/ledger';
import { parsePrometheus } from '@cairn/test/support/prometheus-text';
import { verdicts } from '@cairn/transport';
import { expect, test } from 'vitest';
import { Metrics } from '../../../src/monitoring/metrics/metrics.ts';
import { MemoryCluster } from '../../support/memory-cluster.ts';
import { sendSigned, setOperators } from '../../support/operator.ts';

const channel = 'mychannel';
const orderer = 'orderer1';
const host = { diskFreeBytes: () => 0, credentialsExpireSeconds: 0, certificatesExpireSeconds: {} };

/** Restarts three orderers that pin the channel, with empty disks for those in `emptied`. */
function restartWithout(emptied: readonly string[]) {
  const cluster = new MemoryCluster({ seed: 90, orderers: 3, channels: [channel] });
  setOperators(cluster);
  cluster.start();
  cluster.awaitLeader();
  const { hash, bytes: genesis } = cluster.genesis.get(channel)!;
  for (const name of ['orderer1', 'orderer2', 'orderer3']) {
    cluster.kill(name);
    if (emptied.includes(name)) cluster.wipe(name);
    cluster.pins.set(name, [{ name: channel, genesis }]);
  }
  cluster.start();
  cluster.world.runFor(10_000);
  const send = (verb: 'join' | 'leave', body: object) =>
    sendSigned(cluster, { orderer, verb, body }).json;
  const scrape = async () => {
    const metrics = new Metrics();
    const node = cluster.node(orderer);
    metrics.watch(node.orderer!, node.bus!, host);
    return parsePrometheus(await metrics.text()).filter(({ labels }) => labels.channel === channel);
  };
  const restart = () => {
    cluster.kill(orderer);
    cluster.start(orderer);
    cluster.world.runFor(5_000);
  };
  return { channelId: toHex(hash), send, restart, scrape };
}

test('an emptied orderer reports its own loss, and no verdict on the other members', async () => {
  const { scrape } = restartWithout([orderer, 'orderer2']);
  expect(await scrape()).toMatchObject([
    { name: 'cairn_channel_health', value: verdicts.indexOf('unknown') },
    { name: 'cairn_channel_health_since_timestamp_seconds' },
    { name: 'cairn_channel_health_cause', labels: { code: 'DATA_LOST' } },
    { name: 'cairn_channel_problem', labels: { code: 'DATA_LOST', member: orderer } },
  ]);
});

test('a channel is no longer missing once its leader has sent it', async () => {
  const { scrape } = restartWithout([orderer]);
  const samples = await scrape();
  expect(samples.map(({ name }) => name)).toContain('cairn_channel_status');
  expect(samples.map(({ labels }) => labels.code)).not.toContain('DATA_LOST');
});

test('a withdrawal ends the report of a missing channel', async () => {
  const { channelId, send, scrape } = restartWithout([orderer, 'orderer2']);
  send('join', { step: 'withdraw', channel, channelId });
  expect(await scrape()).toEqual([]);
});

test('a withdrawn or deleted copy is not missing, even if its pin remains', async () => {
  const { channelId, send, restart, scrape } = restartWithout([]);
  send('join', { step: 'withdraw', channel, channelId });
  restart();
  expect(await scrape()).toEqual([]);
  expect(send('leave', { channel, ended: { channelId } }).state).toBe('none');
  restart();
  expect(await scrape()).toEqual([]);
});
