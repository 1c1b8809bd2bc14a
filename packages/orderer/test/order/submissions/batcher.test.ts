import * as fc from 'fast-check';
import { describe, expect, test } from 'vitest';
import {
  type BatchSituation,
  canPostpone,
  countToCut,
  decideBatch,
} from '../../../src/order/submissions/batcher.ts';

const batch = { maxTransactions: 5, preferredBytes: 100, timeoutMs: 50 };
const pipeline = { blocksInFlightMax: 2, bytesInFlightMax: 1_000 };
const never = Number.POSITIVE_INFINITY;
const calm: BatchSituation = {
  waitingTransactions: 1,
  waitingBytes: 10,
  waitedMs: 0,
  blocksInFlight: 1,
  bytesInFlight: 0,
};

test.each<[string, Partial<BatchSituation>, boolean]>([
  ['a partial block can', { waitedMs: 40 }, true],
  ['a block that would miss the batch timeout cannot', { waitedMs: 41 }, false],
  ['a full block cannot', { waitingTransactions: 5 }, false],
])('%s be postponed', (_, situation, expected) => {
  expect(canPostpone({ ...calm, ...situation }, batch, 10)).toBe(expected);
});

describe('when a block is cut', () => {
  test.each<[string, Partial<BatchSituation>, number]>([
    ['nothing waits', { waitingTransactions: 0, blocksInFlight: 0 }, never],
    ['nothing is in flight', { blocksInFlight: 0 }, 0],
    ['nothing is in flight, whatever its bytes', { blocksInFlight: 0, bytesInFlight: 9_999 }, 0],
    ['some room is left and little waits', {}, 50],
    ['some room is left and time has passed', { waitedMs: 20 }, 30],
    ['the time is over', { waitedMs: 50 }, 0],
    ['a block full of transactions waits', { waitingTransactions: 5 }, 0],
    ['a block full of bytes waits', { waitingBytes: 100 }, 0],
    ['one byte is missing', { waitingBytes: 99 }, 50],
    ['the pipeline is full of blocks', { blocksInFlight: 2, waitedMs: 99 }, never],
    ['the pipeline is full of bytes', { bytesInFlight: 1_000, waitedMs: 99 }, never],
  ])('%s', (_, situation, expected) => {
    expect(decideBatch({ ...calm, ...situation }, batch, pipeline)).toBe(expected);
  });
});

describe('a block', () => {
  const cut = (sizes: number[]) => countToCut(sizes, batch);

  test('holds as many transactions as fit, but at least one', () => {
    expect(cut([1, 1, 1])).toBe(3);
    expect(cut([50, 50, 1])).toBe(2);
    expect(cut([50, 51])).toBe(1);
    expect(cut([101, 1])).toBe(1);
    expect(cut([1, 101])).toBe(1);
    expect(cut([1, 1, 1, 1, 1, 1])).toBe(5);
  });

  test('holds the longest prefix of the queue that is within both limits', async () => {
    const sizes = fc.array(fc.integer({ min: 1, max: 150 }), { minLength: 1, maxLength: 12 });
    await fc.assert(
      fc.property(sizes, (list) => {
        const count = cut(list);
        const bytesOf = (length: number) =>
          list.slice(0, length).reduce((sum, each) => sum + each, 0);
        expect(count).toBeGreaterThan(0);
        expect(count).toBeLessThanOrEqual(batch.maxTransactions);
        if (count > 1) expect(bytesOf(count)).toBeLessThanOrEqual(batch.preferredBytes);
        const couldBeLonger = count < list.length && count < batch.maxTransactions;
        if (couldBeLonger) expect(bytesOf(count + 1)).toBeGreaterThan(batch.preferredBytes);
      }),
    );
  });
});
