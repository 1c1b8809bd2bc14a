import { nodeCrypto, realClock, realRandom } from '@cairn/platform';
import { createMemoryBroker } from '@cairn/test/support/memory';
import { startTestLedger, type TestLedger } from '@cairn/test/support/test-ledger';
import { cairnError } from '@cairn/transport';
import { afterEach, beforeEach, describe, expect, test, vi } from 'vitest';
import { createClient } from '../../src/client.ts';
import { type ChannelKey, jsonOf, textOf } from '../../src/index.ts';
import { ChannelReader } from '../../src/read/reader.ts';

let ledger: TestLedger;
let account: ChannelKey;
beforeEach(async () => {
  ledger = await startTestLedger();
  account = ledger.channel.key('account-7');
});
afterEach(() => {
  vi.restoreAllMocks();
  return ledger.close();
});

const event = (eventId: string) => JSON.stringify({ eventId, amount: 5 });

async function collect<T>(items: AsyncIterable<T>): Promise<T[]> {
  const all: T[] = [];
  for await (const item of items) all.push(item);
  return all;
}

const versionsOf = async (key: ChannelKey, after?: number) =>
  (await collect(key.history({ after }))).map(({ version }) => version);

describe('append', () => {
  test('submits the next version as an ordinary transaction', async () => {
    const receipt = await account.append(event('a'), { after: 0 });
    expect(receipt).toMatchObject({ id: 'account-7@1', version: 1, duplicate: false });
    expect(JSON.parse(JSON.stringify(receipt))).toMatchObject({
      version: 1,
      timestampMs: expect.any(Number),
    });
    expect(textOf((await ledger.channel.lookup('account-7@1'))!)).toBe(event('a'));
  });

  test('conflicts if the expected version is outdated or does not exist', async () => {
    await account.append(event('a'), { after: 0 });
    for (const after of [0, 2]) {
      await expect(account.append(event('b'), { after })).rejects.toMatchObject({
        code: 'VERSION_CONFLICT',
        status: 409,
        retryable: false,
      });
    }
    expect(await ledger.channel.lookup('account-7@3')).toBeNull();
  });

  test('warns against appending again if the conflicting version has the same eventId', async () => {
    await account.append('{"eventId":"topup-9","cents":500}', { after: 0 });
    await expect(account.append('{"cents":500,"eventId":"topup-9"}', { after: 0 })).rejects.toThrow(
      /same eventId "topup-9".*Do not append this event again/,
    );
    await expect(account.append(event('other'), { after: 0 })).rejects.toThrow(
      'append after the newest version',
    );
  });

  test('advises checking for its eventId before a retry if the conflicting version cannot be read', async () => {
    await account.append(event('a'), { after: 0 });
    vi.spyOn(ChannelReader.prototype, 'knownBlock').mockRejectedValue(new Error('unreadable'));
    await expect(account.append(event('b'), { after: 0 })).rejects.toMatchObject({
      code: 'VERSION_CONFLICT',
      message: expect.stringContaining('only if it does not contain the eventId "b"'),
    });
  });

  test.each(['one client', 'several clients'])(
    'succeeds for exactly one caller in a race of %s',
    async (who) => {
      const client = () => (who === 'one client' ? ledger.client : ledger.connect());
      const appends = ['a', 'b', 'c', 'd'].map((id) =>
        client().channel('mychannel').key('account-7').append(event(id), { after: 0 }),
      );
      const results = await Promise.all(
        appends.map((each) =>
          each.then(
            () => 'won',
            ({ code }) => code,
          ),
        ),
      );
      expect(results.toSorted()).toEqual([...Array(3).fill('VERSION_CONFLICT'), 'won']);
      expect(jsonOf((await account.newest())!)).toMatchObject({
        eventId: 'abcd'[results.indexOf('won')],
      });
    },
  );

  test.each([true, false])('can be repeated after an unknown outcome (%s)', async (committed) => {
    ledger.injectUnknownOutcome({ committed });
    const append = () => account.append(event('a'), { after: 0 });
    await expect(append()).rejects.toMatchObject({ code: 'OUTCOME_UNKNOWN' });
    expect(await append()).toMatchObject({ version: 1, duplicate: committed });
    expect(await versionsOf(account)).toEqual([1]);
  });

  test('has an unknown outcome if the expected version cannot be looked up', async () => {
    const bus = createMemoryBroker().connect({ name: 'alone' });
    const client = createClient(bus, { clock: realClock, random: realRandom, crypto: nodeCrypto });
    const appending = client
      .channel('mychannel')
      .key('a')
      .append(event('a'), { after: 3, timeoutMs: 50 });
    await expect(appending).rejects.toMatchObject({
      code: 'OUTCOME_UNKNOWN',
      refusal: { id: 'a@4', error: { cause: 'NO_ANSWER' } },
    });
    await client.close();
  });

  test('takes the options of submit', async () => {
    const author = nodeCrypto.createSigner(new Uint8Array(32).fill(7));
    const { proof } = await account.append(event('a'), { after: 0, author, certified: true });
    expect(proof).toEqual(expect.any(String));
    expect(ledger.channel.isSignedByAuthor((await account.newest())!)).toBe(true);
  });

  test.each(['pay 5', '{}', '[]', 'null', '{"eventId":""}', '{"eventId":7}', { eventId: 'a' }])(
    'rejects the payload %j',
    async (payload) => {
      const appending = account.append(payload as string, { after: 0 });
      await expect(appending).rejects.toMatchObject({ code: 'MALFORMED_REQUEST' });
    },
  );

  test('reports a byte order mark, which is invisible in an editor', async () => {
    const appending = account.append(`\ufeff${event('a')}`, { after: 0 });
    await expect(appending).rejects.toThrow('byte order mark');
  });

  test.each([
    undefined,
    {},
    { after: -1 },
    { after: '0' },
    { after: 0.5 },
    { afer: 0 },
    { after: 0, id: 'a' },
  ])('rejects the options %j', async (options) => {
    const appending = account.append(event('a'), options as never);
    await expect(appending).rejects.toMatchObject({ code: 'MALFORMED_REQUEST' });
  });
});

