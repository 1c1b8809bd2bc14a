import { availableParallelism } from 'node:os';
import { getOrCreate } from '@cairn/platform';
import { afterAll, describe, expect, test } from 'vitest';
import { mutantNamed, mutants } from './all.ts';
import { readInvariantPage } from './invariant-page.ts';
import { readKills } from './report.ts';
import type { Detection, Trial } from './trial.ts';
import { WorkerHandle } from './worker-handle.ts';

const known = readKills();

const workers = Array.from(
  { length: Math.min(2, availableParallelism()) },
  () => new WorkerHandle(),
);
const free = [...workers];
const waiting: ((worker: WorkerHandle) => void)[] = [];

const acquireWorker = (): Promise<WorkerHandle> => {
  const worker = free.pop();
  return worker === undefined
    ? new Promise((resolve) => waiting.push(resolve))
    : Promise.resolve(worker);
};

const releaseWorker = (worker: WorkerHandle): void => {
  const next = waiting.shift();
  if (next === undefined) free.push(worker);
  else next(worker);
};

/** Many mutants share a trial, so each control runs only once. */
const controls = new Map<string, Promise<Detection | null>>();

/** Throws unless the original code passes the trial. A kill would otherwise prove nothing. */
async function requireControl(worker: WorkerHandle, trial: Trial): Promise<void> {
  // A control checks every invariant. Only determinism (I-22) needs a different kind of run.
  const { onlyInvariant, ...unrestricted } = trial;
  const control = onlyInvariant === 'I-22' ? trial : unrestricted;
  const key = JSON.stringify(control);
  const found = await getOrCreate(controls, key, () => worker.call(null, control));
  if (found === null) return;
  throw new Error(`${key} violates ${found.by} even without a mutant: ${found.sentence}`);
}

/**
 * Returns whether any of the trials detects the mutant. One is enough, because a code change can
 * shift a seed's random draws and make the other trials miss.
 */
async function isKilled(name: string, trials: readonly Trial[]): Promise<boolean> {
  const worker = await acquireWorker();
  try {
    for (const order of trials) {
      const found = await worker.call(name, order);
      if (found === null || found.by === 'vacuity') continue;
      if (found.by !== (order.onlyInvariant ?? found.by)) continue;
      await requireControl(worker, order);
      return true;
    }
    return false;
  } finally {
    releaseWorker(worker);
  }
}

afterAll(() => {
  for (const worker of workers) worker.end();
});

test('every mutant has a recorded kill', () => {
  expect(mutants.filter(({ name }) => !known[name]?.kills.length).map(({ name }) => name)).toEqual(
    [],
  );
});

const recordedTrials = (name: string): Trial[] =>
  known[name]?.kills.map(({ order }) => order) ?? [];

/**
 * Returns trials to run after the recorded ones, which might detect the mutant through a different
 * invariant than the one under test.
 */
function extraTrials(name: string): Trial[] {
  const { scenario, profile = 'swarm' } = mutantNamed(name);
  return Array.from({ length: 20 }, (_, at) =>
    scenario === undefined
      ? { kind: 'seed', seed: at + 1, profile, safetyMs: 10_000 }
      : { kind: 'scenario', scenario, seed: at + 1 },
  );
}

const documented = readInvariantPage();

describe.concurrent('the list of invariants', () => {
  test.for(documented)(
    'correctly states that the mutant $mutant violates $invariant ($name)',
    { timeout: 300_000 },
    async ({ invariant, mutant }, context) => {
      const trials = [...recordedTrials(mutant), ...extraTrials(mutant)].map((trial) => ({
        ...trial,
        onlyInvariant: invariant,
      }));
      context.expect(await isKilled(mutant, trials)).toBe(true);
    },
  );
});

describe.concurrent('the simulator kills the mutant', () => {
  const others = Object.keys(known).filter(
    (name) => !documented.some((row) => row.mutant === name),
  );

  test.for(others)('%s', { timeout: 300_000 }, async (name, context) => {
    context.expect(await isKilled(name, recordedTrials(name))).toBe(true);
  });
});
