/**
 * Tests how an orderer paces the verification of archived blocks (read-back) alongside other work.
 */
import { formatBlockLengths, TILE_WIDTH } from '@cairn/ledger';
import { expect, test } from 'vitest';
import { readBack } from '../../../src/maintenance/pruning/read-back.ts';

const BLOCK_BYTES = 64 * 1024;

/** Returns the pauses that a read-back makes if each block takes the given time. */
function pausesFor(blockMs: number): readonly number[] {
  let nowMs = 0;
  const pauses: number[] = [];
  const clock = {
    monotonicMs: () => nowMs,
    after: (delayMs: number, work: () => void) => {
      pauses.push(delayMs);
      work();
      return { cancel: () => {} };
    },
  };
  const lengths = formatBlockLengths(Array.from({ length: TILE_WIDTH }, () => BLOCK_BYTES));
  const archive = {
    read: ({ from, to }: { from: number; to: number }, done: (reply: Uint8Array) => void) =>
      done(from === 0 ? lengths : new Uint8Array(to - from)),
  };
  const isBlock = () => {
    nowMs += blockMs;
    return true;
  };
  const range = { from: 0, to: TILE_WIDTH, nonce: null };
  const blocks = { address: 'http://archive', channelId: 'ab', ...range, isBlock };
  const task = readBack({ archive, clock }, blocks);
  let next = task.next();
  for (; next.done !== true; next = task.next()) next.value?.(() => {});
  expect(next.value).toEqual({ bytes: TILE_WIDTH * BLOCK_BYTES });
  return pauses;
}

test('archive verification pauses after each range of blocks, and pauses longer in a busy process', () => {
  const [quick, busy] = [pausesFor(0.1), pausesFor(0.5)];
  expect(busy.length).toBeGreaterThan(1);
  expect(busy[0]).toBeCloseTo(5 * quick[0]!);
});

test('archive verification does not pause for days after the process was suspended', () => {
  expect(Math.max(...pausesFor(3_600_000))).toBeLessThanOrEqual(1_000);
});
