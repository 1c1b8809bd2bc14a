/** A member that is distant, or that rarely has anything to send, is not down. */
import { expect, test } from 'vitest';
import { MemoryCluster, subjects } from '../../support/memory-cluster.ts';
import { changeTo } from '../../support/settings.ts';

test.each([
  { delayMs: 0, jitterMs: 5, tickMs: 1_000 },
  { delayMs: 100, jitterMs: 200, tickMs: 100 },
  { delayMs: 900, jitterMs: 200, tickMs: 1_000 },
])('a channel without faults is always healthy with %o', ({ delayMs, jitterMs, tickMs }) => {
  const verdicts = new Set<string>();
  for (const seed of [1, 2]) {
    const cluster = new MemoryCluster({ seed, orderers: 3 });
    cluster.start();
    const leader = cluster.channelOf(cluster.awaitLeader());
    cluster.world.runFor(1_000);
    const { raft } = leader.config;
    if (tickMs !== raft.tickMs) changeTo(leader, { raft: { ...raft, tickMs } });
    cluster.world.runFor(2_000);
    cluster.delayMsOf = () => delayMs + cluster.world.random.below(jitterMs + 1);
    cluster.world.runFor(20_000);
    for (let reading = 0; reading < 600; reading++) {
      // Idle and busy orderers wake at different times, so only the second half has writes.
      if (reading > 300 && reading % 5 === 0)
        cluster.request(subjects.submit('mychannel'), `${reading}`);
      cluster.world.runFor(203);
      for (const { orderer } of cluster.nodes)
        verdicts.add(orderer!.healthOf('mychannel')!.health.verdict);
    }
  }
  expect([...verdicts]).toEqual(['healthy']);
});
