import { expect, test, vi } from 'vitest';
import { MemoryCluster, subjects } from '../support/memory-cluster.ts';

test('a transfer that makes the channel fail is not acknowledged', () => {
  const cluster = new MemoryCluster({ seed: 3, orderers: 3 });
  cluster.start();
  const leader = cluster.awaitLeader();
  vi.spyOn(cluster.channelOf(leader).leadership, 'transfer').mockImplementation(() => {
    throw new Error('an assertion has failed');
  });
  const request = JSON.stringify({ channel: 'mychannel', to: null });
  const { json } = cluster.call(subjects.admin(leader, 'transfer'), request);
  expect(json).toMatchObject({ error: { code: 'NOT_LEADER' } });
});

test.each([false, true])(
  'a leader without its client connection transfers leadership, and its drain flag stays %s',
  (isDrained) => {
    const cluster = new MemoryCluster({ seed: 3, orderers: 3 });
    cluster.hasMemberBus = true;
    cluster.start();
    const leader = cluster.awaitLeader();
    const { bus, orderer } = cluster.node(leader);
    bus!.disconnect();
    cluster.world.runFor(800);
    expect(cluster.leader()?.name).toBe(leader);
    cluster.world.runFor(1_000);
    expect(cluster.awaitLeader()).not.toBe(leader);
    expect(cluster.channelOf(leader).isDrained).toBe(false);

    orderer!.drain(isDrained);
    bus!.reconnect();
    cluster.world.runFor(2_000);
    const request = JSON.stringify({ channel: 'mychannel', to: leader });
    cluster.call(subjects.admin(cluster.awaitLeader(), 'transfer'), request);
    cluster.world.runFor(10_000);
    expect(cluster.awaitLeader() === leader).toBe(!isDrained);
  },
);

test('a leader does not hand over to a member that has gone silent', () => {
  const cluster = new MemoryCluster({ seed: 3, orderers: 5 });
  cluster.start();
  const leader = cluster.awaitLeader();
  const [first = '', second = ''] = cluster.nodes
    .map(({ name }) => name)
    .filter((it) => it !== leader);
  cluster.kill(first);
  cluster.world.runFor(1_100);
  cluster.stop(leader);
  cluster.world.runFor(100);
  expect(cluster.leader()?.name).toBe(second);
});

test('balancing gives no channel to an orderer with a slow disk', () => {
  const channels = ['mychannel', 'audit', 'payments', 'orders', 'refunds', 'invoices'];
  const cluster = new MemoryCluster({ seed: 3, orderers: 3, channels });
  const leadsOfSlow = () =>
    channels.filter((name) => cluster.leader(name)?.name === 'orderer1').length;
  const write = (durationMs: number, check = () => {}): void => {
    for (let atMs = 0; atMs < durationMs; atMs += 500) {
      cluster.request(subjects.submit('mychannel'), `at ${cluster.world.nowMs}`);
      cluster.world.runFor(500);
      check();
    }
  };
  cluster.start();
  write(20_000);
  expect(leadsOfSlow()).toBe(2);
  cluster.syncDelayMs.set('orderer1', 700);
  write(10_000);
  write(30_000, () => expect(leadsOfSlow()).toBe(0));
  cluster.syncDelayMs.clear();
  write(30_000);
  expect(leadsOfSlow()).toBe(2);
});

test('a drain moves the channel even if the other voters are slow', () => {
  const cluster = new MemoryCluster({ seed: 3, orderers: 3 });
  cluster.start();
  const leader = cluster.awaitLeader();
  for (const { name } of cluster.nodes) if (name !== leader) cluster.syncDelayMs.set(name, 700);
  cluster.request(subjects.submit('mychannel'), 'the last write');
  cluster.world.runFor(3_000);
  expect(cluster.node(leader).orderer!.drain(true).stays).toEqual([]);
  cluster.world.runFor(4_000);
  expect(cluster.awaitLeader()).not.toBe(leader);
});

test('a leader without its client connection hands over even if the other voters are slow', () => {
  const cluster = new MemoryCluster({ seed: 3, orderers: 3 });
  cluster.hasMemberBus = true;
  cluster.start();
  const leader = cluster.awaitLeader();
  for (const { name } of cluster.nodes) if (name !== leader) cluster.syncDelayMs.set(name, 700);
  cluster.request(subjects.submit('mychannel'), 'a slow write');
  cluster.world.runFor(3_000);
  cluster.node(leader).bus!.disconnect();
  cluster.world.runFor(5_000);
  expect(cluster.awaitLeader()).not.toBe(leader);
});
