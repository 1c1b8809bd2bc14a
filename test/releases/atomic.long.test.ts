/**
 * Release 0.6 has neither atomic batches nor key requests. Its orderers must reject a batch without
 * ordering any part, and the client must read keys from them by looking up each version.
 */
import { pathToFileURL } from 'node:url';
import { createClient, type HistoryOptions } from '@cairn/client';
import { nodeCrypto, realClock, realRandom } from '@cairn/platform';
import { createMemoryBroker } from '@cairn/testing/memory';
import { expect, onTestFinished, type TestContext, test, vi } from 'vitest';
import { releasedCode } from './released-code.ts';

async function startOldChannel(skip: TestContext['skip']) {
  const file = await releasedCode('0.6.0', 'orderer', skip);
  const { startMemoryOrderer } = await import(pathToFileURL(file).href);
  const broker = createMemoryBroker();
  const orderer = await startMemoryOrderer(broker, ['mychannel']);
  const ports = { clock: realClock, random: realRandom, crypto: nodeCrypto };
  const client = createClient(broker.connect({ name: 'client' }), ports);
  onTestFinished(async () => {
    await client.close();
    orderer.stop();
  });
  return client.channel('mychannel');
}

test('an orderer of release 0.6 orders nothing of an atomic batch', async ({ skip }) => {
  const channel = await startOldChannel(skip);
  await channel.submit('before');
  const item = { id: 'payment-17', payload: 'pay 5' };
  // A single item must not fall back to a plain submission either.
  const batches = [[item], [item, { key: 'account-7', after: 0, payload: '-5' }]];
  await Promise.all(
    batches.map((items) =>
      expect(channel.submitAtomic(items, { timeoutMs: 3_000 })).rejects.toMatchObject({
        code: 'OUTCOME_UNKNOWN',
        cause: { code: 'ORDERER_TOO_OLD' },
      }),
    ),
  );
  expect(await channel.submit('after')).toMatchObject({ block: 2, index: 0 });
}, 120_000);

test('newest() and history() fall back to lookups with an orderer of release 0.6', async ({
  skip,
}) => {
  const channel = await startOldChannel(skip);
  const account = channel.key('account-7');
  expect(await account.newest()).toBeNull();
  const timesMs = [0];
  for (let after = 0; after < 20; after++) {
    // Each version needs its own timestamp.
    await vi.waitUntil(() => Date.now() > timesMs[after]!, { interval: 1 });
    timesMs.push((await account.append(`{"eventId":"e${after}"}`, { after })).timestampMs!);
  }
  const read = async (options: HistoryOptions) => {
    const versions: number[] = [];
    for await (const { version } of account.history(options)) versions.push(version);
    return versions;
  };
  const since = timesMs[16]!;
  expect(await account.newest()).toMatchObject({ version: 20, timestampMs: timesMs[20] });
  expect(await read({ reverse: true, since, limit: 3 })).toEqual([20, 19, 18]);
  expect(await read({ reverse: true, since, limit: 10 })).toEqual([20, 19, 18, 17, 16]);
  expect(await read({ since, limit: 3 })).toEqual([16, 17, 18]);
  expect(await read({ reverse: true, until: timesMs[4]! })).toEqual([3, 2, 1]);
  expect(await read({ reverse: true, since: timesMs[20]! + 1 })).toEqual([]);
}, 120_000);
