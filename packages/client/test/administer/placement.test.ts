import fc from 'fast-check';
import { expect, test } from 'vitest';
import { placeChannel } from '../../src/administer/placement.ts';

const orderersOf = (counts: readonly number[]): Map<string, number> =>
  new Map(counts.map((count, at) => [`orderer${at + 1}`, count]));

test('a hundred channels are spread evenly, whatever the number of replicas', () => {
  fc.assert(
    fc.property(fc.integer({ min: 1, max: 9 }), fc.integer({ min: 1, max: 9 }), (size, wanted) => {
      const replicas = Math.min(size, wanted);
      const held = orderersOf(Array(size).fill(0));
      for (let channel = 0; channel < 100; channel++) {
        const chosen = placeChannel(held, replicas);
        expect(new Set(chosen).size).toBe(replicas);
        const counts = [...held.values()];
        expect(Math.max(...counts) - Math.min(...counts)).toBeLessThanOrEqual(1);
      }
    }),
  );
});

test('new channels go to the orderers with the fewest channels until all have the same number', () => {
  const held = orderersOf([20, 20, 20, 0, 0]);
  for (let channel = 0; channel < 100; channel++) placeChannel(held, 3);
  expect([...held.values()]).toEqual([72, 72, 72, 72, 72]);
});
