import { expect, test } from 'vitest';
import { LatencyPlateau } from '../../src/flow-control/latency-plateau.ts';

function resultsOf(loads: readonly number[], latencyOf: (load: number) => number): boolean[] {
  const plateau = new LatencyPlateau();
  return loads.map((load) => plateau.add(latencyOf(load), load, 2_000));
}

test('a latency is distance once it has stayed the same at twice or half the load', () => {
  expect(resultsOf([10, 19, 20], (load) => 600 + load)).toEqual([false, false, true]);
  expect(resultsOf([20, 11, 10], (load) => 600 + load)).toEqual([false, false, true]);
});

test('a latency that grows with the load, or exceeds half of the timeout, is not distance', () => {
  const loads = Array.from({ length: 80 }, (_, at) => 10 + at);
  expect(resultsOf(loads, (load) => 10 * load)).not.toContain(true);
  expect(resultsOf(loads, () => 1_001)).not.toContain(true);
});
