/** Release 0.6 has no atomic batches, so its orderers must reject one without ordering any part. */
import { pathToFileURL } from 'node:url';
import { createClient } from '@cairn/client';
import { nodeCrypto, realClock, realRandom } from '@cairn/platform';
import { createMemoryBroker } from '@cairn/testing/memory';
import { expect, onTestFinished, test } from 'vitest';
import { releasedCode } from './released-code.ts';

test('an orderer of release 0.6 orders nothing of an atomic batch', async ({ skip }) => {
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
  const channel = client.channel('mychannel');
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
