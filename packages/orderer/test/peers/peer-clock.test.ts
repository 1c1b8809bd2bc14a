import { formatDuration, medianClock } from '@cairn/transport';
import * as fc from 'fast-check';
import { describe, expect, test } from 'vitest';
import { PeerClock } from '../../src/peers/peer-clock.ts';

const WALL_MS = 1_790_000_000_000;
const DAY_MS = 86_400_000;

describe("a peer's clock", () => {
  const started = () => {
    const time = { ms: 1_000, jumpedMs: 0 };
    const wallMs = () => WALL_MS + time.ms + time.jumpedMs;
    return { time, clock: new PeerClock({ monotonicMs: () => time.ms, wallMs }) };
  };

  test('is known from its first frame, and keeps running between frames', () => {
    const { time, clock } = started();
    expect(clock.wallMs).toBeNull();
    clock.received(WALL_MS);
    time.ms += DAY_MS;
    expect(clock.wallMs).toBe(WALL_MS + DAY_MS);
  });

  test.each([DAY_MS, -DAY_MS])('is tracked again within seconds after it jumps by %d ms', (ms) => {
    const { time, clock } = started();
    clock.received(WALL_MS);
    for (let sinceMs = 200; sinceMs <= 2_200; sinceMs += 200) {
      time.ms += 200;
      expect(clock.wallMs).toBe(WALL_MS + sinceMs);
      clock.received(WALL_MS + ms + sinceMs);
    }
    expect(clock.wallMs).toBe(WALL_MS + ms + 2_200);
  });

  describe.each([DAY_MS, -DAY_MS])('after the local clock jumps by %d ms', (jumpMs) => {
    test('is unconfirmed until a frame shows the same jump', () => {
      const { time, clock } = started();
      clock.received(WALL_MS);
      time.jumpedMs = jumpMs;
      clock.received(WALL_MS + 1);
      expect(clock.isUnconfirmed).toBe(true);
      clock.received(WALL_MS + jumpMs);
      expect(clock).toMatchObject({ isUnconfirmed: false, wallMs: WALL_MS + jumpMs });
    });

    test('is confirmed within a second if it has not jumped itself', () => {
      const { time, clock } = started();
      clock.received(WALL_MS);
      time.jumpedMs = jumpMs;
      clock.received(WALL_MS);
      time.ms += 1_000;
      clock.received(WALL_MS + 1_000);
      expect(clock).toMatchObject({ isUnconfirmed: false, wallMs: WALL_MS + 1_000 });
    });
  });

  test('is not affected by isolated outliers', () => {
    const { time, clock } = started();
    clock.received(WALL_MS);
    for (let sinceMs = 200; sinceMs <= 10_000; sinceMs += 200) {
      time.ms += 200;
      clock.received(WALL_MS + DAY_MS * sinceMs);
      clock.received(0);
      expect(clock.wallMs).toBe(WALL_MS + sinceMs);
    }
  });

  test('is not estimated from frames that have waited in a queue', () => {
    const { time, clock } = started();
    clock.received(WALL_MS);
    time.ms += 60_000;
    for (let sentMs = 200; sentMs < 60_000; sentMs += 200) clock.received(WALL_MS + sentMs);
    expect(clock.wallMs).toBe(WALL_MS + 60_000);
    time.ms += 200;
    clock.received(WALL_MS + 60_190);
    expect(clock.wallMs).toBe(WALL_MS + 60_200);
  });
});

describe('the median of clocks', () => {
  test.each([
    ['one', [5], 5],
    ['two', [7, 5], 5],
    ['three', [9, 5, 7], 7],
    ['four', [1, 9, 5, 7], 5],
    ['two of three', [null, 9, 5], 5],
    ['three of five', [null, 9, 5, null, 7], 5],
    ['one of two', [9, null], null],
    ['one of three', [null, 9, null], null],
    ['none', [], null],
  ])('of %s', (_, clocks, median) => {
    expect(medianClock(clocks)).toBe(median);
  });

  /** Correct clocks are between -5 and 5. A wrong or lying one can have any value. */
  const right = fc.integer({ min: -5, max: 5 });
  const wrong = fc.oneof(fc.maxSafeInteger(), fc.constantFrom(null, 0, Number.MAX_SAFE_INTEGER));

  test('is within the range of the correct clocks, whatever a minority reports', async () => {
    const clocks = fc
      .integer({ min: 0, max: 4 })
      .chain((faulty) =>
        fc.tuple(
          fc.array(right, { minLength: faulty + 1, maxLength: 9 }),
          fc.array(wrong, { minLength: faulty, maxLength: faulty }),
        ),
      );
    await fc.assert(
      fc.property(clocks, ([good, bad]) => {
        const median = medianClock([...bad, ...good]);
        expect(median).toBeGreaterThanOrEqual(Math.min(...good));
        expect(median).toBeLessThanOrEqual(Math.max(...good));
      }),
    );
  });

  test('is never ahead of the correct clocks if only a minority is wrong, however many clocks are unknown', async () => {
    const clocks = fc.tuple(
      fc.array(right, { minLength: 1, maxLength: 5 }),
      fc.array(wrong, { maxLength: 4 }),
      fc.integer({ min: 0, max: 4 }),
    );
    await fc.assert(
      fc.property(clocks, ([good, bad, unknown]) => {
        const all = [...good, ...bad, ...Array.from({ length: unknown }, () => null)];
        fc.pre(bad.length < all.length / 2);
        expect(medianClock(all) ?? 0).toBeLessThanOrEqual(Math.max(0, ...good));
      }),
    );
  });
});

test.each([
  [11_000, '11.0 s'],
  [-119_000, '119.0 s'],
  [7_100_000, '118 minutes'],
  [-7_200_000, '2 hours'],
  [400 * DAY_MS, '400 days'],
])('a span of %d ms is formatted as %s', (ms, text) => {
  expect(formatDuration(ms)).toBe(text);
});
