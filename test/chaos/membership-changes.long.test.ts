import { expect, test } from 'vitest';
import { runMembershipChanges } from './membership-changes.ts';

test('under constant load, the outgoing voters sign a handover for every membership change', async () => {
  const result = await runMembershipChanges({ exchanges: 4, perSecond: 100 }, () => {});
  expect(result.exchanges).toBeGreaterThanOrEqual(4);
  expect(result.withoutHandover).toEqual([]);
  expect(result.isProved).toBe(true);
  // The limit is generous, because a busy machine can pause whole processes.
  expect(result.lateMs).toBeLessThan(10_000);
}, 300_000);
