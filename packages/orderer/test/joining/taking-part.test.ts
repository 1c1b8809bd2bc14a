/**
 * Tests which members count as participating. The leader refuses to remove a needed voter, and
 * `info` and the metrics agree.
 */
import { settingsOf } from '@cairn/ledger';
import { expect, test } from 'vitest';
import { openFrame } from '../../src/frames/index.ts';
import { MemoryCluster, subjects } from '../support/memory-cluster.ts';

const isAppend = (payload: Uint8Array): boolean => {
  const frame = openFrame(payload);
  return typeof frame !== 'string' && frame.kind === 'append';
};

test.each([
  [
    'has used up half of its disk reserve',
    (cluster: MemoryCluster, idle: string) => void cluster.freeBytes.set(idle, 0),
  ],
  [
    'answers heartbeats and acknowledges no block',
    (cluster: MemoryCluster, idle: string) => {
      cluster.between = (to, payload) => (to === idle && isAppend(payload) ? [] : [payload]);
    },
  ],
  [
    'asks for votes, because it cannot read what the leader sends',
    (cluster: MemoryCluster, idle: string) => {
      const leader = cluster.awaitLeader();
      cluster.isCut = (from, to) => from === leader && to === idle;
    },
  ],
])('a voter that %s is not counted as participating', (_, end) => {
  const cluster = new MemoryCluster({ seed: 8, orderers: 3 });
  cluster.start();
  const leader = cluster.awaitLeader();
  const [idle, leaving] = cluster.nodes.map(({ name }) => name).filter((name) => name !== leader);
  expect(cluster.channelOf(leader).peers.activeVoters).toBe(3);
  end(cluster, idle!);
  expect(cluster.call(subjects.submit('mychannel'), 'pay').status).toBe(200);
  cluster.world.runFor(7_000);
  expect(cluster.awaitLeader()).toBe(leader);
  const { config } = cluster.channelOf(leader);
  const { settledBy, members } = cluster.call(subjects.infoFrom('mychannel', leader), '').json;
  const active = members.filter((member: { active: boolean }) => member.active);
  expect(active.map(({ name }: { name: string }) => name).sort()).toEqual([leader, leaving].sort());
  expect(cluster.channelOf(leader).peers.activeVoters).toBe(2);
  const settings = settingsOf(config);
  const without = (name: string) => {
    const next = { ...settings, members: settings.members.filter((each) => each.name !== name) };
    const body = JSON.stringify({ config: next, settledBy, dryRun: true });
    return cluster.call(subjects.configure('mychannel'), body).json;
  };
  expect(without(leaving!).error).toMatchObject({ code: 'QUORUM_AT_RISK' });
  expect(without(leaving!).error.message).toContain(idle);
  expect(without(idle!)).toMatchObject({ dryRun: true });
});

test('an orderer that has used up half of its disk reserve reports that it has stopped', () => {
  const cluster = new MemoryCluster({ seed: 8, orderers: 3 });
  cluster.start();
  const idle = cluster.nodes.find(({ name }) => name !== cluster.awaitLeader())!.name;
  cluster.freeBytes.set(idle, 0);
  cluster.world.runFor(3_000);
  const info = cluster.call(subjects.infoFrom('mychannel', idle), '').json;
  expect(info).toMatchObject({ state: 'stopped', leader: null, problem: { code: 'DISK_FULL' } });
  expect(cluster.channelOf(idle).counters.elections, 'it cannot write a vote').toBeLessThan(2);
});
