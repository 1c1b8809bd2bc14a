/** Leadership is balanced across orderers automatically, and moves away from a drained orderer. */
import { describe, expect, test } from 'vitest';
import { MemoryCluster, subjects } from '../support/memory-cluster.ts';

const namesOf = (count: number): string[] =>
  Array.from({ length: count }, (_, at) => `channel-${at}`);

function started(seed: number, orderers: number, channels: readonly string[]): MemoryCluster {
  const cluster = new MemoryCluster({ seed, orderers, channels });
  cluster.start();
  for (const channel of channels) cluster.awaitLeader(channel);
  return cluster;
}

const leadersOf = (cluster: MemoryCluster, channels: readonly string[]): string[] =>
  channels.map((channel) => cluster.leader(channel)?.name ?? 'none');

const countsOf = (cluster: MemoryCluster, channels: readonly string[]): number[] => {
  const leaders = leadersOf(cluster, channels);
  return cluster.nodes.map(({ name }) => leaders.filter((leader) => leader === name).length);
};

/** Transfers every channel to one orderer. */
function giveAllTo(cluster: MemoryCluster, name: string, channels: readonly string[]): void {
  const isDone = () => leadersOf(cluster, channels).every((leader) => leader === name);
  const step = (): boolean => {
    for (const channel of channels) {
      const leader = cluster.leader(channel);
      const leadership = leader?.orderer?.channel(channel)?.leadership;
      if (leader?.name !== name && leadership?.isTransferring === false) leadership.transfer(name);
    }
    return isDone();
  };
  expect(cluster.world.runUntil(step, 5_000), `${name} leads all`).toBe(true);
}

const query = (cluster: MemoryCluster, name: string, verb: string) =>
  cluster.call(subjects.admin(name, verb), '{}').json;

describe('leaders', () => {
  test('become balanced to within one channel, and then stay in place', () => {
    const channels = namesOf(12);
    const cluster = started(601, 5, channels);
    giveAllTo(cluster, 'orderer1', channels);
    cluster.world.runFor(60_000);
    const counts = countsOf(cluster, channels);
    expect(Math.max(...counts) - Math.min(...counts), `${counts}`).toBeLessThanOrEqual(1);
    const before = leadersOf(cluster, channels);
    cluster.world.runFor(60_000);
    expect(leadersOf(cluster, channels)).toEqual(before);
  });

  test.each([3, 5])(
    'of many channels are balanced soon after one of %i orderers returns',
    (count) => {
      const channels = namesOf(75);
      const cluster = started(606, count, channels);
      const sumOfTerms = () =>
        channels.reduce(
          (sum, name) => sum + cluster.node('orderer1').orderer!.channel(name)!.term,
          0,
        );
      query(cluster, 'orderer1', 'drain');
      cluster.world.runFor(10_000);
      const termsBefore = sumOfTerms();
      query(cluster, 'orderer1', 'undrain');
      // The first rounds are small, so that a restarted orderer can become ready.
      cluster.world.runFor(1_500);
      expect(countsOf(cluster, channels)[0]).toBeLessThan(count);
      cluster.world.runFor(18_500);
      const share = channels.length / count;
      expect(countsOf(cluster, channels)).toEqual(cluster.nodes.map(() => share));
      // Few channels move more than once.
      expect(sumOfTerms() - termsBefore).toBeLessThanOrEqual(1.5 * share);
    },
  );

  test('do not move with only one channel, and never move to a drained or full member', () => {
    const cluster = started(602, 3, ['mychannel']);
    const leader = cluster.awaitLeader();
    cluster.world.runFor(60_000);
    expect(cluster.leader()?.name).toBe(leader);

    const channels = namesOf(6);
    const several = started(603, 3, channels);
    several.freeBytes.set('orderer2', 40 * 1024 * 1024);
    query(several, 'orderer3', 'drain');
    several.world.runFor(2_000);
    giveAllTo(several, 'orderer1', channels);
    several.world.runFor(30_000);
    expect(countsOf(several, channels)).toEqual([6, 0, 0]);
  });
});

describe('a drained orderer', () => {
  test('transfers all its channels immediately, without client errors, until it is undrained', () => {
    const channels = namesOf(6);
    const cluster = started(604, 3, channels);
    giveAllTo(cluster, 'orderer1', channels);
    expect(query(cluster, 'orderer1', 'drain')).toMatchObject({ drained: true, stays: [] });
    const isFree = () => query(cluster, 'orderer1', 'drain').leads.length === 0;
    expect(cluster.world.runUntil(isFree, 1_000)).toBe(true);
    for (const channel of channels) cluster.awaitLeader(channel);
    const [own, ...others] = countsOf(cluster, channels);
    expect(own).toBe(0);
    expect(Math.min(...others)).toBeGreaterThanOrEqual(2);
    const info = cluster.call(subjects.infoFrom('channel-0', 'orderer1'), '');
    expect(info.message?.header('Cairn-Drained')).toBe('true');
    cluster.kill('orderer2');
    cluster.world.runFor(20_000);
    expect(countsOf(cluster, channels)).toEqual([0, 0, 6]);
    expect(query(cluster, 'orderer1', 'undrain')).toMatchObject({ drained: false });
    cluster.world.runFor(60_000);
    expect(countsOf(cluster, channels)).toEqual([3, 0, 3]);
  });

  test('still leads if no other voter can, as when all voters are drained', () => {
    const cluster = started(605, 3, ['mychannel']);
    for (const { name } of cluster.nodes) query(cluster, name, 'drain');
    cluster.world.runFor(2_000);
    const last = cluster.awaitLeader();
    expect(query(cluster, last, 'drain')).toMatchObject({
      leads: ['mychannel'],
      stays: ['mychannel'],
    });
    cluster.kill(last);
    const next = cluster.awaitLeader('mychannel', 15_000);
    expect(cluster.call(subjects.submit('mychannel'), 'x').status).toBe(200);
    // A graceful stop transfers leadership even to a drained orderer immediately.
    cluster.start(last);
    query(cluster, last, 'drain');
    cluster.world.runFor(3_000);
    cluster.stop(next);
    const isLed = () => ![next, undefined].includes(cluster.leader()?.name);
    expect(cluster.world.runUntil(isLed, 500)).toBe(true);
  });
});
