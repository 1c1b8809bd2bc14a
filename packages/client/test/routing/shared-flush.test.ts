/** Tests the socket write that the channels of a client share. */
import { expect, test, vi } from 'vitest';
import { SharedFlush } from '../../src/routing/shared-flush.ts';

function setUp() {
  const scheduled: (() => void)[] = [];
  const bus = { flush: vi.fn() };
  const clock = { soon: (callback: () => void) => scheduled.push(callback) };
  return { flush: new SharedFlush({ bus, clock }), bus, scheduled };
}

test('the channels of a client publish in one callback, followed by one flush', () => {
  const { flush, bus, scheduled } = setUp();
  const [first, second] = [vi.fn(), vi.fn()];
  for (const publish of [first, second, first]) flush.add(publish);
  expect(scheduled).toHaveLength(1);
  scheduled[0]!();
  for (const called of [first, second, bus.flush]) expect(called).toHaveBeenCalledTimes(1);
});

test('an exception in one channel is reported, and the other channels still publish', () => {
  const { flush, scheduled } = setUp();
  const other = vi.fn();
  flush.add(() => {
    throw new Error('a bug');
  });
  flush.add(other);
  expect(scheduled.shift()).toThrow('a bug');
  scheduled.shift()!();
  expect(other).toHaveBeenCalledTimes(1);
  expect(scheduled).toEqual([]);
});
