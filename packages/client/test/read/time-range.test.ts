import { afterAll, beforeAll, expect, test } from 'vitest';
import { startTestLedger, type TestLedger } from '../../../../test/support/test-ledger.ts';
import type { BlocksOptions, VerifiedBlock } from '../../src/index.ts';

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
  expect(await read({ since: until, until: since })).toEqual([]);
});

test('follow starts at a time in the past', async () => {
  const since = all[6]!.timestampMs;
  const blocks = ledger.channel.follow({ since });
  const first = all.find(({ timestampMs }) => timestampMs >= since);
  expect((await blocks.next()).value.number).toBe(first?.number);
  await blocks.return?.();
});

test('a signal as until ends blocks normally', async () => {
  expect(await read({ until: AbortSignal.abort() })).toEqual([]);
});

test.each(['2026-12-24', new Date('no date'), Number.NaN, null])(
  'the time %j is rejected',
  (since) => {
    expect(() => ledger.channel.blocks({ since: since as never })).toThrow('must be a valid Date');
  },
);
