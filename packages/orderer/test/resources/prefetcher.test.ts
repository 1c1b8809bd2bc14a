import { type Disk, keyName, type PageCache } from '@cairn/store';
import { expect, test } from 'vitest';
import { fetchMissing, type ReadFailure } from '../../src/read/block-reads.ts';
import type { ChannelServices } from '../../src/requests/context.ts';
import {
  CacheMiss,
  PREFETCH_WAIT_MS_MAX,
  Prefetcher,
  RUNNING_PREFETCHES_MAX,
  WAITING_PREFETCHES_MAX,
} from '../../src/resources/prefetcher.ts';

/** A prefetcher on a disk whose first read of each key blocks. */
function setUp(readMs: number) {
  const cached = new Set<string>();
  const pending: (() => void)[] = [];
  const pageCache = {
    blockedMs: 0 as number,
    prefetch: (key, _recordsMax, done) => {
      pending.push(() => {
        const wasCached = cached.has(key);
        cached.add(key);
        done({ first: key, last: key, wasCached });
      });
    },
  } satisfies PageCache;
  const get = (key: Uint8Array) => {
    if (!cached.has(keyName(key))) pageCache.blockedMs += readMs;
    cached.add(keyName(key));
    return key;
  };
  const disk = { get, pageCache } as unknown as Disk;
  const clock = { nowMs: 0, monotonicMs: (): number => clock.nowMs };
  const prefetcher = new Prefetcher(disk, clock, { resume: (_, work) => work() });
  const served: string[] = [];
  const read = (user: string, ...keys: string[]): string | null => {
    try {
      prefetcher.attempt('random', () => keys.map((key) => prefetcher.disk.get(Buffer.from(key))));
      served.push(keys[0]!);
      return null;
    } catch (miss) {
      return prefetcher.load(user, miss as CacheMiss, () => read(user, ...keys));
    }
  };
  const finish = (): void => {
    while (pending.length > 0) pending.shift()!();
  };
  read('alice', 'first');
  served.length = 0;
  return { cached, clock, prefetcher, pageCache, pending, served, read, finish };
}

test('an occasional cold read is not prefetched', () => {
  const { read, served } = setUp(2);
  for (let at = 0; at < 2_000; at++) read('alice', at % 50 === 0 ? `${at}` : 'cached');
  expect(served).toHaveLength(2_000);
});

test('a read finishes without blocking, however many records it needs', () => {
  const { read, served, finish, pageCache } = setUp(30);
  read('alice', ...Array.from({ length: 520 }, (_, at) => `${at}`));
  expect(served).toEqual([]);
  finish();
  expect([served, pageCache.blockedMs]).toEqual([['0'], 30]);
});

test('reads are direct again once they have made up for the time that they blocked', () => {
  const { read, served, clock } = setUp(30);
  read('alice', 'a');
  clock.nowMs = 1_500;
  read('alice', 'b');
  expect(served).toEqual(['b']);
});

test('reads are direct again once prefetches find their records cached', () => {
  const { read, finish, cached, pending } = setUp(30);
  for (let at = 0; at < 300; at++) {
    cached.add(`${at}`);
    read('alice', `${at}`);
  }
  finish();
  read('alice', 'first');
  expect(pending).toEqual([]);
});

test('reads are interrupted only within an attempt', () => {
  const { prefetcher } = setUp(30);
  const get = () => prefetcher.disk.get(Buffer.from('a'));
  expect(() => prefetcher.attempt('random', get)).toThrow();
  expect(get).not.toThrow();
  expect(() => prefetcher.attempt('random', () => prefetcher.uninterrupted(get))).not.toThrow();
});

test('a flood is bounded, and neither rejects nor delays another user', () => {
  const { read, served, pending, finish } = setUp(30);
  let accepted = 0;
  while (read('alice', `a${accepted}`, `b${accepted}`) === null) accepted += 1;
  expect(accepted).toBe(RUNNING_PREFETCHES_MAX + WAITING_PREFETCHES_MAX);
  expect(pending).toHaveLength(RUNNING_PREFETCHES_MAX);
  expect(read('bob', 'c', 'd')).toBeNull();
  finish();
  expect(served.indexOf('c')).toBe(RUNNING_PREFETCHES_MAX);
  expect(served).toHaveLength(accepted + 1);
});

test('a read that has waited too long is rejected without using the disk, unless it has started', () => {
  const { prefetcher, clock, cached, finish } = setUp(30);
  const services = { prefetcher, hasEnded: () => false } as ChannelServices;
  const reader = { user: 'alice', isShared: true };
  const outcomes: Record<string, string> = {};
  const load = (key: string) =>
    fetchMissing(services, new CacheMiss(key, 'random'), reader, 0, (failure) => {
      outcomes[key] = failure?.code ?? 'loaded';
    });
  for (let at = 0; at < RUNNING_PREFETCHES_MAX; at++) load('started');
  load('abandoned');
  clock.nowMs = PREFETCH_WAIT_MS_MAX;
  load('recent');
  finish();
  expect(outcomes).toEqual({ started: 'loaded', abandoned: 'OVERLOADED', recent: 'loaded' });
  expect(cached).not.toContain('abandoned');
});

test('nothing is read after the orderer has stopped', () => {
  const { prefetcher, read, served, finish } = setUp(30);
  read('alice', 'a');
  prefetcher.close();
  finish();
  expect(served).toEqual([]);
});

test('a read is not retried if its channel was deleted during the prefetch', () => {
  const { prefetcher, finish } = setUp(30);
  let hasEnded = false;
  const services = { prefetcher, hasEnded: () => hasEnded } as ChannelServices;
  const outcomes: (ReadFailure | null)[] = [];
  const reader = { user: 'alice', isShared: true };
  fetchMissing(services, new CacheMiss('a', 'random'), reader, 0, (each) => outcomes.push(each));
  hasEnded = true;
  finish();
  expect(outcomes).toMatchObject([{ code: 'STOPPING' }]);
});
