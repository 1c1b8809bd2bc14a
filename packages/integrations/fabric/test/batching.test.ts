import { afterEach, beforeEach, describe, expect, test, vi } from 'vitest';
import { Batcher, cutDelayMs, cutTimeMs } from '../src/adapter/batching.ts';

describe('the batcher', () => {
  let gathering: Batcher;
  /** The transactions that were sent, keyed by the time of sending. */
  let left: Map<number, number[]>;
  let count: number;

  beforeEach(() => {
    vi.useFakeTimers({ now: 0 });
    [gathering, left, count] = [new Batcher(() => {}), new Map(), 0];
  });
  afterEach(() => vi.useRealTimers());

  function add(others: number, bytes = 3_000, isPaced = false): void {
    const number = count++;
    gathering.add(bytes, others, isPaced, () => {
      left.set(Date.now(), [...(left.get(Date.now()) ?? []), number]);
    });
  }

  test('does not delay a client that waits for each reply', () => {
    for (let round = 0; round < 3; round++) {
      add(0);
      vi.advanceTimersByTime(3);
    }
    expect([...left.keys()]).toEqual([0, 3, 6]);
  });

  test('under load, sends ten batches a second, in order and at the same clock times as other adapters', () => {
    vi.advanceTimersByTime(37);
    for (let round = 0; round < 500; round++) {
      add(30);
      vi.advanceTimersByTime(2);
    }
    vi.advanceTimersByTime(100);
    expect([...left.keys()]).toEqual(Array.from({ length: 11 }, (_, at) => 100 * (at + 1)));
    expect([...left.values()].flat()).toEqual(Array.from({ length: 500 }, (_, at) => at));
  });

  test('sends a lone transaction immediately, even after a period of load', () => {
    add(400);
    vi.advanceTimersByTime(250);
    add(0);
    vi.advanceTimersByTime(0);
    expect([...left.keys()]).toEqual([100, 250]);
  });

  test('sends a burst as one batch', () => {
    for (const others of [0, 1, 2]) add(others);
    vi.advanceTimersByTime(0);
    expect([...left]).toEqual([[0, [0, 1, 2]]]);
  });

  test('holds paced transactions until the next tenth of a second', () => {
    for (let round = 0; round < 6; round++) {
      vi.advanceTimersByTime(30);
      add(0, 3_000, true);
    }
    vi.advanceTimersByTime(100);
    expect(Object.fromEntries(left)).toEqual({ 100: [0, 1, 2], 200: [3, 4, 5] });
  });

  test('does not delay transactions that fill a Cairn block', () => {
    add(50, 300_000);
    expect(left.size).toBe(0);
    add(51, 300_000);
    expect([...left]).toEqual([[0, [0, 1]]]);
  });
});

describe('a block is cut', () => {
  /** Assumes that transactions arrive evenly from the end of the previous block. */
  function lengthMs(perSecond: number, batchTimeoutMs: number): number {
    const everyMs = 1_000 / perSecond;
    for (let transactions = 1; ; transactions++) {
      const lastAtMs = transactions * everyMs;
      const block = {
        transactions,
        previousAtMs: 0,
        firstAtMs: everyMs,
        lastAtMs,
        pacedRate: null,
      };
      const endMs = cutTimeMs(block, batchTimeoutMs);
      if (endMs < lastAtMs + everyMs) return Math.max(lastAtMs, endMs);
    }
  }

  test('immediately for a lone transaction', () => {
    const block = {
      transactions: 1,
      previousAtMs: 0,
      firstAtMs: 400,
      lastAtMs: 400,
      pacedRate: null,
    };
    expect(cutTimeMs(block, 2_000)).toBeLessThanOrEqual(400);
  });

  test('later as the load grows', () => {
    expect(lengthMs(100, 2_000) / 250).toBeCloseTo(1, 1);
    expect(lengthMs(400, 2_000) / 1_000).toBeCloseTo(1, 1);
  });

  test('no later than BatchTimeout after its first transaction', () => {
    expect(lengthMs(1_000, 300)).toBe(301);
  });

  test('early if all clients are waiting for it', () => {
    const block = {
      transactions: 400,
      previousAtMs: 0,
      firstAtMs: 50,
      lastAtMs: 100,
      pacedRate: null,
    };
    expect(cutTimeMs(block, 2_000)).toBe(225);
  });
});

describe('a cut', () => {
  const batch = { transactions: 1, previousAtMs: 0, firstAtMs: 20, lastAtMs: 20, pacedRate: null };

  test('is sent with a lone transaction', () => {
    expect(cutDelayMs({ ...batch, firstAtMs: 400, lastAtMs: 400 }, 2_000)).toBe(0);
  });

  test('is not sent with a batch soon after the previous block, unless BatchTimeout is short', () => {
    expect(cutDelayMs(batch, 2_000)).toBeNull();
    expect(cutDelayMs(batch, 10)).toBe(0);
  });

  test.each([
    [40, 100],
    [100, 200],
    [400, 1_000],
  ])('follows paced batches at %i transactions per second every %i ms', (pacedRate, intervalMs) => {
    // The previous block arrived 20 ms after its batch was sent.
    const delayAt = (lastAtMs: number) =>
      cutDelayMs({ ...batch, previousAtMs: 20, lastAtMs, pacedRate }, 2_000);
    const times = Array.from({ length: 20 }, (_, at) => 100 * (at + 1));
    expect(times.find((each) => delayAt(each) !== null)).toBe(intervalMs);
    expect(delayAt(intervalMs)).toBeGreaterThan(0);
  });

  test('is sent after a timeout if no further paced batch follows', () => {
    expect(cutTimeMs({ ...batch, pacedRate: 400 }, 2_000)).toBe(145);
    expect(cutTimeMs({ ...batch, pacedRate: 400 }, 100)).toBe(120);
  });
});
