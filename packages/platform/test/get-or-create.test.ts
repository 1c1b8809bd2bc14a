import * as fc from 'fast-check';
import { expect, test } from 'vitest';
import { getOrCreate } from '../src/index.ts';

test('a bounded cache returns the same values as the function that it caches', async () => {
  const results = [false, true, null, undefined, 0, '', 'a'];
  await fc.assert(
    fc.property(fc.array(fc.nat(results.length - 1), { size: 'medium' }), (keys) => {
      const cache = new Map<number, unknown>();
      const cached = keys.map((key) => getOrCreate(cache, key, () => results[key], 3));
      expect(cached).toEqual(keys.map((key) => results[key]));
      expect(cache.size).toBeLessThanOrEqual(3);
    }),
  );
});
