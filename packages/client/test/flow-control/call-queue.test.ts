import { expect, test } from 'vitest';
import { CallQueue } from '../../src/flow-control/call-queue.ts';
import { VirtualTime } from '../support/virtual-time.ts';

interface Call {
  readonly name: number;
  readonly startMs: number;
}

const orderOf = (queue: CallQueue<Call>) => [
  queue.next?.name,
  [...queue.calls()].map(({ name }) => name),
];

test('the newest call goes first for a while after a caller has given up', async () => {
  const time = new VirtualTime();
  const queue = new CallQueue<Call>(time);
  queue.noteAbandoned(1_000);
  queue.noteAbandoned(5);
  await time.pass(1_999);
  const entries = [1, 2, 3, 4].map((name) => queue.add({ name, startMs: time.monotonicMs() }));
  queue.remove(entries[1]!);
  expect([...orderOf(queue), queue.patienceMs]).toEqual([4, [4, 3, 1], 1_000]);
  await time.pass(1);
  expect([...orderOf(queue), queue.patienceMs]).toEqual([1, [1, 3, 4], Infinity]);
  for (const { name } of queue.calls()) queue.remove(entries[name - 1]!);
  expect(queue.isEmpty).toBe(true);
});

test('calls that have outwaited the caller that gave up keep their turn', async () => {
  const time = new VirtualTime();
  const queue = new CallQueue<Call>(time);
  const add = (name: number) => queue.add({ name, startMs: time.monotonicMs() });
  const entries = [add(1), add(2)];
  await time.pass(1_000);
  entries.push(add(3), add(4));
  queue.noteAbandoned(500);
  expect(orderOf(queue)).toEqual([1, [1, 2, 4, 3]]);
  expect([...queue.calls(false)].map(({ name }) => name)).toEqual([1, 2, 3, 4]);
  for (const { name } of queue.calls()) queue.remove(entries[name - 1]!);
  expect(queue.isEmpty).toBe(true);
});
