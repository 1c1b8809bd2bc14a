/** Tests orderers that are far apart, with the default Raft timing and in virtual time. */
import { describe, expect, test } from 'vitest';
import { type ClusterOptions, MemoryCluster, subjects } from './support/memory-cluster.ts';

const ROUND_TRIP_MS = 500;
const TICK_MS = 100;
const SUBMIT = subjects.submit('mychannel');

function startDistantCluster(options: Partial<ClusterOptions> = {}) {
  const cluster = new MemoryCluster({ seed: 1, orderers: 3, ...options });
  cluster.delayMsOf = () => ROUND_TRIP_MS / 2;
  cluster.start();
  const leader = cluster.awaitLeader();
  expect(cluster.call(SUBMIT, 'first').status).toBe(200);
  cluster.awaitHeight(2);
  const follower = cluster.nodes.find(({ name }) => name !== leader)!.name;
  return { cluster, world: cluster.world, leader, follower };
}

describe('linearizable reads', () => {
  test.each([
    ['info', subjects.info('mychannel'), '', { height: 2, state: 'leader' }],
    ['a lookup', subjects.transaction('mychannel'), 'unused', { state: 'unknown' }],
    ['the newest block', subjects.fetch('mychannel'), 'newest', { status: 200 }],
  ])('overlapping requests for %s take three round trips each', (_, subject, body, expected) => {
    const { cluster, world } = startDistantCluster();
    const limitMs = 3 * ROUND_TRIP_MS + 2 * TICK_MS + 10;
    const replies: unknown[] = [];
    for (let count = 0; count < 30; count++) {
      const reply = cluster.request(subject, body);
      world.after(limitMs, () => replies.push(reply.json));
      world.runFor(23);
    }
    world.runFor(limitMs);
    expect(replies).toMatchObject(Array(30).fill(expected));
  });

  test('a follower does not serve a later read with the reply to an earlier request', () => {
    const { cluster, world, leader, follower } = startDistantCluster();
    cluster.delayMsOf = ({ from, to }) => (from === leader && to === follower ? 600 : 0);
    world.runFor(1_000);
    const readFromAll = () =>
      cluster.nodes.map(() => cluster.request(subjects.info('mychannel'), ''));
    const early = readFromAll();
    world.runFor(20);
    cluster.call(SUBMIT, 'second');
    const late = readFromAll();
    world.runFor(1_000);
    expect([...early, ...late].map(({ json }) => json.height)).toEqual([2, 2, 2, 3, 3, 3]);
  });

  test('a follower stops waiting for a leader that has fallen silent', () => {
    const { cluster, world } = startDistantCluster();
    cluster.isCut = (from, to) => from !== 'client' && to !== 'client';
    const replies = cluster.nodes.map(() => cluster.request(subjects.fetch('mychannel'), 'newest'));
    world.runFor(1_200 + ROUND_TRIP_MS);
    const rejected = replies.filter(({ json }) => json?.error.code === 'NO_LEADER');
    expect(rejected.length).toBeGreaterThanOrEqual(2);
  });
});

test.each([3, 5])('%i voters replace an exited leader without a split vote', (orderers) => {
  const { cluster, leader, follower } = startDistantCluster({ orderers });
  const { term } = cluster.channelOf(leader);
  cluster.kill(leader);
  cluster.awaitLeader('mychannel', 4 * ROUND_TRIP_MS);
  expect(cluster.channelOf(follower).term).toBe(term + 1);
});

test('a leader that shuts down commits its open submissions and transfers leadership', () => {
  const { cluster, world, leader } = startDistantCluster();
  const reply = cluster.request(SUBMIT, 'open');
  world.runFor(ROUND_TRIP_MS / 2 + 5);
  cluster.stop(leader);
  world.runFor(3 * ROUND_TRIP_MS);
  expect(reply.status).toBe(200);
  expect(cluster.leader()?.orderer?.stopping).toBe(false);
});

test('a busy channel is certified although its followers apply blocks a second late', () => {
  const pipeline = { blocksInFlightMax: 64, bytesInFlightMax: 1024 * 1024 };
  const { cluster, world, leader } = startDistantCluster({
    pipeline,
    batch: { maxTransactions: 1 },
  });
  // Clock readings keep their best estimate, so this delay acts like a queue or a slow disk.
  cluster.delayMsOf = () => 450;
  for (let count = 0; count < 50; count++) {
    cluster.request(SUBMIT, 'x');
    world.runFor(80);
  }
  const { height, certification } = cluster.channelOf(leader);
  expect(height).toBeGreaterThan(30);
  expect(height - certification.height).toBeLessThan(15);
});

test('a restarted follower catches up on many blocks in a few round trips', () => {
  const { cluster, world, follower } = startDistantCluster({ batch: { maxTransactions: 1 } });
  cluster.kill(follower);
  const replies = Array.from({ length: 30 }, () => cluster.request(SUBMIT, new Uint8Array(50_000)));
  world.runUntil(() => replies.every(({ done }) => done), 10_000);
  cluster.start(follower);
  world.runFor(8 * ROUND_TRIP_MS);
  expect(cluster.channelOf(follower).height).toBe(32);
});
