/**
 * A next release with a stricter rule can share a cluster with the current release, provided that
 * its orderers apply the rule only when they lead.
 */
import { afterAll, expect, test } from 'vitest';
import { soundReleases } from './release-mutants.ts';
import { WorkerHandle } from './worker-handle.ts';

const worker = new WorkerHandle();
afterAll(() => worker.end());

test.each(soundReleases)(
  '$name does not stop a channel whose members run two releases',
  async ({ name, profile }) => {
    const scenario = { kind: 'scenario', scenario: 'two releases', seed: 1 } as const;
    expect(await worker.call(name, scenario)).toBeNull();
    for (const seed of [1, 2, 3]) {
      const order = { kind: 'seed', seed, profile: profile!, safetyMs: 10_000 } as const;
      expect(await worker.call(name, order), `seed ${seed}`).toBeNull();
    }
  },
);
