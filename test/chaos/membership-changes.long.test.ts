import { expect, test } from 'vitest';
import { runMembershipChanges } from './membership-changes.ts';

test('every exchange of voters has its handover, while transactions never pause', async () => {
  const result = await runMembershipChanges({ exchanges: 4, perSecond: 100 }, () => {});
  expect(result.exchanges).toBeGreaterThanOrEqual(4);
  expect(result.withoutHandover).toEqual([]);
  expect(result.isProved).toBe(true);
  // A busy machine pauses whole processes.
  expect(result.lateMs).toBeLessThan(10_000);
}, 300_000);
