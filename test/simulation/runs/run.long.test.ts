import { expect, test } from 'vitest';
import { standardWorkload } from '../clients/clients.ts';
import type { Profile } from '../faults/profile.ts';
import { run } from './run.ts';

test.each(['standard', 'swarm'] as const)(
  'a seed of profile %s keeps every guarantee',
  (profile) => {
    expect(run({ seed: 1, profile, safetyMs: 10_000 }).failure).toBeNull();
  },
);

test('two releases work in one cluster, whichever release an orderer starts with', () => {
  const profileChange = { hasNeighbours: true };
  expect(run({ seed: 3, safetyMs: 15_000, profileChange }).failure).toBeNull();
});

test('the same seed always produces the same run', () => {
  const hashOf = () => run({ seed: 7, safetyMs: 5_000 }).hash;
  expect(hashOf()).toBe(hashOf());
});

test('a run in which no client was served is a failure', () => {
  const crashed = { kind: 'crashAll', downMs: 60_000 } as const;
  const plan = {
    seed: 2,
    profile: 'standard',
    safetyMs: 5_000,
    actions: [[250, crashed]],
  } as const;
  const workload = { ...standardWorkload, rate: 100, hastyRate: 1, echoRate: 0, rivalRate: 0 };
  const { failure } = run({
    seed: 2,
    safetyMs: 5_000,
    profile: 'standard',
    plan,
    profileChange: { workload },
  });
  expect(failure?.invariant).toBe('vacuity');
});

test('a run in which the leader never changes is a failure', () => {
  const safetyMs = 20_000;
  const harmless = { kind: 'wallClock', node: 'orderer1', aheadMs: 60_000 } as const;
  const actions = [[5_000, harmless]] as const;
  const plan = { seed: 3, profile: 'standard', safetyMs, actions };
  const runWith = (profileChange: Partial<Profile>) =>
    run({ seed: 3, profile: 'standard', safetyMs, plan, profileChange }).failure;
  expect(runWith({ drift: 0 })).toMatchObject({
    invariant: 'vacuity',
    sentence: 'the leader never changed',
  });
});
