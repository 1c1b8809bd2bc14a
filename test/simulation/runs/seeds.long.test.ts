/**
 * Seeds of two simulated minutes each, the same ones in every test run: some of the swarm under little load, two of the
 * swarm as it is. `.ci/run` runs the first 100 and 12 of them, and a night of fresh ones is `npm run sim`.
 */
import { join } from 'node:path';
import { pathToFileURL } from 'node:url';
import { expect, test } from 'vitest';
import { checkout } from '../../docs/checkout.ts';
import type { Failure } from './run.ts';

const SAFETY_MS = 120_000;

/** The built one: its workers are processes of their own, which end with this one. */
async function builtFleet(): Promise<typeof import('./worker-pool.ts')> {
  const path = join(checkout, 'test', 'dist', 'simulation', 'runs', 'worker-pool.js');
  return import(pathToFileURL(path).href);
}

const firstSeeds = (count: number): number[] => Array.from({ length: count }, (_, at) => at + 1);

test.each([
  { profile: 'light', seeds: firstSeeds(8) },
  // The last one signs with Ed25519, as one in a hundred does.
  { profile: 'swarm', seeds: [1, 322] },
])(
  '$seeds.length seeds of $profile keep every promise for two minutes',
  { timeout: 600_000 },
  async ({ profile, seeds }) => {
    const { runInPool } = await builtFleet();
    const failures = new Map<number, Failure | 'died' | null>();
    await runInPool({
      workers: 2,
      orders: seeds.map((seed) => ({ seed, profile, safetyMs: SAFETY_MS })),
      done: ({ seed }, outcome) =>
        failures.set(seed, outcome === 'died' ? outcome : outcome.result.failure),
    });
    expect(failures).toEqual(new Map(seeds.map((seed) => [seed, null])));
  },
);
