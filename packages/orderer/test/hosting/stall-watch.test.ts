import { expect, test } from 'vitest';
import { DISK_STALL_MS, StallWatch } from '../../src/hosting/leader-transfers.ts';

function watching(writingMs: readonly number[]): boolean[] {
  const watch = new StallWatch();
  return writingMs.map((ms) => watch.isStalled(ms));
}

test('a disk is stalled once a write has been pending for ten ticks, until it finishes', () => {
  const punctual = Array.from({ length: 10 }, (_, tick) => 100 * tick);
  const stalled = watching([...punctual, DISK_STALL_MS, DISK_STALL_MS + 100, 0, 100]);
  expect(stalled).toEqual([...punctual.map(() => false), true, true, false, false]);
});

test('a busy process whose ticks are late does not report its disk as stalled', () => {
  expect(watching([600, 1_300, 2_100, 500, 1_400, 2_000])).not.toContain(true);
});

test('a process that was suspended does not report its disk as stalled', () => {
  expect(watching([50, 60_000, 0, 50, 60_000, 20])).not.toContain(true);
});
