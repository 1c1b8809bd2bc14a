/** Tests the cost of idle channels, and that they accept settings changes at any time. */
import { expect, test } from 'vitest';
import { MemoryCluster, subjects } from '../support/memory-cluster.ts';
import { changeTo } from '../support/settings.ts';

test("an idle channel's settings can change between heartbeats while another is busy", () => {
  const cluster = new MemoryCluster({ seed: 77, orderers: 3, channels: ['mychannel', 'idle'] });
  cluster.start();
  const leader = cluster.awaitLeader('idle');
  cluster.awaitLeader();
  for (let round = 0; round < 8; round++) {
    for (let requested = 0; requested < 60; requested++) {
      expect(cluster.call(subjects.submit('mychannel'), 'x').status).toBe(200);
      cluster.world.runFor(100 + round);
    }
    const batch = {
      ...cluster.channelOf(leader, 'idle').config.batch,
      maxTransactions: 10 + round,
    };
    expect(changeTo(cluster.channelOf(leader, 'idle'), { batch })).toEqual([]);
    cluster.world.runFor(500);
    expect(cluster.problemsOf(leader)).toEqual([]);
    expect(cluster.channelOf(leader, 'idle').config.batch).toEqual(batch);
  }
});

test('the heartbeats of all idle channels are sent together every 400 ms', () => {
  const names = Array.from({ length: 260 }, (_, at) => `idle${at}`);
  const cluster = new MemoryCluster({ seed: 78, orderers: 3, channels: names });
  cluster.start();
  for (const name of names) cluster.awaitLeader(name);
  const { name: orderer } = cluster.nodes[0]!;
  const framesOut = () => {
    const { counts } = cluster.node(orderer).orderer!.traffic;
    return counts.find(({ kind, direction }) => kind === 'heartbeat' && direction === 'out')!
      .frames;
  };
  // Orderers keep transferring channels until they all lead the same number.
  const isCalm = () => {
    const before = framesOut();
    cluster.world.runFor(4_000);
    // In 4 s, each of two orderers gets ten frames and ten responses.
    return framesOut() - before <= 40;
  };
  const isCalmSoon = Array.from({ length: 100 }).some(isCalm);
  expect(isCalmSoon).toBe(true);
  expect(cluster.problemsOf(orderer)).toEqual([]);
});
