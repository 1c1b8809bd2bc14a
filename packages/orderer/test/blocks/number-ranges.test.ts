import { seededBelow } from '@cairn/test/support/bit-flips';
import { expect, test } from 'vitest';
import { NumberRanges } from '../../src/blocks/number-ranges.ts';

test('ranges hold exactly the numbers that were added and not deleted', () => {
  const below = seededBelow(1);
  const ranges = new NumberRanges();
  const model = new Set<number>();
  for (let step = 0; step < 500; step++) {
    const number = below(30);
    if (below(3) === 0) {
      ranges.delete(number);
      model.delete(number);
    } else {
      expect(ranges.add(number)).toBe(!model.has(number));
      model.add(number);
    }
    const sorted = [...model].sort((one, other) => one - other);
    const lasts = sorted.filter((each) => !model.has(each + 1));
    const firsts = sorted.filter((each) => !model.has(each - 1));
    expect(ranges.ranges).toEqual(firsts.map((first, at) => ({ first, last: lasts[at] })));
    expect(ranges.count).toBe(model.size);
    expect(ranges.below(number)?.last).toBe(sorted.findLast((each) => each < number));
  }
});

test('scattered numbers take bounded memory, and none is forgotten', () => {
  const ranges = new NumberRanges();
  const numbers = Array.from({ length: 30_000 }, (_, at) => 2 * at);
  for (const number of numbers) ranges.add(number);
  ranges.delete(50_001);
  expect(ranges.ranges).toHaveLength(10_000);
  expect(numbers.every((number) => ranges.has(number))).toBe(true);
  for (let last = ranges.below(Infinity); last !== null; last = ranges.below(last.last))
    ranges.delete(last.last);
  expect(ranges.count).toBe(0);
});
