import { describe, expect, test } from 'vitest';
import { VisibleBlocks, WaitingReads } from '../../src/blocks/visible.ts';

const context = { clock: { monotonicMs: () => 0 }, host: { markDirty: () => {} } };

function waiting(reads: WaitingReads, number: number, waitMs = 100): (boolean | null)[] {
  const outcome: (boolean | null)[] = [];
  reads.whenHeightExceeds(number, waitMs, (visible) => outcome.push(visible));
  return outcome;
}

describe('waiting reads', () => {
  test('are released exactly once, when the channel reaches their height', () => {
    const reads = new WaitingReads(context, 5);
    const [fifth, sixth] = [waiting(reads, 5), waiting(reads, 6)];
    reads.advance(6);
    reads.advance(6);
    expect([fifth, sixth]).toEqual([[true], []]);
    reads.advance(7);
    reads.sweep(1_000);
    expect([fifth, sixth]).toEqual([[true], [true]]);
    expect(reads.waiting).toBe(0);
  });

  test('end at their timeout, or when the channel stops', () => {
    const reads = new WaitingReads(context, 5);
    const [soon, later] = [waiting(reads, 5, 100), waiting(reads, 5, 200)];
    reads.sweep(99);
    expect(soon).toEqual([]);
    reads.sweep(100);
    expect([soon, later]).toEqual([[false], []]);
    reads.endAll();
    expect([soon, later]).toEqual([[false], [false]]);
  });

  test('never see the height decrease', () => {
    const reads = new WaitingReads(context, 5);
    reads.advance(3);
    expect(reads.height).toBe(5);
  });

  test('request a disk write when a reader waits for a block that is already committed', () => {
    const reads = new WaitingReads(context, 5);
    expect(reads.hasWaiterBelow(9)).toBe(false);
    waiting(reads, 7);
    expect([reads.hasWaiterBelow(7), reads.hasWaiterBelow(8)]).toEqual([false, true]);
    const stop = new WaitingReads(context, 5).follow(() => {});
    stop();
  });

  test('notify a subscriber of each new height until it unsubscribes, which it can do from its callback', () => {
    const reads = new WaitingReads(context);
    const heard: number[] = [];
    const stop = reads.follow(() => {
      heard.push(reads.height);
      if (heard.length === 2) stop();
    });
    expect(reads.hasWaiterBelow(1)).toBe(true);
    for (const height of [1, 1, 2, 3]) reads.advance(height);
    expect(heard).toEqual([1, 2]);
    expect(reads.hasWaiterBelow(9)).toBe(false);
  });

  test('are not affected by a reader that starts a new read from its callback', () => {
    const reads = new WaitingReads(context);
    const other: boolean[] = [];
    reads.whenHeightExceeds(0, 100, () => reads.whenHeightExceeds(5, 100, () => {}));
    reads.whenHeightExceeds(0, 100, (visible) => other.push(visible));
    reads.advance(1);
    expect(other).toEqual([true]);
    expect(reads.waiting).toBe(1);
  });
});

test('a read of a block in the log waits for its commit, even if the reader did not choose to wait', () => {
  const log = { height: 5, newest: { state: { number: 5 } } };
  const visible = new VisibleBlocks({ ...context, log } as never);
  const replies = [5, 6].map((number) => {
    const reply: boolean[] = [];
    visible.whenVisible(number, 0, (isVisible) => reply.push(isVisible));
    return reply;
  });
  expect(replies).toEqual([[], [false]]);
  visible.advance(6);
  expect(replies).toEqual([[true], [false]]);
});
