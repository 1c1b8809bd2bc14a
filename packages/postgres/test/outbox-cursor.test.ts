import fc from 'fast-check';
import { expect, test } from 'vitest';
import { OutboxCursor } from '../src/outbox-cursor.ts';

const isIn = (places: OutboxCursor, number: number): boolean =>
  places.ranges.some(({ low, high }) => low <= number && number <= high);

test('a poll looks for larger numbers, and for smaller ones that were not committed yet', () => {
  const places = new OutboxCursor();
  places.sweep(0, 0);
  places.read([], false, 0);
  places.read([1, 2, 5], false, 0);
  expect([1, 2, 3, 4, 5, 6].filter((number) => isIn(places, number))).toEqual([3, 4, 6]);
  places.read([4], false, 1_000);
  expect([3, 4, 5, 6].filter((number) => isIn(places, number))).toEqual([3, 6]);
});

test('a poll does not look at a million numbers that are gone', () => {
  const places = new OutboxCursor();
  places.sweep(1_000_000, 0);
  places.read([], false, 0);
  const looked = places.ranges.map(({ low, high }) => Math.min(high, 1_000_000) - low + 1);
  expect(Math.max(...looked)).toBeLessThanOrEqual(10_001);
});

test('gaps are given up after a minute, and the next sweep finds what was committed there', () => {
  const places = new OutboxCursor();
  places.sweep(0, 0);
  places.read([], false, 0);
  places.read([7], false, 0);
  places.read([8], false, 61_000);
  expect(isIn(places, 5)).toBe(false);
  places.sweep(8, 62_000);
  expect(isIn(places, 5)).toBe(true);
});

/** Numbers in the order of their commits, some of them much later than they were given away. */
const commits = fc
  .array(fc.nat({ max: 30 }), { minLength: 1, maxLength: 200 })
  .map((delays) => delays.map((delay, at) => ({ number: at + 1, at: at + delay })));

test('every committed row is read once, in the order of the numbers that are there, however few a poll reads', () => {
  const play = fc.property(commits, fc.integer({ min: 1, max: 20 }), (rows, most) => {
    const places = new OutboxCursor();
    places.sweep(0, 0);
    places.read([], false, 0);
    const found: number[] = [];
    for (let now = 0; now < 10 * rows.length + 50; now++) {
      const there = rows.filter(({ at, number }) => at <= now && isIn(places, number));
      const numbers = there.map(({ number }) => number);
      places.read(numbers.slice(0, most), numbers.length > most, now);
      found.push(...numbers.slice(0, most));
    }
    expect(found.toSorted((one, other) => one - other)).toEqual(rows.map(({ number }) => number));
  });
  fc.assert(play);
});
