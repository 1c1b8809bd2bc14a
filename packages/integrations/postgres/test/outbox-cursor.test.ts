import * as fc from 'fast-check';
import { expect, test } from 'vitest';
import { OutboxCursor } from '../src/outbox-cursor.ts';

const isPolled = (cursor: OutboxCursor, position: number): boolean =>
  cursor.ranges.some(({ low, high }) => low <= position && position <= high);

test('a gap in the outbox positions is polled for as long as an open transaction could still fill it', () => {
  const cursor = new OutboxCursor();
  cursor.read([1, 2, 5], false);
  for (let own = 100; own < 1_000; own++) {
    cursor.observe({ last: 5, own, oldest: 90 });
    cursor.read([], false);
  }
  expect([1, 2, 3, 4, 5, 6].filter((position) => isPolled(cursor, position))).toEqual([3, 4, 6]);
  cursor.observe({ last: 5, own: 1_000, oldest: 1_000 });
  expect(isPolled(cursor, 3)).toBe(true);
  cursor.read([], false);
  expect(cursor.ranges).toEqual([{ low: 6, high: Number.MAX_SAFE_INTEGER }]);
});

test('polls skip the positions of deleted rows, unless the sequence is reset to a lower value', () => {
  const cursor = new OutboxCursor();
  for (const own of [100, 101]) cursor.observe({ last: 1_000_000, own, oldest: own });
  cursor.read([], false);
  expect(isPolled(cursor, 1_000_000)).toBe(false);
  cursor.observe({ last: 7, own: 102, oldest: 102 });
  expect(isPolled(cursor, 7)).toBe(true);
});

/** Row `n` gets its position at time `n`, and ends after a delay. Some rows roll back. */
const histories = fc
  .array(fc.tuple(fc.nat({ max: 60 }), fc.boolean()), { minLength: 1, maxLength: 200 })
  .map((rows) =>
    rows.map(([delay, commits], at) => ({ position: at + 1, end: at + 1 + delay, commits })),
  );

test('each row is read once, and after every row that committed before this row got its position', async () => {
  const [limits, paces] = [fc.integer({ min: 1, max: 20 }), fc.integer({ min: 1, max: 9 })];
  const play = fc.property(histories, limits, paces, (rows, limit, pace) => {
    const cursor = new OutboxCursor();
    const committed = rows.filter(({ commits }) => commits);
    const found: number[] = [];
    for (let now = 0; now < (rows.length + 10) * pace + 100; now += pace) {
      // Transaction ids are the times at which the transactions started.
      const open = rows.filter(({ position, end }) => position <= now && end > now);
      const own = now + 0.5;
      cursor.observe({ last: Math.min(now, rows.length), own, oldest: open[0]?.position ?? own });
      const visible = committed.filter((row) => row.end <= now && isPolled(cursor, row.position));
      const positions = visible.slice(0, limit).map(({ position }) => position);
      cursor.read(positions, visible.length > limit);
      found.push(...positions);
    }
    expect(found.toSorted((one, other) => one - other)).toEqual(committed.map((r) => r.position));
    for (const [at, position] of found.entries()) {
      expect(found.slice(at + 1).filter((later) => rows[later - 1]!.end < position)).toEqual([]);
    }
  });
  await fc.assert(play);
});
