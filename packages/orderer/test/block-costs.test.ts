/**
 * Guards the fixed cost of a lone caller's block. `many-channel-costs.long.test.ts` does the same
 * for 32 busy channels.
 */
import { expect, test } from 'vitest';
import { MeteredCluster } from './support/block-costs.ts';

const CHANNEL = 'tenant0';

function callInSequence(cluster: MeteredCluster, calls: number): void {
  let left = calls;
  const next = (): void => {
    if (--left > 0) cluster.submit(CHANNEL, next);
  };
  cluster.submit(CHANNEL, next);
  expect(cluster.world.runUntil(() => left === 0, 10_000)).toBe(true);
}

/** Returns a cluster that has an open stream on every orderer. */
function startWithStreams(): MeteredCluster {
  const cluster = new MeteredCluster(1);
  for (const { name } of cluster.nodes) cluster.channelOf(name, CHANNEL).visible.follow(() => {});
  return cluster;
}

test("a lone caller's block costs one commit per orderer, an append and two responses", () => {
  const cluster = new MeteredCluster(1);
  const costs = cluster.costsOf(() => callInSequence(cluster, 60));
  expect(costs.commits).toBeLessThan(3.1);
  expect(costs.frames).toBeLessThan(3.8);
  expect(costs.healthFrames, 'one summary for each follower').toBeLessThanOrEqual(2);
  expect(costs.signatures).toBeLessThan(1.3);
});

test('a stream on every orderer adds less than half a commit per block and orderer', () => {
  const cluster = startWithStreams();
  const costs = cluster.costsOf(() => callInSequence(cluster, 60));
  expect(costs.commits).toBeLessThan(4.5);
});

test('a block that streams have seen is readable after a restart without a leader', () => {
  const cluster = startWithStreams();
  callInSequence(cluster, 20);
  const heightOn = (name: string) => cluster.channelOf(name, CHANNEL).visible.height;
  const seen = new Map(cluster.nodes.map(({ name }) => [name, heightOn(name)]));
  for (const name of seen.keys()) cluster.kill(name);
  for (const [name, height] of seen) {
    cluster.start(name);
    expect(height).toBeGreaterThan(15);
    expect(heightOn(name)).toBeGreaterThanOrEqual(height);
    cluster.kill(name);
  }
});
