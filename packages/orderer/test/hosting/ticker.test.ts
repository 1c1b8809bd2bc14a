import { isCollected } from '@cairn/test/support/garbage';
import { World } from '@cairn/test/support/world';
import { describe, expect, test } from 'vitest';
import type { Channel } from '../../src/channel/channel.ts';
import { Ticker } from '../../src/hosting/ticker.ts';
import { Quiescence } from '../../src/state/quiescence.ts';

const TICK_MS = 100;

/** Creates fake channels that only count their ticks. */
function ticking(count: number, isIdle = false) {
  const world = new World(1);
  const clock = world.clockOf(() => true);
  let wakes = 0;
  const ticks = Array.from({ length: count }, () => [] as number[]);
  const channels = ticks.map(() => new Quiescence());
  let times = 0;
  const ticker = new Ticker({
    clock: {
      ...clock,
      after: (delayMs, callback) =>
        clock.after(delayMs, () => {
          wakes += 1;
          callback();
        }),
    },
    isIdle: () => isIdle,
    onTick: (channel) => {
      const at = channels.indexOf(channel.quiescence);
      ticks[at]!.push(channel.quiescence.takeMissedTicks());
    },
    onTime: (_lateMs, steps) => {
      times += steps;
    },
  });
  for (const quiescence of channels) ticker.add({ quiescence } as Channel, TICK_MS);
  return { world, ticks, channels, ticker, times: () => times, wakes: () => wakes };
}

describe('ticks', () => {
  test('are delivered one at a time to a channel that is not quiescent', () => {
    const { world, ticks, times } = ticking(12);
    world.runFor(10 * TICK_MS + 1);
    expect(ticks).toEqual(Array(12).fill(Array(10).fill(1)));
    expect(times()).toBe(10);
  });

  test('wake the process once per tick for a few channels, and four times per tick for a thousand', () => {
    const few = ticking(12);
    few.world.runFor(10 * TICK_MS + 1);
    expect(few.wakes()).toBe(10);
    const many = ticking(1_000);
    many.world.runFor(10 * TICK_MS + 1);
    expect(many.ticks.every(({ length }) => length === 10)).toBe(true);
    expect(many.wakes()).toBe(40);
  });

  test('that a quiescent channel skipped are delivered together', () => {
    const { world, ticks, channels } = ticking(2);
    world.runFor(TICK_MS + 1);
    channels[0]!.begin(3);
    world.runFor(4 * TICK_MS);
    expect(ticks).toEqual([
      [1, 4],
      [1, 1, 1, 1, 1],
    ]);
  });

  test('resume after the quiescent state has ended', () => {
    const { world, ticks, channels } = ticking(1);
    world.runFor(TICK_MS + 1);
    channels[0]!.begin(1_000);
    world.runFor(3 * TICK_MS);
    expect(channels[0]!.takeMissedTicks()).toBe(3);
    expect(channels[0]!.takeMissedTicks()).toBe(0);
    channels[0]!.end();
    world.runFor(TICK_MS);
    expect(ticks).toEqual([[1, 1]]);
  });

  test('wake an idle process only when a channel needs one, or after four ticks', () => {
    const { world, ticks, channels, times, wakes } = ticking(2, true);
    world.runFor(TICK_MS + 1);
    channels[0]!.begin(5);
    channels[1]!.begin(1_000);
    world.runFor(8 * TICK_MS);
    // It wakes at the first, second, sixth and seventh tick, and then at every tick.
    expect(wakes()).toBe(6);
    expect(times()).toBe(9);
    expect(ticks).toEqual([[1, 6, 1, 1], [1]]);
  });

  test('of all channels are delivered in one wakeup of an idle process, even if they are staggered', () => {
    const { world, ticks, channels, wakes } = ticking(1_000, true);
    world.runFor(1.5 * TICK_MS);
    for (const channel of channels) channel.begin(3);
    const before = wakes();
    world.runFor(4 * TICK_MS);
    // One wakeup was already due, and one more serves all channels.
    expect(wakes() - before).toBe(2);
    expect(ticks.every((each) => each.at(-1) === 4)).toBe(true);
  });

  test('are delivered one at a time again after a channel wakes, except for those skipped while it was idle', () => {
    const { world, ticks, channels, times, wakes } = ticking(1, true);
    world.runFor(TICK_MS + 1);
    channels[0]!.begin(1_000);
    world.runFor(3.5 * TICK_MS);
    channels[0]!.end();
    world.runFor(3 * TICK_MS);
    // The two ticks that the idle process skipped arrive together. The others arrive individually.
    expect(ticks).toEqual([[1, 2, 1, 1]]);
    expect([wakes(), times()]).toEqual([5, 5]);
  });

  test('stop for a channel that stays quiescent, and for all channels when the ticker stops', () => {
    const { world, ticks, channels, ticker } = ticking(2);
    world.runFor(TICK_MS + 1);
    channels[0]!.begin(Number.POSITIVE_INFINITY);
    world.runFor(50 * TICK_MS);
    expect(ticks.map(({ length }) => length)).toEqual([1, 51]);
    ticker.stop();
    world.runFor(50 * TICK_MS);
    expect(ticks.map(({ length }) => length)).toEqual([1, 51]);
  });
});

test('a removed channel is neither ticked nor kept in memory, even after a change of its tick length', async () => {
  const { world, ticks, channels, ticker } = ticking(1);
  const addAndRemove = () => {
    const channel = { quiescence: new Quiescence() } as Channel;
    channels.push(channel.quiescence);
    ticks.push([]);
    ticker.add(channel, TICK_MS);
    ticker.retime(channel, 2 * TICK_MS);
    ticker.remove(channel);
    channel.quiescence.end();
    ticker.retime(channel, TICK_MS);
    return new WeakRef(channel);
  };
  const removed = addAndRemove();
  world.runFor(2 * TICK_MS + 1);
  expect(ticks).toEqual([[1, 1], []]);
  expect(await isCollected(removed)).toBe(true);
});
