/**
 * Memory for archived blocks is reserved before requests are sent, shared by all readers, and
 * released.
 */

import { World } from '@cairn/test/support/world';
import { beforeEach, expect, test } from 'vitest';
import {
  BLOCK_CACHE_BYTES,
  BlockCache,
  type CacheEntry,
} from '../../../src/blocks/archive/block-cache.ts';

const MEBIBYTE = 1024 * 1024;
const STEP = 4 * MEBIBYTE;

let world: World;
let cache: BlockCache;

beforeEach(() => {
  world = new World(1);
  cache = new BlockCache(world.clockOf(() => true));
});

interface Blocks extends CacheEntry {
  isSpare: boolean;
  readAtMs: number;
  hasLeft: boolean;
}

function enter(bytes = STEP): Blocks {
  const entry: Blocks = {
    bytes,
    isSpare: false,
    readAtMs: world.nowMs,
    hasLeft: false,
    leave: () => {
      entry.hasLeft = true;
    },
  };
  expect(cache.take(bytes)).toBe(true);
  cache.release(bytes, entry);
  return entry;
}

const fill = (): Blocks[] => Array.from({ length: BLOCK_CACHE_BYTES / STEP }, () => enter());

test('memory is reserved before a request is sent, and the unused part is released', () => {
  for (let taken = 0; taken < BLOCK_CACHE_BYTES; taken += STEP) expect(cache.take(STEP)).toBe(true);
  expect(cache.take(1)).toBe(false);
  cache.release(STEP, null);
  expect(cache.takenBytes).toBe(BLOCK_CACHE_BYTES - STEP);
  expect(cache.take(STEP)).toBe(true);
});

test('unread blocks are evicted early only if their reader is idle and memory is short', () => {
  const [first, second, ...others] = fill();
  expect(cache.take(STEP)).toBe(false);
  second!.isSpare = true;
  expect(cache.take(STEP)).toBe(true);
  expect([first!.hasLeft, second!.hasLeft]).toEqual([false, true]);
  world.runFor(1_000);
  for (const each of others) each.readAtMs = world.nowMs;
  expect(cache.take(STEP)).toBe(true);
  expect([first!.hasLeft, others.some(({ hasLeft }) => hasLeft)]).toEqual([true, false]);
});

test('users that wait for cache memory are served round-robin, or fail after two seconds', () => {
  const tenants = fill();
  const began: string[] = [];
  const wait = (user: string) =>
    cache.reserveWhenAvailable(user, STEP, (isReserved) => began.push(`${user} ${isReserved}`));
  for (const user of ['a', 'a', 'a', 'b']) wait(user);
  for (const each of tenants) each.readAtMs = Number.POSITIVE_INFINITY;
  for (const each of tenants.slice(0, 3)) each.isSpare = true;
  world.runFor(150);
  expect(began).toEqual(['a true', 'b true', 'a true']);
  world.runFor(1_800);
  expect(began).toHaveLength(3);
  world.runFor(200);
  expect(began.at(-1)).toBe('a false');
});

test('unread blocks are evicted after ten seconds', () => {
  const entry = enter();
  world.runFor(9_000);
  expect(entry.hasLeft).toBe(false);
  world.runFor(1_100);
  expect([entry.hasLeft, cache.takenBytes]).toEqual([true, 0]);
});

test('a single reader gets large ranges, and twenty readers get smaller ones', () => {
  expect(cache.shareBytes).toBe(BLOCK_CACHE_BYTES / 2);
  for (let each = 0; each < 40; each += 1) enter(MEBIBYTE / 2);
  expect(cache.shareBytes).toBeLessThan(MEBIBYTE / 2);
  expect(cache.shareBytes * 40).toBeGreaterThan(BLOCK_CACHE_BYTES / 3);
});
