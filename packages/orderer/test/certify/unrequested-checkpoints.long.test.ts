/** Tests that voters certify blocks promptly, even if nobody requests a proof. */
import { utf8Decode } from '@cairn/ledger';
import { expect, test } from 'vitest';
import { MeteredCluster } from '../support/block-costs.ts';
import { subjects } from '../support/memory-cluster.ts';

const CHANNELS = 12;
/** The signing windows need several seconds of traffic to reach their final length. */
const LAST_BLOCK = 12;

/** Gives each channel two blocks per second, and returns half a second after the last ones. */
function runLightTraffic(): MeteredCluster {
  const cluster = new MeteredCluster(CHANNELS);
  for (let block = 1; block <= LAST_BLOCK; block++) {
    const endMs = cluster.world.nowMs + 500;
    for (const name of cluster.names) {
      const submit = () => cluster.call(subjects.submit(name), 'x').status;
      if (submit() === 200) continue;
      // A channel has no leader for a moment while the leaders are balanced.
      cluster.world.runFor(20);
      expect(submit()).toBe(200);
    }
    cluster.world.runFor(endMs - cluster.world.nowMs);
  }
  return cluster;
}

test('the checkpoints of lightly used channels cover every acknowledged block', () => {
  const cluster = runLightTraffic();
  const sizes = cluster.names.map((name) => {
    const { message } = cluster.call(subjects.fetch(name), 'checkpoint');
    return Number(utf8Decode(message!.payload)!.split('\n')[1]);
  });
  expect(sizes).toEqual(Array(CHANNELS).fill(LAST_BLOCK + 1));
});

test('the last blocks of lightly used channels have proofs after two of three voters stop', () => {
  const cluster = runLightTraffic();
  const [survivor, ...others] = cluster.nodes;
  for (const { name } of others) cluster.stop(name);
  const haveStopped = () => others.every(({ orderer }) => orderer === null);
  expect(cluster.world.runUntil(haveStopped, 30_000)).toBe(true);
  const statuses = cluster.names.map(
    (name) => cluster.call(subjects.fetchFrom(name, survivor!.name), `proof ${LAST_BLOCK}`).status,
  );
  expect(statuses).toEqual(Array(CHANNELS).fill(200));
});
