import { checkClientTxId } from '@cairn/ledger';
import type { Clock, Random } from '@cairn/platform';
import * as fc from 'fast-check';
import { describe, expect, test } from 'vitest';
import { TransactionIds, transactionIdOf } from '../../src/submit/transactions.ts';

function idsAt(times: Iterator<number>, byte: () => number): TransactionIds {
  const wallMs = () => times.next().value as number;
  const bytes = (count: number) => Uint8Array.from({ length: count }, byte);
  return new TransactionIds({ wallMs } as Clock, { bytes } as Random);
}

/** 48 bits of Unix milliseconds are the first 12 digits. */
const timeOf = (id: string) => Number.parseInt(id.replaceAll('-', '').slice(0, 12), 16);

describe('generated ids', () => {
  test('ascend even if the clock goes back', async () => {
    const steps = fc.array(fc.integer({ min: -3, max: 3 }), { minLength: 1, maxLength: 2_000 });
    await fc.assert(
      fc.property(steps, fc.integer({ min: 0, max: 255 }), (jumps, chance) => {
        let nowMs = 1_790_000_000_000;
        const times = jumps.map((jump) => (nowMs += jump));
        const ids = idsAt(times.values(), () => chance);
        let last = '';
        for (const _ of jumps) {
          const id = ids.next();
          expect(id > last).toBe(true);
          expect(id).toMatch(
            /^[0-9a-f]{8}-[0-9a-f]{4}-7[0-9a-f]{3}-[89ab][0-9a-f]{3}-[0-9a-f]{12}$/,
          );
          last = id;
        }
      }),
      { numRuns: 50 },
    );
  });

  test('use the next millisecond when the counter overflows, until the clock catches up', () => {
    const nowMs = 1_790_000_000_000;
    const times = Array.from({ length: 10_001 }, (_, at) => (at < 10_000 ? nowMs : nowMs + 50));
    const ids = idsAt(times.values(), () => 0);
    const made = times.map(() => ids.next());
    expect(new Set(made).size).toBe(made.length);
    expect(made).toEqual(made.toSorted());
    expect(timeOf(made[9_999]!)).toBe(nowMs + 2);
    expect(timeOf(made[10_000]!)).toBe(nowMs + 50);
  });
});

describe('the id derived from a text', () => {
  test('is the text itself if that is a valid id', () => {
    expect(transactionIdOf('order-17')).toBe('order-17');
  });

  test("is otherwise the text's hash, which other programs can compute", () => {
    const id = 'sha256-nULtKOzCycwOg9G5e4bWakh3QnfprINebf_Hz4tVpHU';
    expect(transactionIdOf('Rechnung 17/2026 für Zoë')).toBe(id);
  });

  test('is valid, deterministic and unique', async () => {
    const text = fc.oneof(fc.string({ maxLength: 80 }), fc.constantFrom('', 'config-1', 'a b'));
    await fc.assert(
      fc.property(text, (text) => {
        const id = transactionIdOf(text);
        expect(checkClientTxId(id)).toBe(id);
        expect(transactionIdOf(text)).toBe(id);
        if (id !== text) expect(transactionIdOf(id)).not.toBe(id);
      }),
    );
  });
});
