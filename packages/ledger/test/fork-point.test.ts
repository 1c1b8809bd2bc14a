import { expect, test } from 'vitest';
import { type ForkBounds, findForkPoint } from '../src/fork-point.ts';

/** Searches 100 blocks, of which the first `shared` are equal in both copies. */
function search(shared: number, probesMax = Number.POSITIVE_INFINITY) {
  const probes: number[] = [];
  const results: ForkBounds[] = [];
  findForkPoint(
    { low: 1, high: 100 },
    (number, done) => done(probes.push(number) > probesMax ? null : number >= shared),
    (bounds) => results.push(bounds),
  );
  return { probes, results };
}

test('every fork point is found with at most eight probes', () => {
  for (let shared = 1; shared <= 100; shared++) {
    const { probes, results } = search(shared);
    expect(results).toEqual([{ low: shared, high: shared }]);
    expect(probes.length).toBeLessThanOrEqual(8);
  }
});

test('copies that agree cost one probe', () => {
  expect(search(100).probes).toEqual([99]);
});

test('an unavailable block counts as neither shared nor different', () => {
  expect(search(60, 0).results).toEqual([{ low: 1, high: 100 }]);
  expect(search(60, 2).results).toEqual([{ low: 51, high: 99 }]);
});
