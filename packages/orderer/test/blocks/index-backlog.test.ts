import { type Block, leavesOf } from '@cairn/ledger';
import { nodeCrypto } from '@cairn/platform';
import type { IndexBatch } from '@cairn/store';
import * as fc from 'fast-check';
import { describe, expect, test } from 'vitest';
import { IndexBacklog } from '../../src/blocks/index-backlog.ts';
import { blockOf, encoded } from '../support/submission-fixture.ts';

const limits = { batchTransactions: 10, batchBlocks: 10, batchBytes: 4_000, batchDelayMs: 1_000 };

function blocks(from: number, count: number, transactions = 1, payloadBytes = 10): Block[] {
  return Array.from({ length: count }, (_, at) =>
    blockOf(
      Array.from({ length: transactions }, (_, each) =>
        encoded(`${from + at}-${each}`, 'x'.repeat(payloadBytes)),
      ),
      from + at,
    ),
  );
}

function backlogOf(...all: Block[]): IndexBacklog {
  const backlog = new IndexBacklog(limits);
  for (const block of all) backlog.add(block, 0);
  return backlog;
}

/** Returns the ids in block order and then in position order. */
function indexedIds({ sources }: IndexBatch): string[] {
  return sources.flatMap(({ ids: { bytes, idStarts, idLengths } }) =>
    Array.from(idStarts, (start, at) =>
      Buffer.from(bytes).toString('latin1', start, start + idLengths[at]!),
    ),
  );
}

describe('the index backlog', () => {
  test('is due for indexing by count, size or age, but not while a batch is being written', () => {
    expect(backlogOf().isDue(1e9)).toBe(false);
    expect(backlogOf(...blocks(1, 9)).isDue(999)).toBe(false);
    expect(backlogOf(...blocks(1, 9)).isDue(1_000)).toBe(true);
    expect(backlogOf(...blocks(1, 10)).isDue(0)).toBe(true);
    expect(backlogOf(...blocks(1, 1, 1, 4_000)).isDue(0)).toBe(true);
    const staged = backlogOf(...blocks(1, 10));
    staged.stage(nodeCrypto);
    expect(staged.isDue(1e9)).toBe(false);
    expect(() => staged.stage(nodeCrypto)).toThrow(/one index batch/);
  });

  test.each([
    [10, 5_000],
    [20_000, 1_000],
  ])('with a block of %i bytes every 500 ms, is due after %i ms', (payloadBytes, dueAtMs) => {
    const backlog = new IndexBacklog();
    for (const [at, block] of blocks(1, dueAtMs / 500, 1, payloadBytes).entries())
      backlog.add(block, at * 500);
    expect([backlog.isDue(dueAtMs - 1), backlog.isDue(dueAtMs)]).toEqual([false, true]);
  });

  test('is due once it has many blocks, even if they have few transactions', () => {
    const backlog = new IndexBacklog({ ...limits, batchBlocks: 3 });
    const isDueAfter = (block: Block): boolean => {
      backlog.add(block, 0);
      return backlog.isDue(0);
    };
    expect(blocks(1, 3).map(isDueAfter)).toEqual([false, false, true]);
  });

  test('rejects a gap in the block numbers', () => {
    const backlog = backlogOf(...blocks(1, 1));
    expect(() => backlog.add(blocks(3, 1)[0]!, 0)).toThrow(/without gaps/);
  });

  test('finds a block by number only if the block is in the backlog', () => {
    const backlog = backlogOf(...blocks(5, 3));
    const found = [4, 5, 7, 8].map((number) => backlog.find(number as never)?.header.number);
    expect(found).toEqual([undefined, 5, 7, undefined]);
  });

  test('does not index config blocks, but counts them', () => {
    const config = blockOf([encoded('config-2', '{}')], 2, 'config');
    const backlog = backlogOf(blocks(1, 1)[0]!, config, blocks(3, 1)[0]!);
    const batch = backlog.stage(nodeCrypto);
    expect(batch.mark).toBe(3);
    expect(indexedIds(batch)).toEqual(['1-0', '3-0']);
    expect(backlog.staged(0)).toHaveLength(3);
    expect(backlog.blocks).toBe(0);
  });

  test('returns the bytes of its blocks and the positions of their ids', () => {
    const block = blockOf(
      ['b', 'a', 'c'].map((id) => encoded(id, id)),
      4,
    );
    const [source, ...others] = backlogOf(block).stage(nodeCrypto).sources;
    expect(others).toEqual([]);
    expect(source!.block).toBe(4);
    expect(source!.ids).toBe(block.body);
    expect(source!.leaves).toBe(leavesOf(nodeCrypto, block));
    expect(block.body.ids).toBeUndefined();
  });

  test('holds less than a full batch of bytes after a batch is staged, even after a burst', () => {
    const backlog = backlogOf(...blocks(1, 40, 10, 60));
    backlog.stage(nodeCrypto);
    backlog.staged(0);
    const left = Array.from({ length: 40 }, (_, at) => backlog.find((at + 1) as never));
    const bytes = left.reduce((sum, block) => sum + (block?.bytes.length ?? 0), 0);
    expect(bytes).toBeLessThan(limits.batchBytes);
  });

  test('indexes every transaction once and in order, for any sequence of operations', async () => {
    const steps = fc.array(fc.record({ add: fc.nat(4), size: fc.integer({ min: 1, max: 12 }) }));
    await fc.assert(
      fc.property(steps, (list) => {
        const backlog = new IndexBacklog(limits);
        const added: string[] = [];
        const indexed: string[] = [];
        let mark = 0;
        let next = 1;
        const drain = (nowMs: number) => {
          if (!backlog.isDue(nowMs)) return;
          const batch = backlog.stage(nodeCrypto);
          expect(batch.mark).toBeGreaterThan(mark);
          mark = batch.mark;
          indexed.push(...indexedIds(batch));
          backlog.staged(nowMs);
        };
        for (const [at, { add, size }] of list.entries()) {
          for (const block of blocks(next, add, size)) {
            backlog.add(block, at);
            for (let each = 0; each < size; each++) added.push(`${block.header.number}-${each}`);
          }
          next += add;
          drain(at);
        }
        for (let nowMs = 1e6; backlog.blocks > 0; nowMs += 1e6) drain(nowMs);
        expect(indexed).toEqual(added);
      }),
      { numRuns: 50 },
    );
  });
});
