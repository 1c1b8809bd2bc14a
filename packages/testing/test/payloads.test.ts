/** Passes every kind of payload through the real client and orderer. */
import { Readable } from 'node:stream';
import { runInNewContext } from 'node:vm';
import { type ChannelClient, isReceipt, textOf } from '@cairn/client';
import { verifyProof } from '@cairn/client/verification';
import { afterEach, beforeEach, expect, expectTypeOf, test } from 'vitest';
import { startTestLedger, type TestLedger } from '../src/index.ts';

let ledger: TestLedger;
beforeEach(async () => {
  ledger = await startTestLedger();
});
afterEach(() => ledger.close());

const EVENT = '{"eventId":"e1"}';
const bytes = [...Buffer.from(EVENT)];
const stored = async (id: string) => textOf((await ledger.channel.lookup(id))!);

// `padded` has other bytes on both sides of the event.
test.each([
  'Uint8Array.from(bytes).buffer',
  'shared = new SharedArrayBuffer(16); new Uint8Array(shared).set(bytes); shared',
  'new DataView(padded, 8, 16)',
  'new Uint16Array(padded, 8, 8)',
  'new BigInt64Array(padded, 8, 2)',
  'new Uint8Array(padded, 8, 16)',
])('every call stores the bytes of %s from another realm', async (code) => {
  const { channel, genesis } = ledger;
  const padding = 'padded = new ArrayBuffer(32); new Uint8Array(padded).fill(1).set(bytes, 8);';
  const payload: Uint8Array = runInNewContext(padding + code, { bytes });
  const [{ proof }, [many]] = await Promise.all([
    channel.submit(payload, { id: 'one', certified: true }),
    channel.submitMany([{ id: 'many', payload }]),
    channel.submitAtomic([{ key: 'atomic', after: 0, payload }]),
    channel.key('key').append(payload, { after: 0 }),
    channel.update({ id: 'update', keys: ['decided'] }, () => ({ payload, append: [payload] })),
  ]);
  expect(isReceipt(many!.outcome)).toBe(true);
  const ids = ['one', 'many', 'atomic@1', 'key@1', 'update', 'decided@1'];
  expect(await Promise.all(ids.map(stored))).toEqual(ids.map(() => EVENT));
  expect(verifyProof(proof!, { genesis, transaction: { id: 'one', payload } }).id).toBe('one');
});

test('a buffer can be overwritten as soon as the call has returned', async () => {
  const view = Uint8Array.from(bytes);
  const calls = [
    ledger.channel.submit(view.buffer as never, { id: 'one' }),
    ledger.channel.key('key').append(new DataView(view.buffer) as never, { after: 0 }),
  ];
  view.fill(0);
  await Promise.all(calls);
  expect([await stored('one'), await stored('key@1')]).toEqual([EVENT, EVENT]);
});

test('a detached buffer is rejected as empty', async () => {
  const buffer = new ArrayBuffer(8);
  const payloads = [buffer, new DataView(buffer), new Uint8Array(buffer), new Int16Array(buffer)];
  structuredClone(buffer, { transfer: [buffer] });
  const error = { code: 'EMPTY_TRANSACTION', message: expect.stringContaining('transferred') };
  for (const payload of payloads as Uint8Array[]) {
    await expect(ledger.channel.submit(payload)).rejects.toMatchObject(error);
    const update = ledger.channel.update({ id: 'a', keys: [] }, () => ({ payload }));
    await expect(update).rejects.toMatchObject(error);
  }
});

test('an empty payload gets no advice about buffers', async () => {
  const error = { message: 'A payload needs at least one byte.' };
  await expect(ledger.channel.submit(new Uint8Array(0))).rejects.toMatchObject(error);
});

class Account {
  readonly #balance = 5;
  get balance(): number {
    return this.#balance;
  }
}
const circular: Record<string, unknown> = {};
circular.self = circular;

test.each([
  ['a File', new File(['a'], 'a.txt'), 'await value.arrayBuffer()'],
  ['a Response', new Response('a'), 'await value.arrayBuffer()'],
  ['a web stream', new Blob(['a']).stream(), 'await new Response(stream).arrayBuffer()'],
  ['a Node.js stream', Readable.from(['a']), 'await new Response(stream).arrayBuffer()'],
  ['a promise', Promise.resolve('a'), 'Await the promise'],
  ['a Map', new Map([[1, 2]]), '[...value]'],
  ['a nested Set', { tags: [new Set([1])] }, 'not preserve Set values'],
  ['a nested buffer', { hash: new ArrayBuffer(32) }, 'base64'],
  ['an Error', new Error('a'), 'not preserve Error values'],
  ['a class instance', new Account(), 'private fields'],
  ['NaN', { amount: Number.NaN }, 'not preserve NaN'],
  ['a bigint', 5n, 'String(value)'],
  ['a circular object', circular, 'not preserve this value'],
  ['undefined', undefined, 'Pass the content'],
])('the advice for %s keeps its content', async (_, payload, advice) => {
  const error = await ledger.channel.submit(payload as never).catch((reason) => reason);
  expect(error).toMatchObject({ code: 'MALFORMED_REQUEST' });
  expect(error.message).toContain(advice);
  expect(error.message).not.toContain('JSON.stringify');
});

test.each([[{ at: new Date(0), note: undefined }], [[1, 'a']], [runInNewContext('({ a: [1] })')]])(
  'JSON.stringify is advised for %j',
  async (payload) => {
    await expect(ledger.channel.submit(payload)).rejects.toThrow('Use JSON.stringify');
  },
);

test('a typed mock of submit sees the released payload type', () => {
  expectTypeOf<Parameters<ChannelClient['submit']>[0]>().toEqualTypeOf<Uint8Array | string>();
});
