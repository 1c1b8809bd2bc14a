import { parseTxId, utf8 } from '@cairn/ledger';
import * as fc from 'fast-check';
import { describe, expect, test } from 'vitest';
import { type Pending, pendingOf } from '../../src/submit/pending.ts';
import { WaitingQueue } from '../../src/submit/waiting-queue.ts';

const pending = (id: string, payload: Uint8Array): Pending =>
  pendingOf({ id: parseTxId(id), payload }, 0, () => {});

describe('the waiting queue', () => {
  test('removes a long run of expired submissions in parts, and then the scattered ones', () => {
    const queue = new WaitingQueue();
    const all = Array.from({ length: 3_000 }, () => pending('t', utf8('x')));
    for (const [at, item] of all.entries()) {
      queue.push(item);
      item.settled = at < 2_000 || at % 2 === 0;
    }
    for (const remaining of [2_000, 1_000, 500]) {
      queue.removeSettled();
      expect(queue.bytes).toBe(remaining * all[0]!.bodyBytes);
    }
  });

  test('returns each submission once and in order, in frames that respect the limits', async () => {
    const sizes = fc.array(fc.integer({ min: 1, max: 400 }), { maxLength: 1_200 });
    await fc.assert(
      fc.property(sizes, fc.integer({ min: 100, max: 5_000 }), (lengths, bytesMax) => {
        const queue = new WaitingQueue();
        const all = lengths.map((length, index) => pending(`t${index}`, new Uint8Array(length)));
        for (const item of all) queue.push(item);
        const taken: Pending[] = [];
        while (!queue.isEmpty) {
          const frame = queue.takeFrame({ bodyBytesMax: bytesMax, transactionsMax: 500 });
          const bytes = frame.reduce((total, item) => total + item.bodyBytes, 0);
          expect(frame.length).toBeLessThanOrEqual(500);
          expect(frame.length === 1 || bytes <= bytesMax).toBe(true);
          taken.push(...frame);
        }
        expect(taken).toEqual(all);
        expect(queue.bytes).toBe(0);
      }),
      { numRuns: 50 },
    );
  });

  test('skips settled submissions', () => {
    const queue = new WaitingQueue();
    const all = ['a', 'b', 'c'].map((id) => pending(id, utf8('x')));
    for (const item of all) queue.push(item);
    all[0]!.settled = true;
    all[2]!.settled = true;
    expect(queue.takeFrame({ bodyBytesMax: 1_000, transactionsMax: 500 })).toEqual([all[1]]);
    expect(queue.isEmpty).toBe(true);
    expect(queue.bytes).toBe(0);
  });
});
