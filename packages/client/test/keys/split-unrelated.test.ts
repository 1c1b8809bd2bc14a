import * as fc from 'fast-check';
import { expect, test } from 'vitest';
import { splitUnrelated } from '../../src/keys/split-unrelated.ts';

test('calls between two related calls can still run concurrently with them', () => {
  const calls = ['ab', 'c', 'd', 'e', 'f', 'g', 'be'].map((keys) => ({ keys: [...keys] }));
  const parts = splitUnrelated(calls, 2).map((part) => part.map(({ keys }) => keys.join('')));
  expect(parts).toEqual([
    ['ab', 'e', 'be'],
    ['c', 'd'],
    ['f', 'g'],
  ]);
});

test('the parts have every call once, keep the order of each key, and share no key', async () => {
  const call = fc.record({ keys: fc.array(fc.nat(30).map(String), { maxLength: 2 }) });
  await fc.assert(
    fc.property(fc.array(call), fc.integer({ min: 1, max: 4 }), (calls, callsMin) => {
      const parts = splitUnrelated(calls, callsMin);
      const held = parts.flatMap((part) => [...new Set(part.flatMap(({ keys }) => keys))]);
      const order = parts.flat().map((each) => calls.indexOf(each));
      expect(order.toSorted((one, other) => one - other)).toEqual([...calls.keys()]);
      for (const key of held) {
        const hasKey = (at: number) => calls[at]!.keys.includes(key);
        expect(order.filter(hasKey)).toEqual([...calls.keys()].filter(hasKey));
      }
      expect(new Set(held).size).toBe(held.length);
    }),
  );
});
