import { utf8 } from '@cairn/ledger';
import * as fc from 'fast-check';
import { afterEach, expect, test, vi } from 'vitest';
import { z } from 'zod';
import { BATCH_ITEMS_MAX, parseBody } from '../../src/requests/batch-body.ts';
import { parseAtomicBatch } from '../../src/routes/atomic-route.ts';

afterEach(() => vi.restoreAllMocks());

const parse = (transactions: string) =>
  parseAtomicBatch(utf8(`{"transactions":[${transactions}]}`));
const itemsOf = (count: number, fields: object = {}): string[] =>
  Array.from({ length: count }, (_, at) =>
    JSON.stringify({ id: `id-${at}`, text: 'a', ...fields }),
  );

test.each([
  ['repeated fields', `{${'"a":1,'.repeat(170_000)}"a":1}`, /over 20000 values/],
  ['nested arrays', `${'['.repeat(100_000)}${']'.repeat(100_000)}`, /over 20000 values/],
  ['transactions', `${'{},'.repeat(299_999)}{}`, /has 300000 transactions; at most 2000/],
])('a body with too many %s is rejected without being parsed', (_, transactions, message) => {
  const parseJson = vi.spyOn(JSON, 'parse');
  expect(() => parse(transactions)).toThrow(message);
  expect(parseJson).not.toHaveBeenCalled();
});

test('the largest batch is accepted with every field, and keeps its order', () => {
  const unused = { key: null, after: null, payload: null, author: null, signature: null };
  const ids = parse(itemsOf(BATCH_ITEMS_MAX, unused).join()).map((item) => 'id' in item && item.id);
  expect(ids).toEqual(Array.from({ length: BATCH_ITEMS_MAX }, (_, at) => `id-${at}`));
});

test('punctuation inside strings does not count toward the limit', () => {
  const text = '\\",[{'.repeat(30_000);
  expect(parse(itemsOf(2, { text }).join())).toMatchObject([{ payload: text }, { payload: text }]);
});

test.each([0, 49, 50, 1_234, BATCH_ITEMS_MAX - 1])('a fault in item %i is reported there', (at) => {
  const items = itemsOf(BATCH_ITEMS_MAX);
  items[at] = '{"id":"a","text":1}';
  expect(() => parse(items.join())).toThrow(`transactions.${at}.text: must be a JSON string`);
});

test('an unknown field beside a long list of transactions is rejected', () => {
  const body = utf8(`{"transactions":[${itemsOf(200).join()}],"after":1}`);
  expect(() => parseAtomicBatch(body)).toThrow(/Unrecognized key: "after"/);
});

test('scanning and chunked validation give the result of JSON.parse and one validation', async () => {
  const schema = z.strictObject({ transactions: z.array(z.strictObject({ text: z.string() })) });
  const text = fc.string({ unit: fc.constantFrom(...'a"\\,:[]{}') });
  const faults = fc.array(fc.nat(300), { maxLength: 2 });
  await fc.assert(
    fc.property(fc.nat(160), text, faults, (length, text, faults) => {
      const transactions = Array.from({ length }, (_, at) => ({
        text: faults.includes(at) ? at : `${text}${at}`,
      }));
      const body = JSON.stringify({ transactions });
      const plain = schema.safeParse(JSON.parse(body));
      const parseFast = () => parseBody(utf8(body), schema, '');
      if (plain.success) expect(parseFast()).toEqual(plain.data);
      else expect(parseFast).toThrow(`${plain.error.issues[0]!.path.join('.')}: `);
    }),
  );
});
