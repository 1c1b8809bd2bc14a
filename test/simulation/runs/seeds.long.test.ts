/**
 * Runs a few fixed seeds of the `light` and `swarm` profiles for two simulated minutes each.
 * `.ci/run` runs more of them, and `npm run sim` runs a campaign of new seeds.
 */
import { join } from 'node:path';
import { pathToFileURL } from 'node:url';
import { expect, test } from 'vitest';
import { checkout } from '../../docs/checkout.ts';
import type { Failure } from './run.ts';

const SAFETY_MS = 120_000;

/** Imports the built module, because its workers are separate processes. */
async function importWorkerPool(): Promise<typeof import('./worker-pool.ts')> {
  const path = join(checkout, 'test', 'dist', 'simulation', 'runs', 'worker-pool.js');
  return import(pathToFileURL(path).href);
}

const firstSeeds = (count: number): number[] => Array.from({ length: count }, (_, at) => at + 1);

test.each([
  { profile: 'light', seeds: firstSeeds(8) },
  // Seed 322 signs with real Ed25519, as one seed in a hundred does.
  { profile: 'swarm', seeds: [1, 322] },
])(
  '$seeds.length seeds of $profile keep every guarantee for two minutes',
  { timeout: 600_000 },
  async ({ profile, seeds }) => {
    const { runInPool } = await importWorkerPool();
    const failures = new Map<number, Failure | 'died' | null>();
    await runInPool({
      workers: 2,
      jobs: seeds.map((seed) => ({ seed, profile, safetyMs: SAFETY_MS })),
      done: ({ seed }, outcome) =>
        failures.set(seed, outcome === 'died' ? outcome : outcome.result.failure),
    });
    expect(failures).toEqual(new Map(seeds.map((seed) => [seed, null])));
  },
);
