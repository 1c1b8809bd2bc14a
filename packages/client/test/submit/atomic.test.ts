import { nodeCrypto } from '@cairn/platform';
import { errorOf } from '@cairn/test/support/rejection';
import { startTestLedger, type TestLedger } from '@cairn/test/support/test-ledger';
import { afterEach, beforeEach, expect, onTestFinished, test, vi } from 'vitest';
import { type AtomicItem, jsonOf } from '../../src/index.ts';
import { ChannelReader } from '../../src/read/reader.ts';
import { verifyProof } from '../../src/verification.ts';
import { CertifiedBlocks } from '../../src/verify/certified-blocks.ts';

let ledger: TestLedger;
beforeEach(async () => {
  ledger = await startTestLedger();
});
afterEach(() => ledger.close());

const transfer = (id: string, after: number): AtomicItem[] => [
  { id, payload: 'pay 5' },
  { key: 'from', after, payload: `{"payment":"${id}","amount":-5}` },
  { key: 'to', after, payload: `{"payment":"${id}","amount":5}` },
];

test('a batch returns a receipt per item, and a retry returns the same positions', async () => {
  const receipts = await ledger.channel.submitAtomic(transfer('pay-1', 0));
  expect(receipts).toMatchObject([
    { id: 'pay-1', block: 1, index: 0, duplicate: false },
    { id: 'from@1', block: 1, index: 1, version: 1 },
    { id: 'to@1', block: 1, index: 2, version: 1 },
  ]);
  expect(receipts[2]!.timestampMs).toBe((await ledger.channel.block(1)).timestampMs);
  expect(jsonOf((await ledger.channel.key('to').newest())!)).toMatchObject({ amount: 5 });
  const again = await ledger.channel.submitAtomic(transfer('pay-1', 0));
  expect(again).toMatchObject(receipts.map((receipt) => ({ ...receipt, duplicate: true })));
});

test('a conflict error distinguishes a repeated payment from one that lost a race with another payment', async () => {
  const { channel } = ledger;
  const { blockHash } = (await channel.submitAtomic(transfer('pay-1', 0)))[0]!;
  const repeated = await errorOf(channel.submitAtomic(transfer('pay-1', 1)));
  expect(repeated).toMatchObject({ code: 'BATCH_CONFLICT', status: 409, retryable: false });
  expect(repeated.conflicts).toEqual([
    { item: 0, id: 'pay-1', block: 1, index: 0, blockHash, sameBytes: true },
  ]);
  expect((await errorOf(channel.submitAtomic(transfer('pay-2', 0)))).conflicts).toMatchObject([
    { item: 1, id: 'from@1', sameBytes: false },
    { item: 2, id: 'to@1', sameBytes: false },
  ]);
  const early = await errorOf(channel.submitAtomic(transfer('pay-2', 2)));
  expect(early).toMatchObject({ code: 'VERSION_CONFLICT', refusal: { error: { item: 1 } } });
  expect((await channel.info()).height).toBe(2);
});

test('of concurrent batches that share an id, exactly one commits', async () => {
  const results = await Promise.allSettled(
    Array.from({ length: 40 }, (_, at) =>
      ledger.channel.submitAtomic([
        { id: `own-${at}`, payload: 'x' },
        { id: 'shared', payload: 'x' },
      ]),
    ),
  );
  const codes = results.flatMap((each) => (each.status === 'rejected' ? [each.reason.code] : []));
  expect(codes).toEqual(Array(39).fill('BATCH_CONFLICT'));
  expect((await ledger.channel.block('newest')).transactions).toHaveLength(2);
});

test.each([true, false])(
  'an unknown outcome (committed: %s) is safe to retry',
  async (committed) => {
    ledger.injectUnknownOutcome({ committed });
    const error = await errorOf(ledger.channel.submitAtomic(transfer('pay-1', 0)));
    expect(error).toMatchObject({ code: 'OUTCOME_UNKNOWN', retryable: true });
    expect(error.message).toContain('atomic batch that starts with pay-1');
    const receipts = await ledger.channel.submitAtomic(transfer('pay-1', 0));
    expect(receipts.map(({ duplicate }) => duplicate)).toEqual(Array(3).fill(committed));
  },
);

test('each item is signed and certified individually', async () => {
  const author = nodeCrypto.createSigner(new Uint8Array(32).fill(7));
  const { channel, genesis } = ledger;
  for (const { id, proof } of await channel.submitAtomic(transfer('pay-1', 0), {
    author,
    certified: true,
  })) {
    expect(verifyProof(proof!, { genesis })).toMatchObject({ id });
    expect(channel.isSignedByAuthor((await channel.lookup(id))!)).toBe(true);
  }
});

