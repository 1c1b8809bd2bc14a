import { utf8 } from '@cairn/ledger';
import { parsePrometheus } from '@cairn/test/support/prometheus-text';
import { contentTypes } from '@cairn/transport';
import { expect, test } from 'vitest';
import { Metrics } from '../../src/monitoring/metrics/metrics.ts';
import { MemoryCluster, subjects } from '../support/memory-cluster.ts';

const host = { diskFreeBytes: () => 0, credentialsExpireSeconds: 0, certificatesExpireSeconds: {} };
const fetch = subjects.fetch('mychannel');

function startCluster(orderers = 1) {
  const cluster = new MemoryCluster({ seed: 5, orderers, deliverStreamsMax: 1 });
  const metrics = new Metrics();
  cluster.observe = () => ({ channelObserver: (channel) => metrics.channelObserver(channel) });
  cluster.start();
  const { orderer, bus } = cluster.node(cluster.awaitLeader());
  metrics.watch(orderer!, bus!, host);
  for (const text of ['a', 'b', 'c']) cluster.call(subjects.submit('mychannel'), text);
  cluster.awaitHeight(4);
  /** Returns the read metrics that are not zero. */
  const scrape = async () =>
    Object.fromEntries(
      parsePrometheus(await metrics.text())
        .filter(({ name, value }) => /^cairn_read_(?!.*_(bucket|sum))/.test(name) && value !== 0)
        .map(({ name, labels, value }) => [
          [name.replace('cairn_read_', ''), labels.kind, labels.result].join(' ').trim(),
          value,
        ]),
    );
  return { cluster, scrape };
}

test('fetches are counted by result, with the blocks and bytes that the client received', async () => {
  const { cluster, scrape } = startCluster();
  const replies = [
    cluster.call(fetch, '1'),
    cluster.call(fetch, '1', { Accept: contentTypes.bytes, 'Cairn-Blocks-Max': '9' }),
    cluster.call(subjects.transaction('mychannel'), 'payment-17'),
  ];
  cluster.call(fetch, '99');
  cluster.call(fetch, 'nonsense');
  cluster.call(fetch, '1', { 'Cairn-Channel-Id': '0'.repeat(64) });
  cluster.call(subjects.info('mychannel'), '');
  expect(await scrape()).toEqual({
    'requests_total fetch ok': 3,
    'requests_total fetch not_found': 1,
    'requests_total fetch rejected': 2,
    'blocks_total fetch': 4,
    bytes_total: replies.reduce((bytes, { message }) => bytes + message!.payload.length, 0),
    fetch_seconds_count: 3,
  });
});

test('the wait for a future block does not count as latency', async () => {
  const { cluster, scrape } = startCluster();
  cluster.request(fetch, '4', { 'Cairn-Wait-Ms': '5000' });
  cluster.world.runFor(1_000);
  cluster.call(subjects.submit('mychannel'), 'd');
  cluster.world.runFor(200);
  const readings = await scrape();
  expect(readings['blocks_total fetch']).toBe(1);
  expect(readings).not.toHaveProperty('fetch_seconds_count');
});

test('a stream counts as one request, and as open until its reader is gone', async () => {
  const { cluster, scrape } = startCluster();
  const [bus, deliver] = [cluster.clientBus, subjects.deliver('mychannel')];
  const reply = bus.createInbox();
  let bytes = 0;
  bus.subscribe(reply, ({ payload }) => {
    bytes += payload.length;
  });
  bus.publish(deliver, utf8('{"start":1}'), { reply });
  cluster.call(deliver, '{"start":1}');
  cluster.world.runFor(100);
  const totals = {
    'requests_total deliver ok': 1,
    'requests_total deliver failed': 1,
    'blocks_total deliver': 3,
    bytes_total: bytes,
  };
  expect(await scrape()).toEqual({ ...totals, streams: 1 });
  cluster.world.runFor(35_000);
  expect(await scrape()).toEqual(totals);
});

test("a member's fetches are not counted", async () => {
  const { cluster, scrape } = startCluster(3);
  const { name } = cluster.nodes.find((node) => node !== cluster.leader())!;
  let fetches = 0;
  cluster.clientBus.subscribe(
    subjects.fetchFrom('mychannel', cluster.leader()!.name),
    () => fetches++,
  );
  cluster.kill(name);
  cluster.wipe(name);
  cluster.start(name);
  cluster.world.runFor(10_000);
  expect(fetches).toBeGreaterThan(0);
  expect(await scrape()).toEqual({});
});
