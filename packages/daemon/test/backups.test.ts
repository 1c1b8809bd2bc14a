import type { BackupOutcome } from '@cairn/orderer';
import { expect, test, vi } from 'vitest';
import { backupsOf } from '../src/backups.ts';

test('a backup that failed for lack of space succeeds once space is available', async () => {
  let freeBytes = 100;
  const copyTo = vi.fn(() => Promise.resolve());
  const sizes = { diskBytes: () => 1_060, reusableBytes: () => 1_000 };
  const disk = { copyTo, freeBytes: () => freeBytes, ...sizes };
  const backUp = backupsOf('/data', 50, disk);
  const outcome = () => new Promise<BackupOutcome>((resolve) => backUp(resolve));
  expect(await outcome()).toEqual({ fault: expect.stringContaining('no room') });
  expect(copyTo).not.toHaveBeenCalled();
  freeBytes = 110;
  const both = await Promise.all([outcome(), outcome()]);
  expect(both[0]).toEqual({ path: expect.stringContaining('/data/backups/') });
  expect(both[1]).toEqual(both[0]);
  expect(copyTo).toHaveBeenCalledOnce();
});