test.each(['', 'a@1', '-a', 'a b', 'a/b', 'a\n', 'k'.repeat(53), 'config-1', 7])(
  'the key %j is rejected',
  (name) => {
    expect(() => ledger.channel.key(name as string)).toThrow('Invalid key');
  },
);

test('history() and newest() are correct for a key with 0 to 70 versions', async () => {
  expect([await account.newest(), await versionsOf(account)]).toEqual([null, []]);
  const all: number[] = [];
  for (let version = 1; version <= 70; version++) {
    const { block, timestampMs } = await account.append(event(`e${version}`), {
      after: version - 1,
    });
    all.push(version);
    expect(await account.newest()).toMatchObject({ version, block, timestampMs });
  }
  expect(await versionsOf(account)).toEqual(all);
  expect(await versionsOf(account, 67)).toEqual([68, 69, 70]);
  expect(await versionsOf(account, 70)).toEqual([]);
});

test('newest() never returns a version older than one that already has a receipt', async () => {
  let acknowledged = 0;
  const writing = (async () => {
    for (let after = 0; after < 40; after++) {
      acknowledged = (await account.append(event(`e${after}`), { after })).version;
    }
  })();
  const reader = ledger.connect().channel('mychannel').key('account-7');
  while (acknowledged < 40) {
    const before = acknowledged;
    expect((await reader.newest())?.version ?? 0).toBeGreaterThanOrEqual(before);
    await new Promise(setImmediate);
  }
  await writing;
});

test('a stray version after a gap is not part of the history until the gap is filled', async () => {
  for (const version of [1, 2, 4])
    await ledger.channel.submit('any bytes', { id: `account-7@${version}` });
  expect([await versionsOf(account), (await account.newest())?.version]).toEqual([[1, 2], 2]);
  await account.append(event('a'), { after: 2 });
  expect([await versionsOf(account), (await account.newest())?.version]).toEqual([[1, 2, 3, 4], 4]);
});

