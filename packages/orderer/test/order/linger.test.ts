/** Tests the linger hint, with which Fabric adapters get their batches into one block. */
import { setImmediate } from 'node:timers/promises';
import { LINGER } from '@cairn/transport';
import { expect, test } from 'vitest';
import { LINGER_MS } from '../../src/order/proposer.ts';
import { MemoryCluster } from '../support/memory-cluster.ts';
import { settle, simulatedClient } from '../support/simulated-client.ts';

async function startChannel() {
  const cluster = new MemoryCluster({ seed: 7, orderers: 3 });
  cluster.start();
  const leaderName = cluster.awaitLeader();
  const channel = simulatedClient(cluster, cluster.clientBus).channel('mychannel');
  await settle(cluster, channel.submit('the first block'));
  const { submissions, log } = cluster.channelOf(leaderName);
  const blocks: Promise<number>[] = [];
  return {
    cluster,
    leaderName,
    submissions,
    lastProposed: () => log.newest.state.number,
    committedBlocks: () => settle(cluster, Promise.all(blocks)),
    /** Returns when the leader has received a request, but before it can cut a block. */
    async submit(mayLinger: boolean, count = 1, timeoutMs = 10_000) {
      const { openRequests } = submissions;
      for (let at = 0; at < count; at++) {
        const options = { id: `payment-${blocks.length}`, timeoutMs, [LINGER]: mayLinger };
        blocks.push(channel.submit('x', options).then(({ block }) => block));
      }
      await setImmediate();
      expect(cluster.world.runUntil(() => submissions.openRequests > openRequests, 100)).toBe(true);
    },
  };
}

test('lingering batches share a block with the next request without the hint', async () => {
  const { cluster, submit, lastProposed, committedBlocks } = await startChannel();
  await submit(true);
  cluster.world.runFor(1);
  await submit(true);
  await submit(false);
  expect(lastProposed()).toBe(1);
  cluster.world.runFor(1);
  expect(lastProposed()).toBe(2);
  expect(await committedBlocks()).toEqual([2, 2, 2]);
});

test('a later hint does not extend the wait', async () => {
  const { cluster, submit, lastProposed } = await startChannel();
  await submit(true);
  const startMs = cluster.world.nowMs;
  cluster.world.runFor(LINGER_MS / 2);
  await submit(true);
  cluster.world.runUntil(() => lastProposed() === 2, 1_000);
  expect(cluster.world.nowMs - startMs).toBeCloseTo(LINGER_MS, 0);
});

test('the hint has no effect while another request is open', async () => {
  const { cluster, submit, submissions, lastProposed } = await startChannel();
  await submit(false);
  cluster.world.runUntil(() => lastProposed() === 2, 100);
  await submit(true);
  cluster.world.runUntil(() => submissions.openRequests === 1, 100);
  expect(lastProposed()).toBe(3);
});

test('the hint has no effect on a request with a short timeout', async () => {
  const { cluster, submit, lastProposed, committedBlocks } = await startChannel();
  await submit(true, 1, 500);
  cluster.world.runFor(1);
  expect(lastProposed()).toBe(2);
  expect(await committedBlocks()).toEqual([2]);
});

test('submissions with the hint share a request', async () => {
  const { submit, submissions } = await startChannel();
  await submit(true, 5);
  expect([submissions.openRequests, submissions.queue.count]).toEqual([1, 5]);
});

test.each(['stop', 'kill'] as const)('a lingering batch survives a leader %s', async (how) => {
  const { cluster, leaderName, submit, committedBlocks } = await startChannel();
  await submit(true, 2);
  cluster[how](leaderName);
  expect(await committedBlocks()).toEqual([2, 2]);
});
