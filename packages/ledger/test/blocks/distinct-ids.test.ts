import { areIdsDistinct, type PackedIds, txIdUuidV7 } from '@cairn/ledger';
import * as fc from 'fast-check';
import { describe, expect, test } from 'vitest';

/** Places the ids in a buffer out of order, with other bytes between them. */
function placed(ids: readonly string[]): PackedIds {
  const idStarts = new Uint32Array(ids.length);
  let text = '~';
  for (const [at, id] of [...ids.entries()].toReversed()) {
    idStarts[at] = text.length;
    text += `${id}~~`;
  }
  const bytes = Uint8Array.from(text, (character) => character.charCodeAt(0));
  return { bytes, count: ids.length, idStarts, idLengths: Uint8Array.from(ids, (id) => id.length) };
}

function expectSameAsSet(ids: readonly string[]): void {
  expect(areIdsDistinct(placed(ids))).toBe(new Set(ids).size === ids.length);
}

describe('the check for duplicate ids', () => {
  const any = fc.stringMatching(/^[!-~]{1,64}$/);
  /** Ids that are hard to tell apart: long common prefixes, nested ids, and few distinct bytes. */
  const alike = fc
    .tuple(fc.constantFrom('', 'a', 'order-', 'x'.repeat(58)), fc.stringMatching(/^[ab]{0,6}$/))
    .map(([start, rest]) => start + rest || 'a');

  test.each([
    ['any ids', any],
    ['ids that are much alike', alike],
    ['both', fc.oneof(any, alike)],
  ])('agrees with a set of strings, for %s', async (_, id) => {
    await fc.assert(fc.property(fc.array(id, { maxLength: 300 }), expectSameAsSet), {
      numRuns: 300,
    });
  });

  test('works for ascending and nearly ascending ids', async () => {
    const ascending = fc.uniqueArray(any, { maxLength: 200 }).map((ids) => ids.sort());
    await fc.assert(fc.property(ascending, expectSameAsSet));
    const bytes = fc.uint8Array({ minLength: 10, maxLength: 10 });
    const inTime = fc.array(bytes, { maxLength: 200 });
    await fc.assert(
      fc.property(inTime, (list) => {
        expectSameAsSet(list.map((random, at) => txIdUuidV7(1e12 + (at >> 4), random)));
      }),
    );
  });

  test('finds one duplicate among many ids, at any positions', async () => {
    const ids = Array.from({ length: 5_000 }, (_, at) => `same-beginning-${(at * 7919) % 5_000}`);
    expectSameAsSet(ids);
    const position = fc.nat({ max: ids.length - 1 });
    await fc.assert(
      fc.property(position, position, (one, other) => {
        const changed = ids.with(one, ids[other]!);
        expect(areIdsDistinct(placed(changed))).toBe(one === other);
      }),
      { numRuns: 20 },
    );
  });

  test('accepts an empty list', () => {
    expectSameAsSet([]);
  });
});