test('the proofs of a certified batch take the same number of requests, whatever its size', async () => {
  const { channel, genesis } = ledger;
  const prove = vi.spyOn(CertifiedBlocks.prototype, 'prove');
  onTestFinished(() => prove.mockRestore());
  const items = Array.from({ length: 37 }, (_, at) => ({ id: `salary-${at}`, payload: 'pay 5' }));
  const receipts = await channel.submitAtomic(items, { certified: true });
  expect(prove).toHaveBeenCalledTimes(1);
  for (const { id, index, proof } of receipts) {
    expect(verifyProof(proof!, { genesis })).toMatchObject({ id, index });
  }
});

test('proofs are not derived from a block that differs from the certified one', async () => {
  const { channel, genesis } = ledger;
  await channel.submitAtomic(transfer('other', 0));
  const block = vi.spyOn(ChannelReader.prototype, 'knownBlock');
  onTestFinished(() => block.mockRestore());
  block.mockResolvedValueOnce(await channel.block(1));
  const receipts = await channel.submitAtomic(transfer('pay-1', 1), { certified: true });
  expect(block).toHaveBeenCalledWith(2, expect.anything());
  for (const { id, proof } of receipts)
    expect(verifyProof(proof!, { genesis })).toMatchObject({ id });
});

const valid = { id: 'a', payload: 'x' };

test.each<[string, unknown, string]>([
  ['no id', { payload: 'x' }, 'MALFORMED_REQUEST'],
  ['an id and a key', { id: 'b', key: 'k', after: 0, payload: 'x' }, 'MALFORMED_REQUEST'],
  ['a key without after', { key: 'k', payload: 'x' }, 'MALFORMED_REQUEST'],
  ['after without a key', { id: 'b', after: 0, payload: 'x' }, 'MALFORMED_REQUEST'],
  ['after as text', { key: 'k', after: '1', payload: 'x' }, 'MALFORMED_REQUEST'],
  ['an unknown field', { id: 'b', payload: 'x', version: 1 }, 'MALFORMED_REQUEST'],
  ['an object as its payload', { id: 'b', payload: {} }, 'MALFORMED_REQUEST'],
  ['no object', null, 'MALFORMED_REQUEST'],
  ['an invalid key', { key: 'k@1', after: 0, payload: 'x' }, 'BAD_ID'],
  ['a reserved id', { id: 'config-1', payload: 'x' }, 'RESERVED_ID'],
  ['an empty payload', { id: 'b', payload: '' }, 'EMPTY_TRANSACTION'],
  ['a repeated id', valid, 'MALFORMED_BATCH'],
])('an item with %s fails the batch', async (_, item, code) => {
  const error = await errorOf(ledger.channel.submitAtomic([valid, item as AtomicItem]));
  expect(error).toMatchObject({ code, refusal: { error: { item: 1 } } });
  expect(await ledger.channel.lookup('a')).toBeNull();
});

test('a batch that only appends to keys needs eventIds, so that a retry differs from an identical new batch', async () => {
  const submit = (payload: string) =>
    ledger.channel.submitAtomic([{ key: 'k', after: 0, payload }]);
  await expect(submit('{"amount":5}')).rejects.toThrow('eventId');
  expect(await submit('{"eventId":"a"}')).toMatchObject([{ version: 1 }]);
});

test('an empty or oversized batch is rejected instead of being split', async () => {
  const submit = (length: number, payload: string) =>
    ledger.channel.submitAtomic(Array.from({ length }, (_, at) => ({ id: `i${at}`, payload })));
  await expect(submit(0, 'x')).rejects.toMatchObject({ code: 'MALFORMED_REQUEST' });
  await expect(submit(2_001, 'x')).rejects.toMatchObject({ code: 'BATCH_TOO_LARGE' });
  await expect(submit(3, 'x'.repeat(200_000))).rejects.toMatchObject({ code: 'BATCH_TOO_LARGE' });
  expect((await ledger.channel.info()).height).toBe(1);
});

test('an error describes the field or version that is wrong', async () => {
  const item = { key: 'k', after: 3, payload: 'x' };
  const submit = (...items: object[]) => ledger.channel.submitAtomic([valid, ...items] as never);
  await expect(submit({ ...item, after: '0' })).rejects.toThrow('The field after of an item must');
  await expect(submit(item, item)).rejects.toThrow('consecutive values of after: 3, then 4.');
});

test('a conflict mentions the author, which can be the only difference', async () => {
  const author = nodeCrypto.createSigner(new Uint8Array(32).fill(7));
  await ledger.channel.submitAtomic([valid]);
  await expect(ledger.channel.submitAtomic([valid], { author })).rejects.toThrow('or author');
});
