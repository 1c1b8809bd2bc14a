import { expect, test } from 'vitest';
import { ServiceTime } from '../../src/flow-control/service-time.ts';

test('the estimate ignores a stall, rises after two slow round trips, and falls immediately', () => {
  const time = new ServiceTime();
  const estimateAfter = (sentAtMs: number, tookMs: number) => {
    time.record(sentAtMs, sentAtMs + tookMs);
    return time.expectedMs;
  };
  estimateAfter(0, 10);
  expect([estimateAfter(10, 5_000), estimateAfter(20, 4_990)]).toEqual([10, 10]);
  expect([estimateAfter(6_000, 900), estimateAfter(7_000, 20)]).toEqual([900, 20]);
});

test('queuing lowers a limit, but distance and a light load do not', () => {
  const time = new ServiceTime();
  time.record(0, 400, true);
  expect(time.nextLimit(100, 100, 1_200, 1_000)).toBe(50);
  expect(time.nextLimit(100, 100, 400, 1_000)).toBe(150);
  expect(time.nextLimit(100, 1, 400, 1_000)).toBe(100);
});

test('only the time that depends on the load scales a limit', () => {
  const time = new ServiceTime();
  time.record(0, 800, true);
  expect(time.nextLimit(0, 20, 1_200, 8_000, 800)).toBe(60);
});

test.each([1_000, 1_030, 1_060])(
  'a stall of steady traffic from %i ms does not raise the estimate',
  (stallAtMs) => {
    const time = new ServiceTime();
    for (let sentAtMs = 0; sentAtMs < 2_000; sentAtMs += 10) {
      const dueMs = sentAtMs + 100;
      time.record(sentAtMs, dueMs < stallAtMs ? dueMs : 7_000);
    }
    expect(time.expectedMs).toBe(100);
  },
);

test('a request was stalled if it waited in one silence, and not behind other replies', () => {
  const [stalled, queued] = [new ServiceTime(), new ServiceTime()];
  for (let count = 1; count <= 20; count++) {
    stalled.record(0, 2_000);
    queued.record(0, 100 * count);
  }
  expect([stalled.wasStalled(0, 2_000), queued.wasStalled(0, 2_000)]).toEqual([true, false]);
  expect(stalled.wasStalled(2_000, 2_000)).toBe(false);
});

test('only the first slow round trip after a fast one is attributed to a stall', () => {
  const time = new ServiceTime();
  time.record(0, 100, true);
  time.record(100, 2_100);
  expect(time.wasOnlyStalled(100, 2_000)).toBe(true);
  time.record(2_100, 4_100);
  expect([time.wasStalled(2_100, 2_000), time.wasOnlyStalled(2_100, 2_000)]).toEqual([true, false]);
});
