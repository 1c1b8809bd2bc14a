/** Tests how nodes rejoin after their data directory silently reverts to an older state. */
import { describe, expect, test } from 'vitest';
import { observerOf } from '../oracle/observer.ts';
import { run } from '../runs/run.ts';
import { Cluster } from '../world/cluster.ts';
import { changedBatch, propose } from './admin.ts';
import type { PlannedAction } from './plan.ts';

/** Runs the standard workload with only the given faults. */
function play(actions: readonly PlannedAction[], orderers = 3) {
  const seed = 1;
  const safetyMs = 12_000;
  const lines: string[] = [];
  const { failure, marks } = run({
    seed,
    profile: 'standard',
    safetyMs,
    plan: { seed, profile: 'standard', safetyMs, actions },
    profileChange: { orderers, drift: 0, hasLateWords: false },
    listener: ({ node, text }) => lines.push(`${node} ${text}`),
  });
  return { failure, marks, lines };
}

const lie = { kind: 'lie', forMs: 60_000 } as const;
const crash = { kind: 'crash', downMs: 500 } as const;
const nodes = ['orderer1', 'orderer2', 'orderer3'] as const;

describe('when a disk fakes its syncs', () => {
  test.each(nodes)(
    '%s is rejected by the leader that received its acknowledgements for the lost entries',
    (node) => {
      const deposed: PlannedAction = [
        2_000,
        { kind: 'transfer', to: nodes.find((each) => each !== node)! },
      ];
      const { failure, marks } = play([
        deposed,
        [4_000, { ...lie, node }],
        [7_000, { ...crash, node }],
      ]);
      expect(failure).toBeNull();
      expect(marks['rolled back voter refused']).toBe(1);
    },
  );

  test('a leader whose disk lost writes stays down after a crash until another leader has been elected', () => {
    const leader = 'leader' as const;
    const { failure, lines } = play([
      [4_000, { ...lie, node: leader }],
      [7_000, { ...crash, node: leader, downMs: 1 }],
    ]);
    expect(failure).toBeNull();
    const found = lines.findIndex((text) => text.includes('disk is damaged: rolledBack'));
    const liar = lines[found]!.split(' ')[0]!;
    const restart = lines.findIndex((text, at) => at > found && text.startsWith(`${liar} starts`));
    const election = lines.findIndex((text, at) => at > found && text.includes('became leader'));
    expect(election).toBeGreaterThan(found);
    expect(restart).toBeGreaterThan(election);
  });

  test('nothing is lost if the disk resumes real syncs before the crash', () => {
    const { failure, marks, lines } = play([
      [4_000, { ...lie, node: 'orderer2', forMs: 1_000 }],
      [7_000, { ...crash, node: 'orderer2' }],
    ]);
    expect(failure).toBeNull();
    expect(marks['rolled back voter refused']).toBeUndefined();
    expect(lines.filter((text) => text.includes('rolledBack'))).toEqual([]);
  });
});

test('a node that is restored from an older copy is rejected by a leader that knows of the newer data', () => {
  const { failure, marks } = play([
    [2_000, { kind: 'transfer', to: 'orderer1' }],
    [4_000, { kind: 'backUp', node: 'orderer2' }],
    [7_000, { kind: 'rollBack', node: 'orderer2', downMs: 500 }],
  ]);
  expect(failure).toBeNull();
  expect(marks['rolled back voter refused']).toBe(1);
});

test('a directory that is wiped while its disk fakes syncs still counts as lost', () => {
  const { failure } = play([
    [3_000, { ...crash, node: 'orderer2', downMs: 60_000 }],
    [3_500, { ...lie, node: 'orderer2' }],
    [4_000, { kind: 'wipe', node: 'orderer2', downMs: 60_000 }],
  ]);
  expect(failure).toBeNull();
});

test('a crash trigger that never fired is removed when the cluster is healed', () => {
  const point = { at: 'disk', moment: 'beforeSync' } as const;
  const trap: PlannedAction = [5_000, { kind: 'ambush', point, downMs: 60_000 }];
  expect(
    play([trap, [11_900, { ...crash, node: 'orderer1', downMs: 60_000 }]], 1).failure,
  ).toBeNull();
});

test('the effects of an administrative action are observed immediately, and not attributed to the next message', () => {
  const cluster = new Cluster({ seed: 1, orderers: 1 }, observerOf([]));
  const node = cluster.node('orderer1');
  node.start();
  cluster.world.runFor(3_000);
  const channel = cluster.leader('mychannel')!.channel;
  const { last } = node.view('mychannel')!;
  node.operate(() => propose(channel, changedBatch(channel.config, 7, 50)!));
  expect(node.view('mychannel')!.last).toBe(last + 1);
});
