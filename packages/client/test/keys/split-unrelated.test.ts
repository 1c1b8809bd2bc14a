import fc from 'fast-check';
import { expect, test } from 'vitest';
import { splitUnrelated } from '../../src/keys/split-unrelated.ts';

test('a part ends at its minimum size, unless a later call shares one of its keys', () => {
  const calls = ['a', 'b', 'cd', 'e', 'f', 'dg', 'h'].map((keys) => ({ keys: [...keys] }));
  expect(splitUnrelated(calls, 2).map(({ length }) => length)).toEqual([2, 4, 1]);
});

test('the parts keep all calls in order, and share no key', () => {
  const call = fc.record({ keys: fc.array(fc.nat(30).map(String), { maxLength: 2 }) });
  fc.assert(
    fc.property(fc.array(call), fc.integer({ min: 1, max: 4 }), (calls, callsMin) => {
      const parts = splitUnrelated(calls, callsMin);
      const held = parts.flatMap((part) => [...new Set(part.flatMap(({ keys }) => keys))]);
      expect(parts.flat()).toEqual(calls);
      expect(new Set(held).size).toBe(held.length);
    }),
  );
});
