/** Tests the archive's block files, which are read one block at a time by byte range. */
import {
  BLOCK_LENGTHS_BYTES,
  blockFilePath,
  blockRangesIn,
  concatBytes,
  formatBlockLengths,
  orThrow,
} from '@cairn/ledger';
import * as fc from 'fast-check';
import { describe, expect, test } from 'vitest';
import { expectReturned } from '../expect-code.ts';

const lengths = fc.array(fc.integer({ min: 207, max: 2_000 }), { minLength: 1, maxLength: 256 });

const fileOf = (blocks: readonly Uint8Array[]): Uint8Array =>
  concatBytes(formatBlockLengths(blocks.map(({ length }) => length)), ...blocks);

describe('a block file', () => {
  test('returns each block by its byte range', async () => {
    await fc.assert(
      fc.property(lengths, fc.nat(), (sizes, seed) => {
        const blocks = sizes.map((size, at) => new Uint8Array(size).fill(at + seed));
        const file = fileOf(blocks);
        const ranges = orThrow(blockRangesIn(file.subarray(0, BLOCK_LENGTHS_BYTES), sizes.length));
        expect(ranges.at(-1)!.end).toBe(file.length);
        const at = seed % sizes.length;
        const { start, end } = ranges[at]!;
        expect(file.subarray(start, end)).toEqual(blocks[at]);
      }),
    );
  });

  test('is rejected if its block count is wrong or its length table is truncated', async () => {
    await fc.assert(
      fc.property(lengths, fc.nat(), (sizes, seed) => {
        const { length } = sizes;
        const file = fileOf(sizes.map((size) => new Uint8Array(size)));
        if (length < 256) expectReturned(blockRangesIn(file, length + 1), 'BAD_BLOCK_FILE');
        if (length > 1) expectReturned(blockRangesIn(file, length - 1), 'BAD_BLOCK_FILE');
        const cut = file.subarray(0, seed % BLOCK_LENGTHS_BYTES);
        expectReturned(blockRangesIn(cut, length), 'BAD_BLOCK_FILE');
      }),
    );
  });

  test('is rejected if a block length is out of range', () => {
    for (const length of [0, 205, 640 * 1024 + 1, 0xffff_ffff]) {
      expectReturned(blockRangesIn(formatBlockLengths([length]), 1), 'BAD_BLOCK_FILE');
    }
  });

  test('has a path like that of the corresponding hash tile', () => {
    expect(blockFilePath({ index: 1234, width: 256 })).toBe('blocks/x001/234');
    expect(blockFilePath({ index: 0, width: 17 })).toBe('blocks/000.p/17');
  });
});
