/** The cost of finding a transaction's position, which grows with the size of its block. */
import { expect, test, vi } from 'vitest';
import { MemoryCluster, subjects } from '../support/memory-cluster.ts';

test('a lookup in the id index reads the block once for both its hash and its time', () => {
  const cluster = new MemoryCluster({ seed: 1, orderers: 1 });
  cluster.start();
  cluster.awaitLeader();
  const submitted = cluster.call(subjects.submit('mychannel'), 'x', {
    'Nats-Msg-Id': 'payment-17',
  });
  const { block, blockHash, timestampMs } = submitted.json;
  const { blocks, transactions } = cluster.channelOf(cluster.leader()!.name);
  cluster.world.runFor(30_000);
  expect(transactions.unindexed).toBe(0);
  const bytesOf = vi.spyOn(blocks, 'bytesOf');
  expect(transactions.find('payment-17')).toMatchObject({ block, blockHash, timestampMs });
  expect(bytesOf.mock.calls).toEqual([[block]]);
});
