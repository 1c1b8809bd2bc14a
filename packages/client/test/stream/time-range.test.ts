import { startTestLedger, type TestLedger } from '@cairn/test/support/test-ledger';
import { cairnError } from '@cairn/transport';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { Deadline } from '../../src/call/deadline.ts';
import type { BlocksOptions, VerifiedBlock } from '../../src/index.ts';
import { findFirstSince } from '../../src/stream/time-range.ts';
import { VirtualTime } from '../support/virtual-time.ts';

let ledger: TestLedger;
let all: VerifiedBlock[];

async function read(options: BlocksOptions): Promise<VerifiedBlock[]> {
  const found: VerifiedBlock[] = [];
  for await (const block of ledger.channel.blocks(options)) found.push(block);
  return found;
}

const numbersOf = (blocks: readonly VerifiedBlock[]) => blocks.map(({ number }) => number);

beforeAll(async () => {
  ledger = await startTestLedger();
  for (let at = 0; at < 12; at++) await ledger.channel.submit(`payment ${at}`);
  all = await read({});
});
afterAll(() => ledger.close());

test('since is inclusive and until is exclusive', async () => {
  const times = [...new Set(all.flatMap(({ timestampMs }) => [timestampMs, timestampMs + 1])), 0];
  for (const time of times) {
    const later = all.filter(({ timestampMs }) => timestampMs >= time);
    expect(await ledger.channel.firstBlockSince(time)).toBe(later[0]?.number ?? null);
    expect(numbersOf(await read({ since: new Date(time) }))).toEqual(numbersOf(later));
    expect((await read({ until: time })).length).toBe(all.length - later.length);
  }
});

test('times, numbers and kinds narrow the range together', async () => {
  const [since, until] = [all[0]!.timestampMs, all.at(-1)!.timestampMs + 1];
  expect(numbersOf(await read({ since, until, from: 3, to: 5 }))).toEqual([3, 4, 5]);
  expect(numbersOf(await read({ since, until, from: all[9]!, to: 11 }))).toEqual([10, 11]);
  expect(numbersOf(await read({ since, kind: 'config', to: 0 }))).toEqual([0]);
  await expect(async () => read({ since: until, until: since })).rejects.toThrow('not be earlier');
});

test('follow starts at a time in the past', async () => {
  const since = all[6]!.timestampMs;
  const blocks = ledger.channel.follow({ since });
  const first = all.find(({ timestampMs }) => timestampMs >= since);
  expect((await blocks.next()).value.number).toBe(first?.number);
  await blocks.return?.();
});

test('blocks() ends without an error when a signal passed as `until` is aborted', async () => {
  expect(await read({ until: AbortSignal.abort() })).toEqual([]);
});

test('a range is complete only if no block can be added to it', async () => {
  const { number, timestampMs } = all.at(-1)!;
  const cases: [BlocksOptions, boolean][] = [
    [{}, false],
    [{ until: timestampMs }, true],
    [{ until: timestampMs, kind: 'config' }, true],
    [{ until: timestampMs + 1 }, false],
    [{ since: 0, until: Number.MAX_SAFE_INTEGER }, false],
    [{ to: number }, true],
    [{ to: number, until: AbortSignal.abort() }, false],
  ];
  for (const [options, complete] of cases) {
    const range = ledger.channel.blocks(options);
    for await (const _ of range) expect(range.complete).toBe(false);
    expect(range.complete, JSON.stringify(options)).toBe(complete);
  }
});

describe('a search by time in 900 blocks, of which 512 are pruned,', () => {
  /** The timestamp of each block is its number. */
  async function search(since: number, isLost: (number: number) => boolean, bounds = {}) {
    const reads: number[] = [];
    const reader = {
      extent: async () => ({ kept: 512, height: 900, isConfirmed: true }),
      knownBlock: async (number: number) => {
        reads.push(number);
        if (isLost(number)) throw cairnError('ARCHIVE_DAMAGED');
        return { timestampMs: number } as VerifiedBlock;
      },
    };
    const deadline = Deadline.perStep({ clock: new VirtualTime() });
    return { ...(await findFirstSince(reader, new Date(since), bounds, deadline)), reads };
  }

  test('reads no pruned block if the range starts on disk', async () => {
    for (let since = 513; since <= 900; since++) {
      const { first, reads } = await search(since, () => false);
      expect(first).toBe(since);
      expect(Math.min(...reads)).toBeGreaterThanOrEqual(512);
    }
  });

  test('reads no block outside the range given by `from` and `to`', async () => {
    for (const since of [0, 300, 350, 400, 401, 800]) {
      const { first, reads } = await search(since, () => false, { from: 300, to: 400 });
      expect(first).toBe(Math.min(401, Math.max(300, since)));
      expect(reads.filter((number) => number < 300 || number > 400)).toEqual([]);
    }
  });

  test('fails on a lost archive file only if the start of the range could be in that file', async () => {
    const isLost = (number: number) => number >= 100 && number < 300;
    for (let since = 0; since < 520; since += 5) {
      const found = await search(since, isLost).catch(({ code }) => ({ first: code }));
      expect(found.first).toBe(since >= 100 && since <= 300 ? 'ARCHIVE_DAMAGED' : since);
    }
  });
});

test.each(['2026-12-24', new Date('no date'), Number.NaN, null, -1, 1766530800, 1766530800e6])(
  'the time %j is rejected',
  (since) => {
    expect(() => ledger.channel.blocks({ since: since as never })).toThrow('must be a valid Date');
  },
);
