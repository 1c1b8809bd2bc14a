import type { HeaderJson } from '@cairn/ledger';
import { expect, test } from 'vitest';
import { firstBlocksOfTerms } from '../../src/model/leaders.ts';

test.each([
  ['one term', [7]],
  ['terms of one block', [1, 1, 1, 1, 1, 1, 1, 1, 1, 1]],
  ['a million blocks', [5, 999_000, 3, 1, 700, 64, 65, 200_000, 2]],
])('earlier leaders are found without reading every block header: %s', async (_, terms) => {
  // Block 0 has no leader.
  const firsts = terms.map((_, at) => 1 + terms.slice(0, at).reduce((sum, each) => sum + each, 0));
  const height = 1 + terms.reduce((sum, each) => sum + each, 0);
  let requested = 0;
  const headerAt = async (number: number) => {
    requested += 1;
    expect(number).toBeGreaterThan(0);
    return { number, term: firsts.findLastIndex((first) => first <= number) } as HeaderJson;
  };
  const found = await firstBlocksOfTerms(height, headerAt);
  expect(found.map(({ number }) => number)).toEqual(firsts.toReversed().slice(0, 8));
  expect(requested).toBeLessThan(8 * 42);
});
