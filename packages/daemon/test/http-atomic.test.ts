import { atomicReplySchema, schemas } from '@cairn/gateway';
import { asHash, encodeKey, fromHex, parseTxId, signTransaction, toHex, utf8 } from '@cairn/ledger';
import { nodeCrypto } from '@cairn/platform';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { fetchJson } from './support/fetch-json.ts';
import { RunningCluster } from './support/running-cluster.ts';

let cluster: RunningCluster;
beforeAll(async () => {
  cluster = await RunningCluster.start({ orderers: 1, channels: { mychannel: ['orderer1'] } });
});
afterAll(() => cluster.end());

const url = (path: string) => `${cluster.door('orderer1')}/v1/channels/${path}`;
const get = async (path: string) => (await fetchJson(url(`mychannel${path}`), {})).json;

const post = (body: object, { query = '', headers = {}, channel = 'mychannel' } = {}) =>
  fetchJson(url(`${channel}/atomic-batches${query}`), {
    method: 'POST',
    body: JSON.stringify(body),
    headers,
  });

const transfer = (id: string, after: number) => ({
  transactions: [
    { id, key: null, after: null, text: 'pay 5' },
    { key: 'account-7', after, payload: btoa(id) },
  ],
});

test('a batch commits once, and a conflict lists the committed ids', async () => {
  for (const duplicate of [false, true]) {
    expect(atomicReplySchema.parse((await post(transfer('pay-1', 0))).json).receipts).toMatchObject(
      [
        { id: 'pay-1', block: 1, index: 0, duplicate },
        { id: 'account-7@1', block: 1, index: 1, version: 1, duplicate },
      ],
    );
  }
  const repeated = await post(transfer('pay-1', 1));
  expect(repeated.status).toBe(409);
  expect(schemas.rejectionSchema.parse(repeated.json).error).toMatchObject({
    code: 'BATCH_CONFLICT',
    conflicts: [{ item: 0, id: 'pay-1', block: 1, index: 0, sameBytes: true }],
  });
  const early = schemas.rejectionSchema.parse((await post(transfer('pay-2', 5))).json);
  expect(early.error).toMatchObject({ code: 'VERSION_CONFLICT', item: 1 });
});

test('each transaction carries its own signature', async () => {
  const signer = nodeCrypto.createSigner(new Uint8Array(32).fill(7));
  const channelId = asHash(fromHex((await get('')).channelId));
  const content = { id: parseTxId('signed'), payload: utf8('x') };
  const signature = toHex(signTransaction(nodeCrypto, signer, channelId, content).signature!);
  const authorship = { author: encodeKey(signer.publicKey), signature };
  await post({ transactions: [{ id: 'signed', text: 'x', ...authorship }] });
  expect(JSON.stringify(await get('/transactions/signed?payload'))).toContain(signature);
});

test('an item with a key is signed under the id of its new version', async () => {
  const signer = nodeCrypto.createSigner(new Uint8Array(32).fill(8));
  const channelId = asHash(fromHex((await get('')).channelId));
  const content = { id: parseTxId('signed-key@1'), payload: utf8('{"eventId":"a"}') };
  const signature = toHex(signTransaction(nodeCrypto, signer, channelId, content).signature!);
  const authorship = { author: encodeKey(signer.publicKey), signature };
  const item = { key: 'signed-key', after: 0, text: '{"eventId":"a"}' };
  const headers = { 'Cairn-Author': authorship.author, 'Cairn-Signature': signature };
  expect((await post({ transactions: [item] }, { headers })).json.error.message).toContain(
    'its own "author" and "signature" fields',
  );
  expect((await post({ transactions: [{ ...item, ...authorship }] })).status).toBe(200);
  expect((await get('/keys/signed-key')).entries).toMatchObject([{ version: 1, ...authorship }]);
});

describe.each(['batches', 'atomic-batches'])('repeated field names in POST /%s', (route) => {
  const send = (body: string) => fetchJson(url(`mychannel/${route}`), { method: 'POST', body });
  const last = '"id":"never","text":"x"';

  test.each([
    ['merged items', `[{"id":"a","text":"x"},{"id":"b","text":"x",${last}}]`, 'transactions.1: '],
    ['an escaped name', `[{"\\u0069d" : "b",${last}}]`, 'repeats the field "id"'],
    ['a replaced object', `[{"text":{"a":1},${last}}]`, 'repeats the field "text"'],
    ['two arrays', `[{"id":"a","text":"x"}],"transactions":[{${last}}]`, 'in one array'],
    ['a huge first array', `[${'{},'.repeat(300_000)}{}],"transactions":[{${last}}]`, 'repeats'],
  ])('a body with %s is rejected, and commits nothing', async (_, rest, message) => {
    const { status, json } = await send(`{"transactions":${rest}}`);
    expect([status, json.error.message]).toEqual([400, expect.stringContaining(message)]);
    expect((await get('/transactions/never')).state).toBe('unknown');
  });

  test('names inside a payload, and a repetition that loses nothing, are accepted', async () => {
    const text = JSON.stringify(`{"id":1,"id":2}}${'"\\'.repeat(100_000)}`);
    await send(`{"transactions":[{"id":"${route}","id":"${route}","text":${text}}]}`);
    expect((await get(`/transactions/${route}`)).state).toBe('committed');
  });
});

const valid = { id: 'never', text: 'x' };
const withItem = (item: object) => ({ transactions: [valid, item] });

test.each<[string, object, Parameters<typeof post>[1]]>([
  ['an unknown parameter', { transactions: [valid] }, { query: '?t=1' }],
  ['an Idempotency-Key', { transactions: [valid] }, { headers: { 'Idempotency-Key': 'a' } }],
  ['a signature header', { transactions: [valid] }, { headers: { 'Cairn-Signature': '00' } }],
  ['an unknown field', { transactions: [valid], dryRun: true }, {}],
  ['an unknown field in an item', withItem({ id: 'b', text: 'x', version: 1 }), {}],
  ['an item without an id', withItem({ text: 'x' }), {}],
  ['a key without after', withItem({ key: 'k', text: 'x' }), {}],
  ['an author without a signature', withItem({ id: 'b', text: 'x', author: 'U' }), {}],
  ['a repeated id', withItem(valid), {}],
  ['no items', { transactions: [] }, {}],
])('a request with %s is rejected, and commits nothing', async (_, body, options) => {
  expect((await post(body, options)).status).toBe(400);
  expect((await get('/transactions/never')).state).toBe('unknown');
});

test('the outcome is unknown if no orderer serves the channel', async () => {
  expect((await post(transfer('pay-1', 0), { channel: 'nowhere' })).json.error).toMatchObject({
    code: 'OUTCOME_UNKNOWN',
    cause: 'CHANNEL_NOT_FOUND',
  });
});
