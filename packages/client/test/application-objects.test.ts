/** Applications pass their own objects to the library, and copy, wrap and modify its results. */
import { nodeCrypto } from '@cairn/platform';
import { type ObservedLedger, startObservedLedger } from '@cairn/test/support/observed-ledger';
import { afterAll, beforeAll, expect, onTestFinished, test, vi } from 'vitest';
import { ReceiptAudit } from '../src/submit/receipt-audit.ts';
import { withBlockTime } from '../src/submit/timed-receipt.ts';
import { receiptOf } from './support/scripted-orderer.ts';
import { VirtualTime } from './support/virtual-time.ts';

let ledger: ObservedLedger;
beforeAll(async () => {
  ledger = await startObservedLedger();
});
afterAll(() => ledger.close());

test('a position needs no prototype, like a row of node:sqlite', async () => {
  const { block: number, blockHash: hash } = await ledger.channel.submit('a');
  await ledger.channel.submit('b');
  const from = Object.assign(Object.create(null), { number, hash });
  const numbers: number[] = [];
  for await (const block of ledger.channel.blocks({ from })) numbers.push(block.number);
  expect(numbers).toEqual([number + 1]);
});

test("submitMany warns about an application's own trace and authorship, and submits", async () => {
  const warn = vi.spyOn(process, 'emitWarning').mockImplementation(() => {});
  onTestFinished(() => warn.mockRestore());
  const items = [{ id: 'book', payload: 'a', authorship: 'disputed' as never }];
  const [submitted] = await ledger.channel.submitMany(items, { trace: true as never });
  expect([submitted!.outcome.status, warn.mock.calls.length]).toEqual([200, 2]);
});

test('an empty trace means no trace, but a misspelled header is rejected', async () => {
  const submit = (trace: object) => ledger.channel.submit('a', { trace: trace as never });
  expect(await submit({})).toMatchObject({ status: 200 });
  await expect(submit({ traceParent: '00' })).rejects.toThrow('traceparent');
});

test('wiping a transaction does not change authorVerified', async () => {
  const author = nodeCrypto.createSigner(new Uint8Array(32).fill(7));
  const { id } = await ledger.channel.submit('secret', { author });
  const found = (await ledger.channel.lookup(id))!;
  for (const bytes of [found.payload, found.author, found.signature]) bytes!.fill(0);
  expect(found.authorVerified).toBe(true);
});

test('the audit checks a receipt as it arrived, even if the application has modified it', async () => {
  const [time, confirm] = [new VirtualTime(), vi.fn()];
  const blocks = { recoveries: 0, height: { heightFor: async () => 2 }, confirm };
  const audit = new ReceiptAudit(time, blocks as never);
  const receipt = withBlockTime(receiptOf('payment-17', { timestampMs: 5 }));
  audit.received(receipt);
  Object.assign(receipt, { id: 'row-1' });
  await time.pass(1_000);
  audit.report();
  await time.pass(0);
  expect(confirm.mock.calls[0]![0]).toMatchObject({ id: 'payment-17', timestampMs: 5 });
});