test('unchecked versions have the effects that the keys guide lists', async () => {
  const { channel } = ledger;
  const read = async () => [
    await versionsOf(account),
    (await account.newest())?.version,
    (await collect(account.history({ reverse: true }))).map(({ version }) => version),
  ];
  await channel.submitAtomic([1, 2, 4].map((at) => ({ id: `account-7@${at}`, payload: 'x' })));
  expect(await read()).toEqual([[1, 2], 2, [2, 1]]);
  await channel.submitAtomic([{ key: 'account-7', after: 4, payload: event('a') }]);
  expect(await read()).toEqual([[1, 2], 5, [5, 4]]);
  for (const after of [5, 2]) await account.append(event(`after-${after}`), { after });
  expect(await read()).toEqual([[1, 2, 3, 4, 5, 6], 6, [6, 5, 4, 3, 2, 1]]);
});

test('history fetches no blocks', async () => {
  const ids = Array.from({ length: 120 }, (_, at) => `account-7@${at + 1}`);
  await ledger.channel.submitMany(ids.map((id) => ({ id, payload: id })));
  const fetches = vi.spyOn(ChannelReader.prototype, 'knownBlock');
  expect((await collect(account.history())).map(textOf)).toEqual(ids);
  expect(fetches).not.toHaveBeenCalled();
});

describe('with an orderer that rejects key requests', () => {
  beforeEach(() => {
    vi.spyOn(ChannelReader.prototype, 'keyPage').mockRejectedValue(cairnError('BAD_NUMBER'));
  });

  test('versions in the same block share one fetch', async () => {
    const ids = Array.from({ length: 50 }, (_, at) => `account-7@${at + 1}`);
    await ledger.channel.submitMany(ids.map((id) => ({ id, payload: id })));
    const fetches = vi.spyOn(ChannelReader.prototype, 'knownBlock');
    const entries = await collect(account.history());
    expect(entries.map(textOf)).toEqual(ids);
    expect(fetches).toHaveBeenCalledTimes(new Set(entries.map(({ block }) => block)).size);
  });

  test('a false position fails verification', async () => {
    await account.append(event('a'), { after: 0 });
    await ledger.channel.submit('other', { id: 'other' });
    const elsewhere = await ledger.channel.transaction('other');
    vi.spyOn(ChannelReader.prototype, 'transaction').mockResolvedValue(elsewhere);
    await expect(versionsOf(account)).rejects.toMatchObject({ code: 'VERIFICATION_FAILED' });
  });
});

test('history accepts any Date as a bound', async () => {
  await account.append(event('a'), { after: 0 });
  const [since, until] = [new Date('1969-01-01'), new Date(8.64e15)];
  expect(await collect(account.history({ since, until }))).toHaveLength(1);
  expect(await collect(account.history({ until: new Date('1971-01-01') }))).toEqual([]);
  expect(await collect(account.history({ since: Number.MAX_VALUE }))).toEqual([]);
});

test.each(['from', 'order', 'count', 'afer', 'reversed'])(
  'history rejects the option %s instead of returning every version',
  (name) => {
    expect(() => account.history({ [name]: 1 })).toThrow(`history has no option "${name}"`);
  },
);

test.each([
  { since: 1_766_599_200 },
  { until: '2026-12-24' },
  { since: new Date('2026-12-24'), until: new Date('2026-12-01'), reverse: true },
  { before: 0 },
  { limit: 0 },
  { limit: 1.5 },
  { reverse: 'false' },
])('history rejects the options %j', (options) => {
  expect(() => account.history(options as never)).toThrow(/must/);
});

test('history() stops when its signal is aborted, even if later versions were prefetched', async () => {
  for (const after of [0, 1, 2]) await account.append(event(`event-${after}`), { after });
  const stop = new AbortController();
  const history = account.history({ signal: stop.signal });
  await history.next();
  await history.next();
  stop.abort();
  await expect(history.next()).rejects.toBe(stop.signal.reason);
});
