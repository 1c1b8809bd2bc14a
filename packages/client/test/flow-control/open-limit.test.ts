import { BATCH_BYTES_MAX } from '@cairn/transport';
import { expect, test } from 'vitest';
import {
  OPEN_TRANSACTIONS_MAX,
  OPEN_TRANSACTIONS_MIN,
  OpenLimit,
} from '../../src/flow-control/open-limit.ts';
import { isNewReceipt } from '../../src/submit/pending.ts';
import { receiptOf, rejectionOf } from '../support/scripted-orderer.ts';

interface Orderers {
  /** The latency of an outcome without queueing. */
  distanceMs: number;
  readonly transactionsPerMs: number;
}

class Load {
  #nowMs = 0;
  /**
   * The number of submissions in flight when a new one starts. An increase of the limit affects
   * only later submissions.
   */
  #open = OPEN_TRANSACTIONS_MIN;
  readonly limit = new OpenLimit(
    {
      monotonicMs: () => this.#nowMs,
      wallMs: () => 0,
      after: () => ({ cancel() {} }),
      soon() {},
    },
    isNewReceipt,
  );

  /** Returns the mean limit over `count` outcomes. */
  run(count: number, { distanceMs, transactionsPerMs }: Orderers): number {
    let sum = 0;
    for (let i = 0; i < count; i++) {
      const settled = this.limit.sampleLatency(() => {});
      // Every fifth outcome is late, as after a garbage collection pause.
      const pauseMs = i % 5 === 0 ? 100 : 0;
      this.#nowMs += Math.max(distanceMs, this.#open / transactionsPerMs) + pauseMs;
      this.#open = this.limit.max;
      settled(receiptOf('a'));
      // This rejection arrives immediately, so it says nothing about latency.
      this.limit.sampleLatency(() => {})(rejectionOf('TRANSACTION_TOO_LARGE'));
      sum += this.limit.max;
    }
    return sum / count;
  }
}

const near = { distanceMs: 5, transactionsPerMs: 100 };

test('with low latency, the limit on submissions in flight stays low under sustained load', () => {
  expect(new Load().run(1_000, near)).toBeLessThan(1.3 * OPEN_TRANSACTIONS_MIN);
});

test('the in-flight limit tracks the bandwidth-delay product, and drops if a new leader has lower latency', () => {
  const load = new Load();
  const mean = load.run(1_000, { distanceMs: 400, transactionsPerMs: 100 });
  expect(mean).toBeGreaterThan(400 * 100);
  expect(mean).toBeLessThan(1.3 * 400 * 100);
  load.run(200, near);
  expect(load.run(1_000, near)).toBeLessThan(1.3 * OPEN_TRANSACTIONS_MIN);
});

test('zero latency still gives a valid in-flight limit', () => {
  const load = new Load();
  for (let i = 0; i < 500; i++) {
    load.limit.sampleLatency(() => {})(receiptOf('a'));
    expect(load.limit.max).toBeGreaterThanOrEqual(OPEN_TRANSACTIONS_MIN);
  }
});

test('the in-flight limit stays low from the start if the orderers are saturated', () => {
  const load = new Load();
  const busy = { distanceMs: 5, transactionsPerMs: 50 };
  for (let i = 0; i < 200; i++) {
    load.run(1, busy);
    expect(load.limit.max).toBeLessThanOrEqual(2 * OPEN_TRANSACTIONS_MIN);
  }
});

test('large transactions count toward the in-flight limit in proportion to their size', () => {
  const { limit } = new Load();
  expect(limit.hasRoom(OPEN_TRANSACTIONS_MIN - 1, 1024 * 1024)).toBe(true);
  expect(limit.hasRoom(OPEN_TRANSACTIONS_MIN, 0)).toBe(false);
  expect(limit.hasRoom(16, 16 * BATCH_BYTES_MAX)).toBe(false);
});

test('the in-flight limit never exceeds its maximum', () => {
  const load = new Load();
  load.run(50, { distanceMs: 2_000, transactionsPerMs: 100 });
  expect(load.limit.max).toBe(OPEN_TRANSACTIONS_MAX);
});

test('the latency of only one submission is measured at a time', () => {
  const { limit } = new Load();
  const settled = () => {};
  expect(limit.sampleLatency(settled)).not.toBe(settled);
  expect(limit.sampleLatency(settled)).toBe(settled);
});
