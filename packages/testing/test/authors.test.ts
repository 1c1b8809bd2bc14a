import { createWriterLookup, formatAuthorKey, verifyProof } from '@cairn/client/verification';
import { expect, onTestFinished, test } from 'vitest';
import { startTestLedger, type TestLedgerOptions } from '../src/index.ts';

async function start(options: TestLedgerOptions) {
  const ledger = await startTestLedger(options);
  onTestFinished(() => ledger.close());
  return ledger;
}

test('authors sign, and belong to the organization that their name starts with', async () => {
  const authors = ['acme-shop', 'acme-back-office', 'globex-shop', 'billing'];
  const { author, channel, genesis, organizations } = await start({ authors });
  const writerOf = createWriterLookup(organizations);
  const found = [];
  for (const id of authors) {
    await channel.submit('pay 5', { id, author: author(id) });
    const writer = writerOf((await channel.lookup(id))!);
    found.push(writer && [writer.name, writer.organization]);
  }
  expect(found).toEqual([
    ['acme-shop', 'acme'],
    ['acme-back-office', 'acme'],
    ['globex-shop', 'globex'],
    null,
  ]);
  const { writer } = verifyProof(await channel.prove('acme-shop'), { genesis, organizations });
  expect(writer).toMatchObject({ key: formatAuthorKey(author('acme-shop').publicKey) });
  expect(() => author('acme-shpo')).toThrow(/no such author \(it has acme-shop, /);
});

test("a block's transaction is attributed only after its signature has been checked", async () => {
  const { author, channel, organizations } = await start({ authors: ['acme-shop'] });
  const writerOf = createWriterLookup(organizations);
  const { block } = await channel.submit('pay 5', { author: author('acme-shop') });
  const transaction = (await channel.block(block)).transactions[0]!;
  expect(() => writerOf(transaction)).toThrow(/only a claim/);
  const authorVerified = channel.isSignedByAuthor(transaction);
  expect(writerOf({ author: transaction.author, authorVerified })?.name).toBe('acme-shop');
});

test('every initial channel accepts only the writers', async () => {
  const [channels, writers] = [
    ['payments', 'audit'],
    ['acme-shop', 'globex-shop', 'acme-shop'],
  ];
  const { author, client } = await start({ channels, writers, authors: ['acme-intern'] });
  for (const name of channels) {
    const channel = client.channel(name);
    for (const writer of writers) await channel.submit('pay 5', { author: author(writer) });
    await expect(channel.submit('pay 5')).rejects.toMatchObject({ code: 'NOT_SIGNED' });
    await expect(channel.submit('pay 5', { author: author('acme-intern') })).rejects.toMatchObject({
      code: 'NOT_A_WRITER',
    });
  }
});

test.each([
  [{ authors: 'acme-shop' }, /authors must be an array of user names/],
  [{ authors: ['Acme Shop'] }, /authors must be an array of user names/],
  [{ writers: true }, /writers must be an array of user names/],
  [{ writers: [] }, /writers is empty/],
])('the options %j are rejected', async (options, message) => {
  await expect(startTestLedger(options as never)).rejects.toThrow(message);
});
