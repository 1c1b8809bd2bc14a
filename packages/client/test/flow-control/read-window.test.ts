import { expect, test } from 'vitest';
import { Deadline, type Purpose } from '../../src/call/deadline.ts';
import { READS_INITIAL, ReadWindow, type WindowSlot } from '../../src/flow-control/read-window.ts';
import { VirtualTime } from '../support/virtual-time.ts';

test('verification, streams and retries do not queue behind a burst', () => {
  const clock = new VirtualTime();
  const window = new ReadWindow(clock);
  const sent: string[] = [];
  const enter = (name: string, purpose?: Purpose): WindowSlot => {
    const deadline = Deadline.perCall({ clock }, {}, purpose);
    const send = () => void sent.push(name);
    const slot = { deadline, startMs: clock.monotonicMs(), send, state: null, position: 0 };
    window.enter(slot);
    return slot;
  };
  const retried = enter('retry');
  const burst = Array.from({ length: READS_INITIAL + 9 }, () => enter('burst'));
  window.leave(retried);
  window.enter(retried);
  for (const purpose of ['verification', 'stream'] as const) enter(purpose, purpose);
  for (const slot of burst.slice(0, 4)) window.leave(slot);
  expect(sent.slice(-4)).toEqual(['retry', 'verification', 'stream', 'burst']);
});
