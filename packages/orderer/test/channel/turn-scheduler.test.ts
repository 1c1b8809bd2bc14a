/** Tests group commit during shutdown. The whole-cluster tests cover everything else. */
import { expect, test, vi } from 'vitest';
import type { Channel } from '../../src/channel/channel.ts';
import { TurnScheduler, type TurnSchedulerOptions } from '../../src/channel/turn-scheduler.ts';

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
