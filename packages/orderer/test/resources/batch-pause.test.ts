/** Tests when a leader pauses before it cuts partial blocks, and which channels wait. */
import { World } from '@cairn/test/support/world';
import { expect, test, vi } from 'vitest';
import { BatchPause, PAUSE_MS_MAX } from '../../src/resources/batch-pause.ts';

function setUp(channelCount: number) {
  const world = new World(1);
  const pause = new BatchPause(world.clockOf(() => true));
  const channels = Array.from({ length: channelCount }, () => ({ markDirty: vi.fn() }));
  const commitAll = (openRequests: number): void => {
    for (const channel of channels) pause.committed(channel, openRequests);
  };
  return { world, pause, channels, first: channels[0]!, commitAll };
}

test.each([
  [3, 2, true],
  [32, 1, true],
  [4, 2, false],
])('after %i channels commit with %i open requests each, admission is %s', (count, open, is) => {
  const { pause, first, commitAll } = setUp(count);
  commitAll(open);
  expect(pause.admit(first, 1)).toBe(is);
});

test('commits that are far apart cause no pause', () => {
  const { world, pause, channels } = setUp(8);
  for (const channel of channels) {
    world.runFor(20);
    pause.committed(channel, 2);
    expect(pause.admit(channel, 1)).toBe(true);
  }
});

test('a lone caller does not wait while other channels do', () => {
  const { pause, commitAll } = setUp(8);
  const lone = { markDirty: vi.fn() };
  commitAll(2);
  pause.committed(lone, 1);
  expect(pause.admit(lone, 1)).toBe(true);
});

test('a block waits for one pause, even if the next pause begins before it is cut', () => {
  const { world, pause, first, commitAll } = setUp(1_000);
  commitAll(2);
  world.runFor(PAUSE_MS_MAX);
  commitAll(2);
  expect(pause.admit(first, 1)).toBe(false);
  world.runFor(PAUSE_MS_MAX);
  expect(first.markDirty).toHaveBeenCalledTimes(1);
  commitAll(2);
  expect([pause.admit(first, 1), pause.admit(first, 1)]).toEqual([true, false]);
});

test('a channel stops waiting once its callers are back, and still waits after its next commit', () => {
  const { world, pause, first, commitAll } = setUp(8);
  commitAll(3);
  expect([1, 2, 3].map((open) => pause.admit(first, open))).toEqual([false, false, true]);
  world.runFor(PAUSE_MS_MAX);
  commitAll(3);
  expect(pause.admit(first, 1)).toBe(false);
});
