/**
 * Runs a few fixed seeds of the main profiles.
 * `.ci/run --full` runs more of them, and `npm run sim` runs a campaign of new seeds.
 */
import { join } from 'node:path';
import { pathToFileURL } from 'node:url';
import { expect, test } from 'vitest';
import { checkout } from '../../docs/checkout.ts';
import type { Failure } from './run.ts';

/** Imports the built module, because its workers are separate processes. */
async function importWorkerPool(): Promise<typeof import('./worker-pool.ts')> {
  const path = join(checkout, 'test', 'dist', 'simulation', 'runs', 'worker-pool.js');
  return import(pathToFileURL(path).href);
}

const firstSeeds = (count: number): number[] => Array.from({ length: count }, (_, at) => at + 1);

test.each([
  // Seed 88 replays a multicast frame that its receiver ignored before it joined the channel.
  { profile: 'light', seeds: [...firstSeeds(8), 88], seconds: 120 },
  // Seed 322 signs with real Ed25519, as one seed in a hundred does.
  { profile: 'swarm', seeds: [1, 322], seconds: 120 },
  // In seed 1009355034, a recovery discards a transaction while `prove` waits for it.
  { profile: 'client', seeds: [...firstSeeds(10), 1_009_355_034], seconds: 10 },
  { profile: 'health', seeds: firstSeeds(10), seconds: 10 },
  { profile: 'recovery', seeds: firstSeeds(6), seconds: 30 },
  // In this seed, two recoveries continue on orderers that are not members of each other's history.
  { profile: 'recovery', seeds: [1_170_002_038], seconds: 60 },
  { profile: 'liveness', seeds: firstSeeds(10), seconds: 10 },
])(
  '$seeds.length seeds of $profile keep every guarantee for $seconds seconds',
  { timeout: 600_000 },
  async ({ profile, seeds, seconds }) => {
    const { runInPool } = await importWorkerPool();
    const failures = new Map<number, Failure | 'died' | null>();
    await runInPool({
      workers: 2,
      jobs: seeds.map((seed) => ({ seed, profile, safetyMs: seconds * 1_000 })),
      done: ({ seed }, outcome) =>
        failures.set(seed, outcome === 'died' ? outcome : outcome.result.failure),
    });
    expect(failures).toEqual(new Map(seeds.map((seed) => [seed, null])));
  },
);
