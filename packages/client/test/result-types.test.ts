/** Bytes in results are always a `Buffer`, so `toString()` returns their text. */
import { nodeCrypto } from '@cairn/platform';
import { startTestLedger } from '@cairn/test/support/test-ledger';
import { expect, onTestFinished, test } from 'vitest';

test('every way of reading returns Buffers, although the bus delivers plain bytes', async () => {
  const { channel, close } = await startTestLedger();
  onTestFinished(close);
  const author = nodeCrypto.createSigner(new Uint8Array(32).fill(7));
  const [account, event] = [channel.key('account-7'), '{"eventId":"a"}'];
  const live = channel.follow({ from: 1 }).next();
  await account.append(event, { after: 0, author, certified: true });
  await channel.submitAtomic([{ key: 'account-9', after: 0, payload: event }], { author });
  const blocks = [
    (await live).value,
    (await channel.blocks({ from: 1 }).next()).value,
    await channel.block(1),
    await channel.blockOf('orderer1', 1),
  ];
  const transactions = [
    ...blocks.map((block) => block.transactions[0]),
    await channel.lookup('account-7@1'),
    await channel.lookup('account-9@1'),
    await account.newest(),
    (await account.history().next()).value,
  ];
  for (const { payload } of transactions) expect(payload.toString()).toBe(event);
  const others = [
    ...transactions.flatMap((transaction) => [transaction.author, transaction.signature]),
    ...blocks.map(({ bytes }) => bytes),
    ...(await channel.batchOf('orderer1', 0, 2)),
    await channel.readTree('checkpoint'),
  ];
  for (const bytes of others) expect(bytes).toBeInstanceOf(Buffer);
});
