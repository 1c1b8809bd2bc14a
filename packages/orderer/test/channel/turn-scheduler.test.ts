/** Tests when a group commit starts. The whole-cluster tests cover everything else. */
import type { ChannelWrite } from '@cairn/store';
import { World } from '@cairn/test/support/world';
import { expect, test, vi } from 'vitest';
import type { Channel } from '../../src/channel/channel.ts';
import {
  TurnScheduler,
  type TurnSchedulerOptions,
  WRITE_HOLD_MS,
} from '../../src/channel/turn-scheduler.ts';
import { silentStoreObserver } from '../../src/telemetry.ts';

test('a group commit that is due after the orderer has stopped writes nothing, because the disk might be closed', () => {
  const scheduled: (() => void)[] = [];
  const dependencies: Partial<TurnSchedulerOptions> = {
    clock: {
      monotonicMs: () => 0,
      wallMs: () => 0,
      after: () => ({ cancel: vi.fn() }),
      soon: (run) => void scheduled.push(run),
    },
    endTurn: vi.fn(),
  };
  const turns = new TurnScheduler(dependencies as TurnSchedulerOptions);
  const runTurn = vi.fn();
  turns.markDirty({ isDue: false, runTurn } as Partial<Channel> as Channel);
  const stopped = vi.fn();
  turns.end(stopped);
  expect(stopped).toHaveBeenCalled();
  for (const run of scheduled) run();
  expect(runTurn).not.toHaveBeenCalled();
});

const COMMIT_MS = 2;

/** Records when each commit starts and how many writes it has. Every write has its own channel. */
function startScheduler() {
  const world = new World(1);
  const commits: [atMs: number, writes: number][] = [];
  const turns = new TurnScheduler({
    clock: world.clockOf(() => true),
    observer: silentStoreObserver,
    store: {
      check: () => {},
      commit(writes, done) {
        commits.push([world.nowMs, writes.length]);
        world.after(COMMIT_MS, done);
      },
    },
    endTurn: () => {},
  });
  const writeAt = (atMs: number, urgency: 'urgent' | 'can wait'): void => {
    world.runFor(atMs - world.nowMs);
    const channel = { persisted: () => {} } as Partial<Channel> as Channel;
    const write = { hard: null, index: null } as ChannelWrite;
    turns.issue(channel, 1, write, urgency === 'can wait');
    turns.endSoon();
  };
  /** Returns the commits that start at or after `atMs`. */
  const commitsFrom = (atMs: number) => {
    world.runFor(100);
    return commits.filter(([startMs]) => startMs >= atMs);
  };
  return { world, turns, writeAt, commitsFrom };
}

/** Returns a scheduler that has seen an urgent write queue behind a write that could have waited. */
function startContendedScheduler() {
  const scheduler = startScheduler();
  scheduler.writeAt(0, 'can wait');
  scheduler.writeAt(1, 'urgent');
  return scheduler;
}

test('a write does not wait if earlier ones were on disk before the next urgent write', () => {
  const { writeAt, commitsFrom } = startScheduler();
  writeAt(0, 'can wait');
  writeAt(COMMIT_MS + 0.1, 'urgent');
  writeAt(10, 'can wait');
  expect(commitsFrom(10)).toEqual([[10, 1]]);
});

test('after a write has delayed an urgent one, the next such writes share a commit', () => {
  const { writeAt, commitsFrom } = startContendedScheduler();
  for (const atMs of [10, 20]) {
    writeAt(atMs, 'can wait');
    writeAt(atMs + 1, 'urgent');
  }
  expect(commitsFrom(10)).toEqual([
    [11, 2],
    [21, 2],
  ]);
});

test('a write waits in vain only once, and later writes do not extend its wait', () => {
  const { writeAt, commitsFrom } = startContendedScheduler();
  for (const atMs of [10, 11, 20]) writeAt(atMs, 'can wait');
  expect(commitsFrom(10)).toEqual([
    [10 + WRITE_HOLD_MS, 2],
    [20, 1],
  ]);
});

test('a shutdown waits until a held write is on disk', () => {
  const { world, turns, writeAt } = startContendedScheduler();
  writeAt(10, 'can wait');
  let endedAtMs = 0;
  turns.end(() => {
    endedAtMs = world.nowMs;
  });
  world.runFor(100);
  expect(endedAtMs).toBe(10 + WRITE_HOLD_MS + COMMIT_MS);
});
