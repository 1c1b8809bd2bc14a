/** The verdicts and the readiness of members that return after a recovery. */
import { expect, test } from 'vitest';
import type { MemoryCluster } from '../../support/memory-cluster.ts';
import {
  A,
  B,
  CHANNEL,
  recovered,
  recoverOn,
  SURVIVOR,
  startCluster,
} from '../../support/recovery.ts';

function seenBy(cluster: MemoryCluster, name: string): string {
  const { verdict, problems } = cluster.node(name).orderer!.healthOf(CHANNEL)!.health;
  return [verdict, ...problems.map(({ code, members }) => [code, ...members].join(':'))].join(' ');
}

const forkOn = (...names: string[]): string =>
  ['CHANNEL_FORKED', 'CHANNEL_STOPPED'].map((code) => [code, ...names].join(':')).join(' ');

function withReturnedMajority(): MemoryCluster {
  const cluster = recovered(1, 6);
  cluster.start(A, B);
  cluster.world.runFor(15_000);
  return cluster;
}

test("every member gives the recovered leader's verdict, which names the forked members", () => {
  const cluster = withReturnedMajority();
  for (const name of [SURVIVOR, A, B])
    expect(seenBy(cluster, name)).toBe(`degraded ${forkOn(A, B)}`);
});

test('a forked majority reports no lost quorum while the recovered orderer is down', () => {
  const cluster = withReturnedMajority();
  cluster.kill(SURVIVOR);
  cluster.world.runFor(15_000);
  for (const name of [A, B])
    expect(seenBy(cluster, name)).toBe(`unknown HISTORY_UNREACHABLE ${forkOn(name)}`);
});

test('both sides of a tie report that the channel is unavailable', () => {
  const cluster = startCluster({ seed: 2 });
  for (const name of [B, SURVIVOR]) cluster.kill(name);
  recoverOn(cluster, A);
  cluster.kill(A);
  cluster.start(SURVIVOR);
  recoverOn(cluster, SURVIVOR);
  cluster.start(A);
  cluster.world.runFor(15_000);
  for (const name of [A, SURVIVOR])
    expect(seenBy(cluster, name)).toBe(`unavailable RECOVERIES_TIED ${forkOn(name)}`);
});
