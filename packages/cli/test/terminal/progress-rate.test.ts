import { expect, test } from 'vitest';
import { createRateFormatter } from '../../src/terminal/progress.ts';

test('the rate and ETA are measured from the first report, and reset if the count restarts', () => {
  const format = createRateFormatter();
  expect(format(5_000, 29_000, 0)).toBe('');
  expect(format(9_000, 29_000, 2_000)).toBe(', 2,000/s, 10 s left');
  expect(format(1, 0, 3_000)).toBe('');
  expect(format(101, 0, 4_000)).toBe(', 100/s');
});
