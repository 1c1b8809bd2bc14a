import { expect, test } from 'vitest';
import { findLast } from '../src/search.ts';

test('findLast finds the last matching number, and never probes beyond the limit or twice the result', async () => {
  for (let limit = 0; limit <= 40; limit++) {
    for (let boundary = 0; boundary <= 45; boundary++) {
      const probed: number[] = [];
      const found = await findLast(limit, async (n) => probed.push(n) > 0 && n <= boundary);
      expect(found).toBe(Math.min(limit, boundary));
      expect(Math.max(0, ...probed)).toBeLessThanOrEqual(Math.min(limit, Math.max(1, 2 * found)));
      expect(probed.length).toBeLessThanOrEqual(11);
    }
  }
});
