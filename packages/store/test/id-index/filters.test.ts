import { expect, test } from 'vitest';
import type { CachedRange, Disk } from '../../src/disk.ts';
import { RunFilter } from '../../src/id-index/filters.ts';
import { SEGMENT_ENTRIES } from '../../src/id-index/runs.ts';
import type { CatalogEntry } from '../../src/types.ts';

const SEGMENTS = 100;

function filterOn(readMs: number) {
  const prefetches: ((range: CachedRange) => void)[] = [];
  const pageCache = {
    blockedMs: 0,
    prefetch: (_key: string, _recordsMax: number, done: (range: CachedRange) => void) =>
      void prefetches.push(done),
  };
  const get = (): undefined => {
    pageCache.blockedMs += readMs;
  };
  const disk = { get, pageCache } as unknown as Disk;
  const run = { first: 0, count: SEGMENTS * SEGMENT_ENTRIES };
  const filter = new RunFilter(disk, { slot: 1, name: 'payments' } as CatalogEntry, run);
  filter.limitTo(Number.POSITIVE_INFINITY);
  return { filter, pageCache, prefetches };
}

test('filters in the page cache are loaded without a prefetch', () => {
  const { filter, prefetches } = filterOn(0);
  expect([filter.preload(256), prefetches]).toEqual([SEGMENTS, []]);
});

test('after one filter has blocked, the others wait for a prefetch', () => {
  const { filter, pageCache, prefetches } = filterOn(1);
  expect([filter.preload(256), filter.preload(256)]).toEqual([256, 256]);
  expect([pageCache.blockedMs, prefetches.length]).toEqual([1, 1]);
  prefetches[0]!({ first: '', last: '\xff' });
  expect(filter.preload(256)).toBe(SEGMENTS - 1);
});
