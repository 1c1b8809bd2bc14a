import { expect, test, vi } from 'vitest';
import { memoize } from '../src/memoize.ts';

test('a result is computed once, until many other keys displace it', () => {
  const compute = vi.fn((key: number) => key * 2);
  const double = memoize(compute);
  expect([double(1), double(2), double(1)]).toEqual([2, 4, 2]);
  expect(compute).toHaveBeenCalledTimes(2);
  for (let key = 3; key < 1_000; key++) expect(double(key)).toBe(key * 2);
  compute.mockClear();
  expect(double(1)).toBe(2);
  expect(compute).toHaveBeenCalledOnce();
});
