/** The voters determine block timestamps together, so individual clocks may be wrong or unknown. */
import { describe, expect, test } from 'vitest';
import { MemoryCluster, subjects } from '../support/memory-cluster.ts';

const DAY_MS = 86_400_000;

function started(orderers: number, aheadMs: Readonly<Record<string, number>> = {}) {
  const cluster = new MemoryCluster({ seed: 47, orderers });
  for (const [name, ms] of Object.entries(aheadMs)) cluster.clockAheadMs.set(name, ms);
  cluster.start();
  cluster.awaitLeader();
  return cluster;
}

/** Submits a transaction, and returns the error of its block's timestamp in milliseconds. */
function offAfter(cluster: MemoryCluster): number {
  const { json } = cluster.call(subjects.submit('mychannel'), 'one more');
  const { height, log } = cluster.channelOf(cluster.awaitLeader());
  expect(json).toMatchObject({ status: 200, block: height - 1 });
  return log.base.state.timestampMs - cluster.wallMs;
}

describe('the block timestamp', () => {
  test.each([400 * DAY_MS, -400 * DAY_MS])('ignores a leader whose clock is %d ms off', (ms) => {
    const cluster = started(3);
    const leader = cluster.awaitLeader();
    expect(Math.abs(offAfter(cluster))).toBeLessThan(1_000);
    cluster.clockAheadMs.set(leader, ms);
    expect(Math.abs(offAfter(cluster))).toBeLessThan(1_000);
    cluster.clockAheadMs.set(leader, 0);
    cluster.world.runFor(10_000);
    expect(Math.abs(offAfter(cluster))).toBeLessThan(1_000);
  });

  test.each(['orderer1', 'orderer2', 'orderer3'])(
    'is correct from the first block, although the clock of %s was always wrong',
    (name) => {
      for (const ms of [DAY_MS, -DAY_MS]) {
        expect(Math.abs(offAfter(started(3, { [name]: ms })))).toBeLessThan(1_000);
      }
    },
  );

  test('is correct if one clock is wrong and another orderer has stopped, as its clock offset is still known', () => {
    for (const ms of [DAY_MS, -DAY_MS]) {
      const cluster = started(3);
      cluster.world.runFor(2_000);
      const leader = cluster.awaitLeader();
      const [down, wrong] = cluster.nodes.filter(({ name }) => name !== leader);
      cluster.kill(down!.name);
      cluster.clockAheadMs.set(wrong!.name, ms);
      cluster.world.runFor(60_000);
      expect(Math.abs(offAfter(cluster))).toBeLessThan(1_000);
    }
  });

  test('stops advancing after a majority of clocks is set back to the correct time, while ordering continues', () => {
    const cluster = started(3);
    for (const name of ['orderer1', 'orderer2']) cluster.clockAheadMs.set(name, 60_000);
    cluster.world.runFor(4_000);
    expect(offAfter(cluster)).toBeGreaterThan(59_000);
    cluster.clockAheadMs.clear();
    cluster.world.runFor(10_000);
    const aheadMs = offAfter(cluster);
    expect(aheadMs).toBeGreaterThan(40_000);
    const channel = cluster.channelOf(cluster.awaitLeader());
    expect(Math.abs(channel.time.aheadMs - aheadMs)).toBeLessThan(1_000);
    cluster.world.runFor(60_000);
    expect(Math.abs(offAfter(cluster))).toBeLessThan(1_000);
    expect(channel.time.aheadMs).toBeLessThan(1_000);
  });

  test.each([0, 1])(
    'is correct as soon as a suspended cluster wakes, with %d stopped orderers',
    (stopped) => {
      const cluster = started(3);
      cluster.world.runFor(2_000);
      const followers = cluster.nodes.filter(({ name }) => name !== cluster.awaitLeader());
      for (const { name } of followers.slice(0, stopped)) cluster.kill(name);
      for (const { name } of cluster.nodes) cluster.clockAheadMs.set(name, DAY_MS);
      expect(Math.abs(offAfter(cluster) - DAY_MS)).toBeLessThan(1_000);
    },
  );

  test('follows the clock of a single orderer', () => {
    const cluster = started(1, { orderer1: 5_000 });
    expect(offAfter(cluster)).toBeGreaterThan(4_000);
  });
});
