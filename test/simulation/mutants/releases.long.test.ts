/** A stricter next release orders together with today's, as long as only its leaders are stricter. */
import { afterAll, expect, test } from 'vitest';
import { soundReleases } from './release-mutants.ts';
import { WorkerHandle } from './worker-handle.ts';

const hound = new WorkerHandle();
afterAll(() => hound.end());

test.each(soundReleases)('$name stops no channel of two releases', async ({ name, profile }) => {
  const scenario = { kind: 'scenario', scenario: 'two releases', seed: 1 } as const;
  expect(await hound.ask(name, scenario)).toBeNull();
  for (const seed of [1, 2, 3]) {
    const order = { kind: 'seed', seed, profile: profile!, safetyMs: 10_000 } as const;
    expect(await hound.ask(name, order), `seed ${seed}`).toBeNull();
  }
});
