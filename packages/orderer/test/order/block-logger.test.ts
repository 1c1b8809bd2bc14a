import type { Index } from '@cairn/raft';
import { expect, test } from 'vitest';
import { BlockLogger } from '../../src/order/block-logger.ts';

/** Applies one block every 10 ms, and returns the log. */
function linesFor(blocks: number, commitAt: (index: number) => number): string[] {
  const lines: string[] = [];
  const logger = new BlockLogger({ info: (_, text) => lines.push(text) }, { term: 1 });
  for (let index = 1; index <= blocks; index++) {
    logger.applied(index, index as Index, commitAt(index), 10 * index);
  }
  return lines;
}

test('a member that keeps up logs every block', () => {
  expect(linesFor(100, (index) => index + 5)).toHaveLength(100);
});

test('a member that catches up logs its progress every ten seconds, and then every block', () => {
  expect(linesFor(2_501, (index) => Math.max(index, index < 500 ? 2_000 : 2_500))).toEqual([
    'Catching up at block [1], about 1999 blocks left',
    'Catching up at block [1001], about 1499 blocks left. It needs about 30 s more.',
    'Catching up at block [2001], about 499 blocks left. It needs about 5 s more.',
    'Caught up at block [2500] after 25 s',
    'Writing block [2501] (Raft index: 2501) to ledger',
  ]);
});

test('a catch-up that needs more than an hour names seeding', () => {
  expect(linesFor(1_001, () => 300_000).at(-1)).toMatch(/about 50 minutes more\.$/);
  expect(linesFor(1_001, () => 400_000).at(-1)).toMatch(/\d+ minutes more\. .*"Seed a member/);
});

test("a catch-up continues while the leader's commit index is unknown", () => {
  expect(linesFor(900, (index) => (index === 1 ? 1_000 : index))).toHaveLength(1);
});

test('a stalled catch-up has no estimate', () => {
  const logger = new BlockLogger({ info: () => {} }, { term: 1 });
  logger.applied(1, 1 as Index, 2_001, 0);
  logger.applied(1_001, 1_001 as Index, 2_001, 10_000);
  expect([logger.catchUpMsLeft(15_000), logger.catchUpMsLeft(60_000)]).toEqual([10_000, null]);
});
