import { expect, test } from 'vitest';
import { CallQueue } from '../../src/request/call-queue.ts';
import { VirtualTime } from '../support/virtual-time.ts';

test('the newest call goes first for a while after a caller has given up', async () => {
  const time = new VirtualTime();
  const queue = new CallQueue<number>(time);
  const entries = [1, 2, 3, 4].map((call) => queue.add(call));
  queue.remove(entries[1]!);
  expect([queue.next, [...queue]]).toEqual([1, [1, 3, 4]]);
  queue.noteAbandoned(1_000);
  queue.noteAbandoned(5);
  await time.pass(1_999);
  expect([queue.next, [...queue], queue.patienceMs]).toEqual([4, [4, 3, 1], 1_000]);
  await time.pass(1);
  expect([queue.next, queue.patienceMs]).toEqual([1, Infinity]);
  for (const call of queue) queue.remove(entries[call - 1]!);
  expect(queue.isEmpty).toBe(true);
});

test('impatient callers reverse the order only once they are no longer a minority', () => {
  const queue = new CallQueue<number>(new VirtualTime());
  for (let count = 0; count < 1_000; count++) queue.noteSucceeded(500);
  for (let count = 0; count < 99; count++) queue.noteAbandoned(100);
  expect(queue.isOverloaded).toBe(false);
  queue.noteAbandoned(100);
  expect(queue.patienceMs).toBe(100);
});

test('one caller that gives up after a longer wait than usual reverses the order', () => {
  const queue = new CallQueue<number>(new VirtualTime());
  for (let count = 0; count < 1_000; count++) queue.noteSucceeded(500);
  queue.noteAbandoned(600);
  expect(queue.isOverloaded).toBe(true);
});
