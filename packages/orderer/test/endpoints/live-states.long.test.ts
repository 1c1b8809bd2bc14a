/**
 * Tests the live channel states that orderers publish to watchers. They cost nothing while
 * unwatched.
 */
import type { LiveState } from '@cairn/transport';
import { describe, expect, test } from 'vitest';
import { MemoryCluster, subjects } from '../support/memory-cluster.ts';
import { A, recovered, SURVIVOR } from '../support/recovery.ts';

const CHANNEL = 'mychannel';

function watched(seed: number) {
  const cluster = new MemoryCluster({ seed, orderers: 3, channels: [CHANNEL] });
  cluster.start();
  const leader = cluster.awaitLeader();
  return { cluster, leader, ...collectStates(cluster) };
}

function collectStates(cluster: MemoryCluster) {
  const states: (LiveState & { orderer: string })[] = [];
  cluster.clientBus.subscribe(subjects.state(CHANNEL, '*'), ({ subject, payload }) => {
    const orderer = subject.split('.').at(-1)!;
    states.push({ orderer, ...JSON.parse(Buffer.from(payload).toString()) });
  });
  const watch = (channel = CHANNEL) =>
    cluster.clientBus.publish(subjects.watch(channel), new Uint8Array(0));
  return { states, watch };
}

describe("a channel's state", () => {
  test('is published while it is watched, at most ten times per second by each orderer', () => {
    const { cluster, leader, states, watch } = watched(701);
    cluster.world.runFor(2_000);
    expect(states).toEqual([]);
    watch();
    watch('nothing');
    for (let time = 0; time < 100; time++) {
      cluster.call(subjects.submit(CHANNEL), `payload ${time}`);
    }
    cluster.world.runFor(2_000);
    const ofLeader = states.filter(({ orderer }) => orderer === leader);
    expect(ofLeader.at(-1)).toMatchObject({ role: 'leader', leader, height: 101 });
    expect(ofLeader.at(-1)!.fill).toMatchObject({ transactions: 0, transactionsMax: 2_000 });
    const times = ofLeader.map(({ atMs }) => atMs);
    const gaps = times.slice(1).map((time, at) => time - times[at]!);
    expect(Math.min(...gaps)).toBeGreaterThanOrEqual(99);
    expect(Math.max(...gaps)).toBeLessThanOrEqual(600);
    cluster.world.runFor(15_000);
    states.length = 0;
    cluster.world.runFor(2_000);
    expect(states, 'the viewer has gone').toEqual([]);
  });

  test('shows each step of an election', () => {
    const { cluster, leader, states, watch } = watched(702);
    watch();
    cluster.world.runFor(500);
    states.length = 0;
    cluster.kill(leader);
    cluster.world.runFor(5_000);
    const next = cluster.awaitLeader();
    const steps = states.flatMap(({ orderer, steps }) =>
      steps.map((step) => ({ ...step, orderer })),
    );
    const seen = (wanted: object) =>
      expect(steps).toContainEqual(expect.objectContaining({ ...wanted }));
    seen({ what: 'leaderLost', name: leader });
    seen({ what: 'asked', orderer: next, isPreVote: true });
    seen({ what: 'asked', orderer: next, isPreVote: false });
    seen({ what: 'granted', to: next, isPreVote: false });
    seen({ what: 'role', orderer: next, role: 'leader' });
  });

  test('shows a forked copy as stopped, and not in its last Raft role', () => {
    const cluster = recovered(703, 4);
    cluster.start(A);
    cluster.world.runFor(200);
    const { states, watch } = collectStates(cluster);
    watch();
    cluster.world.runFor(1_000);
    const latestOf = (name: string) => states.findLast(({ orderer }) => orderer === name);
    expect(latestOf(A)).toMatchObject({ role: 'stopped', leader: null, height: 6 });
    expect(latestOf(SURVIVOR)).toMatchObject({ role: 'leader', leader: SURVIVOR });
  });
});
