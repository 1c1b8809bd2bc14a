import { afterEach, beforeEach, describe, expect, test, vi } from 'vitest';
import { Pacer } from '../src/adapter/pacer.ts';

describe('the pacer', () => {
  let pacer: Pacer;

  beforeEach(() => {
    vi.useFakeTimers({ now: 0 });
    pacer = new Pacer();
  });
  afterEach(() => vi.useRealTimers());

  /** Returns the seconds in which transactions were paced. */
  function runLoad(seconds: number, intervalMs: () => number): number[] {
    const paced = new Set<number>();
    for (const endMs = Date.now() + seconds * 1_000; Date.now() < endMs;) {
      pacer.record(Date.now());
      if (pacer.isPacing) paced.add(Math.floor(Date.now() / 1_000));
      vi.advanceTimersByTime(intervalMs());
    }
    return [...paced];
  }

  /** The interval between the transactions of one client that waits for each response. */
  const waitingClient = () => (pacer.isPacing ? 100 : 10);

  test('paces a steady load after a second, except for one second in thirty', () => {
    const seconds = Array.from({ length: 60 }, (_, second) => second);
    expect(runLoad(60, () => 25)).toEqual(seconds.filter((second) => second % 30 !== 0));
    expect(pacer.rate).toBe(40);
  });

  test('does not pace a light load', () => {
    expect(runLoad(10, () => 50)).toEqual([]);
  });

  test('does not pace a lone transaction after a period of load', () => {
    runLoad(3, () => 25);
    vi.advanceTimersByTime(250);
    expect(pacer.isPacing).toBe(false);
  });

  test('delays a client that waits for each response for one second in thirty at most', () => {
    expect(runLoad(60, waitingClient)).toEqual([1, 32]);
  });

  test('notices when waiting clients have replaced a steady load', () => {
    runLoad(28, () => 25);
    expect(runLoad(20, () => waitingClient() / 4)).toEqual([28, 29, 31]);
  });
});
