import { afterEach, expect, test, vi } from 'vitest';
import { MemoryQuota, QUOTA_WAIT_MS } from '../src/memory-quota.ts';

const { signal } = new AbortController();

afterEach(() => vi.useRealTimers());

/** One caller can hold 50 bytes, of which estimates get 40. */
async function fullQuota(): Promise<MemoryQuota> {
  const quota = new MemoryQuota(100);
  for (let at = 0; at < 4; at++) expect(await quota.takeInTurn('a', 10, signal)).toBe(true);
  return quota;
}

test('estimates wait in order until memory is returned', async () => {
  const quota = await fullQuota();
  const admitted: number[] = [];
  const waits = [1, 2].map((at) => quota.takeInTurn('a', 10, signal).then(() => admitted.push(at)));
  quota.giveBack('a', 10);
  await waits[0];
  expect(admitted).toEqual([1]);
  quota.giveBack('a', 10);
  await waits[1];
  expect(admitted).toEqual([1, 2]);
});

test('estimates leave memory for results and for other callers', async () => {
  const quota = await fullQuota();
  expect(await quota.takeInTurn('b', 10, signal)).toBe(true);
  expect(quota.take('a', 10)).toBe(true);
  expect(quota.take('a', 10)).toBe(false);
});

test('a wait ends at its deadline, and takes nothing', async () => {
  vi.useFakeTimers();
  const quota = await fullQuota();
  const wait = quota.takeInTurn('a', 10, signal);
  vi.advanceTimersByTime(QUOTA_WAIT_MS);
  expect(await wait).toBe(false);
  quota.giveBack('a', 40);
  expect(quota.take('a', 100)).toBe(true);
});

test('a caller that has disconnected loses its turn', async () => {
  const quota = await fullQuota();
  const waits = [AbortSignal.abort(), signal].map((each) => quota.takeInTurn('a', 10, each));
  quota.giveBack('a', 10);
  expect(await Promise.all(waits)).toEqual([false, true]);
});

test('after a caller has given up on a read, its newest reads go first until none waits', async () => {
  const quota = await fullQuota();
  const admitted: number[] = [];
  const wait = (at: number) => quota.takeInTurn('a', 10, signal).then(() => admitted.push(at));
  const abandoned = quota.takeInTurn('a', 10, AbortSignal.abort());
  const waits = [1, 2].map(wait);
  quota.noteAbandoned('a');
  expect(await abandoned).toBe(false);
  quota.giveBack('a', 20);
  waits.push(...[3, 4].map(wait));
  quota.giveBack('a', 20);
  await Promise.all(waits);
  expect(admitted).toEqual([2, 1, 3, 4]);
});
