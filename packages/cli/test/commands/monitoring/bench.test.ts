import { expect, test } from 'vitest';
import { percentile } from '../../../src/commands/monitoring/bench.ts';

test('a percentile is the smallest value that the given fraction of values does not exceed', () => {
  const values = Array.from({ length: 100 }, (_, i) => i + 1);
  expect(percentile(values, 0.5)).toBe(50);
  expect(percentile(values, 0.99)).toBe(99);
  expect(percentile(values, 1)).toBe(100);
  expect(percentile([7], 0.5)).toBe(7);
  expect(percentile([], 0.5)).toBe(0);
});
