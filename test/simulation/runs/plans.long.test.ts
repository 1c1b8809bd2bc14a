/** Replays the minimized plans of earlier failures, which must now pass. */
import { expect, test } from 'vitest';
import { mutants } from '../mutants/all.ts';
import { readSavedPlans } from './plan-file.ts';
import { run } from './run.ts';

const kept = readSavedPlans();

test('each saved plan records the invariant that it violated, and any mutant that it names exists', () => {
  expect(kept.length).toBeGreaterThan(0);
  for (const { name, showed } of kept) {
    expect(showed.invariant, name).not.toBe('');
    if (showed.mutant !== null) expect(mutants.map((each) => each.name)).toContain(showed.mutant);
  }
});

test.each(kept)(
  '$name, which used to violate $showed.invariant, passes',
  ({ plan }) => {
    expect(run({ ...plan, plan }).failure).toBeNull();
  },
  300_000,
);
