import { parseTxId, utf8 } from '@cairn/ledger';
import * as fc from 'fast-check';
import { expect, test } from 'vitest';
import { DeadlineTimer } from '../../src/submit/deadline-timer.ts';
import { type Pending, pendingOf } from '../../src/submit/pending.ts';
import { VirtualTime } from '../support/virtual-time.ts';

const transaction = { id: parseTxId('t'), payload: utf8('x') };

test('each submission expires at its own deadline, regardless of arrival order', async () => {
  await fc.assert(
    fc.property(fc.array(fc.integer({ min: 1, max: 50 }), { maxLength: 30 }), async (delaysMs) => {
      const time = new VirtualTime();
      const startMs = time.monotonicMs();
      const expiredAtMs = new Map<Pending, number>();
      const watch: DeadlineTimer = new DeadlineTimer(time, (pending) => {
        expiredAtMs.set(pending, time.monotonicMs());
        watch.remove(pending);
      });
      const all = delaysMs.map((delayMs) => pendingOf(transaction, startMs + delayMs, () => {}));
      for (const pending of all) watch.add(pending);
      await time.pass(60);
      expect(all.map((pending) => expiredAtMs.get(pending))).toEqual(
        all.map(({ deadlineMs }) => deadlineMs),
      );
      expect(time.timerCount).toBe(0);
    }),
    { numRuns: 30 },
  );
});

test('one timer covers all deadlines', () => {
  const time = new VirtualTime();
  const watch = new DeadlineTimer(time, () => {});
  for (let i = 0; i < 100; i++) watch.add(pendingOf(transaction, 10_000 - i, () => {}));
  expect(time.timerCount).toBe(1);
});

test('a long sweep yields to the event loop, and misses no deadline', async () => {
  let expired = 0;
  class BusyTime extends VirtualTime {
    override monotonicMs(): number {
      return super.monotonicMs() + expired / 100;
    }
  }
  const time = new BusyTime();
  const timer: DeadlineTimer = new DeadlineTimer(time, (pending) => {
    expired++;
    timer.remove(pending);
  });
  const add = (delayMs: number) =>
    timer.add(pendingOf(transaction, time.monotonicMs() + delayMs, () => {}));
  add(500);
  for (let count = 0; count < 5_000; count++) add(10);
  let expiredInFirstSlice = 0;
  time.after(10, () => {
    expiredInFirstSlice = expired;
    add(200);
  });
  await time.pass(300);
  expect(expiredInFirstSlice).toBeLessThan(1_000);
  expect(expired).toBe(5_001);
  await time.pass(300);
  expect([expired, time.timerCount]).toEqual([5_002, 0]);
});
