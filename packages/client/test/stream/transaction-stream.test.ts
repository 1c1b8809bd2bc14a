import { nodeCrypto } from '@cairn/platform';
import { startObservedLedger } from '@cairn/test/support/observed-ledger';
import { describe, expect, onTestFinished, test } from 'vitest';
import type { FollowTransactionsOptions, TransactionGroup } from '../../src/index.ts';
import { CHANNEL, sampleChannel } from '../support/sample-channel.ts';
import { serveDeliver } from '../support/scripted-deliver.ts';
import { serveFetch, serveInfo, stage } from '../support/scripted-orderer.ts';

const outline = ({ position, transactions }: TransactionGroup): string =>
  [position.number, ...transactions.map(({ id }) => id)].join(' ');

async function take(count: number, groups: AsyncIterable<TransactionGroup>) {
  const taken: TransactionGroup[] = [];
  for await (const group of groups) {
    // A slow machine adds progress reports.
    const isProgress = taken.length > 0 && group.transactions.length === 0;
    if (!isProgress && taken.push(group) === count) break;
  }
  return taken;
}

describe('on the test ledger', () => {
  async function start() {
    const ledger = await startObservedLedger();
    onTestFinished(() => ledger.close());
    const { channel } = ledger;
    await channel.submitAtomic([
      { id: 'account-report', payload: 'plain' },
      { key: 'account-7', after: 0, payload: '-5' },
      { key: 'fees', after: 0, payload: '1' },
      { key: 'account-9', after: 0, payload: '4' },
    ]);
    await channel.submit('mail', { id: 'account-7@example.com' });
    await channel.submitAtomic([{ key: 'account-7', after: 1, payload: '{"eventId":"a"}' }]);
    const read = async (count: number, options: FollowTransactionsOptions) =>
      (await take(count, channel.followTransactions(options))).map(outline);
    return { channel, read };
  }

  test('a prefix selects the versions of keys, and a batch stays in one group', async () => {
    const { read } = await start();
    expect(await read(3, { from: 'oldest', keyPrefix: 'account-' })).toEqual([
      '0',
      '1 account-7@1 account-9@1',
      '3 account-7@2',
    ]);
    expect(await read(2, { from: 0, keyPrefix: '' })).toEqual([
      '0',
      '1 account-7@1 fees@1 account-9@1',
    ]);
    expect(await read(3, { from: 1 })).toEqual([
      '0',
      '1 account-report account-7@1 fees@1 account-9@1',
      '2 account-7@example.com',
    ]);
  });

  test('a transaction is the same as in a lookup or a history, with its key', async () => {
    const { channel } = await start();
    await channel.block(3, { certified: true });
    const [, group] = await take(2, channel.followTransactions({ from: 1 }));
    const [plain, keyed] = group!.transactions;
    expect(plain).toStrictEqual(await channel.lookup('account-report'));
    const entry = await channel.key('account-7').history().next();
    expect(keyed).toEqual({ ...entry.value, key: 'account-7' });
  });

  test('an author is verified', async () => {
    const { channel } = await start();
    const author = nodeCrypto.createSigner(new Uint8Array(32).fill(1));
    const authorship = { author: author.publicKey, signature: new Uint8Array(64) };
    await channel.submit('real', { author });
    await channel.submit('forged', { authorship });
    const groups = await take(3, channel.followTransactions({ from: 4 }));
    const transactions = groups.flatMap((group) => group.transactions);
    expect(transactions.map(({ authorVerified }) => authorVerified)).toEqual([true, false]);
  });

  test('the first position covers transactions that are committed before a restart', async () => {
    const { channel, read } = await start();
    const [{ position }] = (await take(1, channel.followTransactions())) as [TransactionGroup];
    await channel.submit('late', { id: 'late' });
    expect(await read(2, { from: JSON.parse(JSON.stringify(position)) })).toEqual(['3', '4 late']);
  });

  test('since starts at the first block of that time', async () => {
    const { channel, read } = await start();
    const since = (await channel.block(3)).timestampMs + 1;
    await expect.poll(() => Date.now(), { interval: 1 }).toBeGreaterThan(since);
    await channel.submit('late', { id: 'late' });
    expect(await read(2, { since })).toEqual(['3', '4 late']);
  });

  test('a position of another ledger is rejected before anything is yielded', async () => {
    const { read } = await start();
    for (const number of [2, 99]) {
      await expect(read(1, { from: { number, hash: '0'.repeat(64) } })).rejects.toMatchObject({
        code: 'CHANNEL_MISMATCH',
      });
    }
  });
});

test.each(['account-*', 'account-7@', '-', 7])('the prefix %s is rejected', (keyPrefix) => {
  const channel = stage().client.channel(CHANNEL);
  expect(() => channel.followTransactions({ keyPrefix: keyPrefix as string })).toThrow(
    /keyPrefix of followTransactions must be the beginning of a key/,
  );
});

describe('progress', () => {
  function start(options: FollowTransactionsOptions) {
    const world = stage();
    const ledger = sampleChannel();
    serveInfo(world, ledger);
    serveFetch(world, ledger);
    const deliver = serveDeliver(world, ledger);
    const seen: string[] = [];
    const done = (async () => {
      const groups = world.client.channel(CHANNEL).followTransactions(options);
      for await (const group of groups) seen.push(outline(group));
    })();
    const addAfter = async (delayMs: number, add: () => unknown = () => ledger.addData(['a'])) => {
      await world.time.pass(delayMs);
      add();
      deliver.announce();
    };
    return { time: world.time, ledger, seen, done, addAfter };
  }

  test('is reported once a second while blocks are skipped, including the last block', async () => {
    const { time, seen, addAfter } = start({ keyPrefix: 'account-' });
    for (let count = 0; count < 8; count++) await addAfter(300);
    await time.pass(60_000);
    expect(seen).toEqual(['0', '3', '6', '8']);
  });

  test('covers a config block, whose document is not a transaction of an application', async () => {
    const stop = new AbortController();
    const { time, ledger, seen, done, addAfter } = start({ until: stop.signal });
    await addAfter(5_000, () => ledger.addConfig(101));
    await addAfter(10);
    await addAfter(10, () => ledger.addConfig(200));
    await time.pass(10);
    stop.abort();
    await done;
    expect(seen).toEqual(['0', '1', '2 tx-2-0']);
  });
});
