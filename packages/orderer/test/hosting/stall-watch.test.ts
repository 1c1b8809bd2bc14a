import { expect, test } from 'vitest';
import { STALLED_MS, StallWatch } from '../../src/hosting/leader-transfers.ts';

function watching(writingMs: readonly number[]): boolean[] {
  const watch = new StallWatch();
  return writingMs.map((ms) => watch.isStalled(ms));
}

test('a disk is stalled if a write is overdue at two consecutive ticks, until it finishes', () => {
  const ms = [0, STALLED_MS - 1, STALLED_MS, STALLED_MS + 100, STALLED_MS + 200, 0, 100];
  expect(watching(ms)).toEqual([false, false, false, true, true, false, false]);
});

test('a process that was suspended does not report its disk as stalled', () => {
  expect(watching([50, 60_000, 0, 50, 60_000, 20])).not.toContain(true);
});
