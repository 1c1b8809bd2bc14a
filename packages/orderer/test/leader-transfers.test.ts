import { expect, test, vi } from 'vitest';
import { MemoryCluster, subjects } from './support/memory-cluster.ts';

test('a transfer that makes the channel fail is not acknowledged', () => {
  const cluster = new MemoryCluster({ seed: 3, orderers: 3 });
  cluster.start();
  const leader = cluster.awaitLeader();
  vi.spyOn(cluster.channelOf(leader).leadership, 'transfer').mockImplementation(() => {
    throw new Error('an assertion has failed');
  });
  const request = JSON.stringify({ channel: 'mychannel', to: null });
  const { json } = cluster.ask(subjects.admin(leader, 'transfer'), request);
  expect(json).toMatchObject({ error: { code: 'NOT_LEADER' } });
});
