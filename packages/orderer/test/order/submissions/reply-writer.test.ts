import { errorCodes, RESULT_BYTES_MAX } from '@cairn/transport';
import * as fc from 'fast-check';
import { expect, test } from 'vitest';
import {
  encodeRejection,
  linesOf,
  type Part,
  rangesOf,
} from '../../../src/order/submissions/reply-writer.ts';

const identity = { channel: 'mychannel', channelId: 'ab'.repeat(32) };
const blockHash = 'cd'.repeat(32);
const timestampMs = 1_766_530_800_000;

test('no reply exceeds the space reserved for it in a message', () => {
  const longest = { channel: `c${'x'.repeat(62)}`, channelId: 'ab'.repeat(32) };
  const idAt = () => '"'.repeat(64);
  const location = { block: Number.MAX_SAFE_INTEGER, index: 4_999, blockHash, timestampMs };
  const rejections = errorCodes.map((code) => encodeRejection(code, { leader: longest.channel }));
  const results = [{ location, duplicate: false }, ...rejections.map((rejected) => ({ rejected }))];
  const frame = rangesOf(longest, []).length;
  for (const result of results) {
    const parts = [{ at: 0, count: 1, result, idAt }];
    expect(linesOf(longest, parts).length).toBeLessThan(RESULT_BYTES_MAX.line - 200);
    expect(rangesOf(longest, parts).length - frame).toBeLessThan(RESULT_BYTES_MAX.range);
  }
});

const character = fc.integer({ min: 0x21, max: 0x7e }).map((code) => String.fromCharCode(code));
const id = fc.string({ unit: character, minLength: 1, maxLength: 64 });
const rejections = [encodeRejection('ID_CONFLICT'), encodeRejection('OVERLOADED')];

/**
 * The outcomes of one request. Some of the transactions are adjacent in a block, and some are not.
 */
const parts = fc
  .array(
    fc.record({
      ids: fc.array(id, { minLength: 1, maxLength: 3 }),
      result: fc.oneof(
        fc.constantFrom(...rejections).map((rejected) => ({ rejected })),
        fc
          .record({ block: fc.nat(1), index: fc.nat(4), duplicate: fc.boolean() })
          .map(({ block, index, duplicate }) => ({
            location: { block, index, blockHash, timestampMs: block * timestampMs },
            duplicate,
          })),
      ),
    }),
    { minLength: 1, maxLength: 8 },
  )
  .map((runs) => {
    let at = 0;
    return runs.map(({ ids, result }): Part => {
      const part = { at, count: ids.length, result, idAt: (offset: number) => ids[offset] };
      at += ids.length;
      return part;
    });
  });

test('the timestamp of a block is included if it is known', () => {
  const receiptAt = (knownMs: number) => {
    const location = { block: 7, index: 0, blockHash, timestampMs: knownMs };
    const part = {
      at: 0,
      count: 1,
      result: { location, duplicate: false },
      idAt: () => 'payment-17',
    };
    return JSON.parse(linesOf(identity, [part]));
  };
  expect(receiptAt(timestampMs)).toMatchObject({ id: 'payment-17', timestampMs });
  expect(receiptAt(0)).not.toHaveProperty('timestampMs');
});

test('a reply in range format is equivalent to one in line format, for any ids', async () => {
  await fc.assert(
    fc.property(parts, (outcomes) => {
      const lines = linesOf(identity, outcomes)
        .split('\n')
        .map((line) => JSON.parse(line));
      const { ranges, ...names } = JSON.parse(rangesOf(identity, outcomes));
      let from = 0;
      for (const { count, id: firstId, index, ...rest } of ranges) {
        for (let offset = 0; offset < count; offset++) {
          const line = lines[from + offset];
          const location = index === undefined ? {} : { index: index + offset };
          expect(line).toEqual({ ...names, ...rest, ...location, id: line.id });
        }
        expect(lines[from].id).toBe(firstId);
        from += count;
      }
      expect(from).toBe(lines.length);
    }),
    { numRuns: 1_000 },
  );
});
