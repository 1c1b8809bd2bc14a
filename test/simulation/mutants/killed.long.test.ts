import { availableParallelism } from 'node:os';
import { afterAll, describe, expect, test } from 'vitest';
import { mutants } from './all.ts';
import { readKills } from './report.ts';
import type { Trial } from './trial.ts';
import { WorkerHandle } from './worker-handle.ts';

const known = readKills();

const hounds = Array.from(
  { length: Math.min(2, availableParallelism()) },
  () => new WorkerHandle(),
);
const free = [...hounds];
const waiting: ((hound: WorkerHandle) => void)[] = [];

const takeHound = (): Promise<WorkerHandle> => {
  const hound = free.pop();
  return hound === undefined
    ? new Promise((resolve) => waiting.push(resolve))
    : Promise.resolve(hound);
};

const giveBack = (hound: WorkerHandle): void => {
  const next = waiting.shift();
  if (next === undefined) free.push(hound);
  else next(hound);
};

/** Any of them will do: where chance draws anew because the simulator has changed, one of three still finds it. */
async function isKilled(name: string, orders: readonly Trial[]): Promise<boolean> {
  const hound = await takeHound();
  try {
    for (const order of orders) {
      const found = await hound.ask(name, order);
      if (found !== null && found.by !== 'vacuity') return true;
    }
    return false;
  } finally {
    giveBack(hound);
  }
}

afterAll(() => {
  for (const hound of hounds) hound.end();
});

test('every mutant was killed when it was last hunted', () => {
  expect(mutants.filter(({ name }) => !known[name]?.kills.length).map(({ name }) => name)).toEqual(
    [],
  );
});

describe.concurrent('killed is the mutant', () => {
  test.for(Object.entries(known))('%s', { timeout: 120_000 }, async ([name, record], context) => {
    const orders = record?.kills.map(({ order }) => order) ?? [];
    context.expect(await isKilled(name, orders)).toBe(true);
  });
});
