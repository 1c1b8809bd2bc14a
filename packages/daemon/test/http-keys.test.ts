import { readFileSync } from 'node:fs';
import { historySchema, keyReceiptSchema, schemas } from '@cairn/gateway';
import { asHash, encodeKey, fromHex, parseTxId, signTransaction, toHex, utf8 } from '@cairn/ledger';
import { nodeCrypto } from '@cairn/platform';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { fetchJson } from './support/fetch-json.ts';
import { RunningCluster } from './support/running-cluster.ts';

const { pageSchema, transactionReplySchema } = schemas;

let cluster: RunningCluster;
beforeAll(async () => {
  const mychannel = ['orderer1', 'orderer2', 'orderer3'];
  cluster = await RunningCluster.start({ orderers: 3, channels: { mychannel } });
});
afterAll(() => cluster.end());

const url = (path: string) => `${cluster.door('orderer2')}/v1/channels/mychannel${path}`;
const get = (path: string, headers = {}) => fetchJson(url(path), { headers });
const post = (path: string, body: string, headers = {}) =>
  fetchJson(url(path), { method: 'POST', body, headers });
const event = (eventId: string) => JSON.stringify({ eventId });
const rejected = (status: number, code: string) => ({ status, json: { error: { code } } });

describe('a key', () => {
  test('accepts one append per version, and treats a repeat of that append as a duplicate', async () => {
    const first = await post('/keys/account:1?after=0', event('a'));
    expect(keyReceiptSchema.parse(first.json)).toMatchObject({ id: 'account:1@1', version: 1 });
    expect((await post('/keys/account:1?after=0', event('a'))).json).toMatchObject({
      duplicate: true,
    });
    for (const after of [0, 2]) {
      const response = await post(`/keys/account:1?after=${after}`, event('b'));
      expect(response).toMatchObject(rejected(409, 'VERSION_CONFLICT'));
    }
  });

  test('rejects a parameter with conflicting values, and commits nothing', async () => {
    for (const path of ['/keys/twice?after=0&after=1', '/transactions?id=twice@1&id=other']) {
      expect(await post(path, event('a'))).toMatchObject(rejected(400, 'MALFORMED_REQUEST'));
    }
    expect((await post('/keys/twice?after=0&after=0', event('b'))).status).toBe(200);
  });

  test('returns its history in pages, and its newest version on request', async () => {
    const read = async (query: string) => {
      const { entries, next } = historySchema.parse((await get(`/keys/account-2${query}`)).json);
      return [entries.map(({ version }) => version), next];
    };
    expect([await read(''), await read('?newest')]).toEqual([
      [[], null],
      [[], null],
    ]);
    for (const after of [0, 1, 2]) await post(`/keys/account-2?after=${after}`, event(`e${after}`));
    expect(await read('')).toEqual([[1, 2, 3], null]);
    expect(await read('?limit=2')).toEqual([[1, 2], 2]);
    expect(await read('?limit=2&after=2')).toEqual([[3], null]);
    expect(await read('?newest')).toEqual([[3], null]);
    expect(await read('?newest=true&after=3')).toEqual([[], null]);
    expect(await read('?reverse&limit=2')).toEqual([[3, 2], 2]);
    expect(await read('?reverse&limit=2&before=2')).toEqual([[1], null]);
    expect(await read('?since=1971-01-01T00:00:00Z')).toEqual([[1, 2, 3], null]);
    expect(await read('?newest&before=3')).toEqual([[2], null]);
    const { entries } = historySchema.parse((await get('/keys/account-2')).json);
    const { timestamp, timestampMs } = entries[2]!;
    const older = entries.filter((entry) => entry.timestampMs < timestampMs).length;
    expect(await read(`?until=${timestamp}`)).toEqual([[1, 2, 3].slice(0, older), null]);
    expect(await read(`?since=${timestampMs}`)).toEqual([[1, 2, 3].slice(older), null]);
  });

  test('accepts a signed append', async () => {
    const signer = nodeCrypto.createSigner(new Uint8Array(32).fill(7));
    const channelId = asHash(fromHex((await get('')).json.channelId));
    const plain = { id: parseTxId('signed@1'), payload: utf8(event('a')) };
    const signature = toHex(signTransaction(nodeCrypto, signer, channelId, plain).signature!);
    const author = encodeKey(signer.publicKey);
    await post('/keys/signed?after=0', event('a'), {
      'Cairn-Author': author,
      'Cairn-Signature': signature,
    });
    expect((await get('/keys/signed')).json.entries).toMatchObject([{ author, signature }]);
  });

  test('rejects an invalid append before it orders anything', async () => {
    const malformed = rejected(400, 'MALFORMED_REQUEST');
    for (const query of ['', '?after=', '?after=-1', '?after=1e3']) {
      expect(await post(`/keys/account-3${query}`, event('a'))).toMatchObject(malformed);
    }
    expect(await post('/keys/account-3?after=0', 'pay 5')).toMatchObject(malformed);
    expect(await post('/keys/a@1?after=0', event('a'))).toMatchObject(rejected(400, 'BAD_ID'));
    const withId = await post('/keys/account-3?after=0', event('a'), { 'Idempotency-Key': 'a' });
    expect(withId).toMatchObject(rejected(400, 'BAD_HEADER'));
    expect(await post('/transactions?id=account-3@1&after=0', event('a'))).toMatchObject(malformed);
    expect((await get('/keys/account-3')).json.entries).toEqual([]);
  });
});

test('a lookup includes the payload and time on request', async () => {
  const { timestampMs } = (await post('/transactions?id=payment-17', 'pay 5')).json;
  const found = transactionReplySchema.parse((await get('/transactions/payment-17?payload')).json);
  expect(found).toMatchObject({ state: 'committed', payload: btoa('pay 5'), timestampMs });
  expect((await get('/transactions/payment-17')).json).not.toHaveProperty('payload');
  expect((await get('/transactions?id=none&payload=true')).json).toMatchObject({
    state: 'unknown',
  });
});

describe('a page of blocks', () => {
  const read = async (query: string) => pageSchema.parse((await get(`/blocks?${query}`)).json);

  test('is selected by time', async () => {
    for (let at = 0; at < 6; at++) await post('/transactions', `payment ${at}`);
    const { blocks } = await read('');
    const [since, until] = [blocks.at(-5)!, blocks.at(-2)!];
    const expected = blocks
      .filter(
        ({ timestampMs }) => timestampMs >= since.timestampMs && timestampMs < until.timestampMs,
      )
      .map(({ number }) => number);
    const range = `since=${since.timestamp.replace('Z', '+00:00')}&until=${until.timestampMs}`;
    const found: number[] = [];
    for (let from: number | null = 0; from !== null;) {
      const page = await read(`${range}&limit=2&from=${from}`);
      found.push(...page.blocks.map(({ number }) => number));
      from = page.next;
    }
    expect(found).toEqual(expected);
    const empty = { status: 200, blocks: [], next: null };
    expect(await read('since=2999-01-01T00:00:00Z')).toEqual({ ...empty, complete: false });
    expect(await read('until=0')).toEqual({ ...empty, complete: true });
  });

  test('is complete only if no block can be added to the range', async () => {
    for (let at = 0; at < 2; at++) await post('/transactions', `payment ${at}`);
    const { number, timestampMs } = (await read('')).blocks.at(-1)!;
    const expected = {
      '': false,
      [`until=${timestampMs}`]: true,
      [`since=0&until=${timestampMs + 1}`]: false,
      [`until=${timestampMs}&limit=1`]: false,
      [`to=${number}`]: true,
      [`to=${number + 1}`]: false,
      [`since=${timestampMs + 1}&to=${number}`]: true,
      [`since=${timestampMs + 1}&to=${number + 1}`]: false,
    };
    for (const [query, complete] of Object.entries(expected)) {
      expect((await read(query)).complete, query).toBe(complete);
    }
  });

  test.each([
    '/blocks?since=2026-12-24',
    '/blocks?since=2026-12-24T18:00:00',
    '/blocks?since=1766530800',
    '/blocks?since=2026-12-24T00:00:00Z&until=0',
    '/blocks?limit=0',
    '/blocks?kind=data',
    '/blocks?type=data',
    '/blocks?$top=2',
    '/keys/account-2?newest&asOf=0',
    '/blocks?snice=0',
    '/events?since=0',
    '/keys/account-2?until=2026-12-24',
    '/keys/account-2?since=2026-12-24T00:00:00Z&until=0',
    '/keys/account-2?before=0',
    '/keys/account-2?reverse=1',
    '/keys/account-2?order=desc',
    '/keys/account-2?from=1',
  ])('is not returned for %s', async (path) => {
    expect(await get(path)).toMatchObject(rejected(400, 'MALFORMED_REQUEST'));
  });

  test('ignores cache busters, and lists them in a header', async () => {
    const { status, headers } = await fetch(url('/blocks?to=0&t=1&_=2&nonce=3&a%0Ab&order=asc'));
    expect(status).toBe(200);
    expect(headers.get('Cairn-Ignored-Parameters')).toBe('t, _, nonce, a%0Ab, order');
  });

  test.each(['/blocks?from=9000', '/blocks?since=0&from=9000', '/blocks/9000'])(
    'beyond the latest block gets a retryable error: %s',
    async (path) => {
      const error = { code: 'BLOCK_NOT_FOUND', retryable: true, retryAfterMs: 1_000 };
      expect(await get(path, { 'Cairn-Wait-Ms': '0' })).toMatchObject({
        status: 404,
        json: { error },
      });
    },
  );
});

test('an invalid id gets advice written for HTTP clients, whether it is submitted alone or in a batch', async () => {
  const batch = JSON.stringify({ transactions: [{ id: 'payment 18', text: 'x' }] });
  const [outcome] = (await post('/batches', batch)).json.outcomes;
  const { json } = await post('/transactions', 'x', { 'Idempotency-Key': 'payment 18' });
  expect(json.error.message).toMatch(/\. Use a UUID, [^`]*$/);
  expect(outcome.error).toEqual(json.error);
  const page = readFileSync(new URL('../../../docs/reference/http.md', import.meta.url), 'utf8');
  expect(page).toContain(JSON.stringify(outcome.error));
});

test('a write is rejected if it has a signature or condition that the route would otherwise ignore', async () => {
  const batch = JSON.stringify({ transactions: [{ id: 'dropped-1', text: 'x' }] });
  for (const name of ['Cairn-Author', 'Cairn-Signature']) {
    const reply = await post('/batches', batch, { [name]: '00' });
    expect(reply).toMatchObject(rejected(400, 'BAD_HEADER'));
  }
  for (const name of ['ifNotExists', 'expectedHeight']) {
    const reply = await post(`/transactions?id=dropped-1&${name}=1`, 'x');
    expect(reply).toMatchObject(rejected(400, 'MALFORMED_REQUEST'));
  }
  expect((await get('/transactions/dropped-1')).json.state).toBe('unknown');
});

test('/openapi.json names its schemas, and describes every body', async () => {
  const { json } = await fetchJson(`${cluster.door('orderer1')}/openapi.json`);
  const text = JSON.stringify(json);
  const referenced = [...text.matchAll(/"\$ref":"#\/components\/schemas\/(\w+)"/g)].map(
    ([, name]) => name,
  );
  expect(referenced).toEqual(expect.arrayContaining(['Receipt', 'Block', 'KeyEntry', 'Batch']));
  expect(Object.keys(json.components.schemas)).toEqual(expect.arrayContaining(referenced));
  expect(text).not.toMatch(/"(application|text)\/[\w-]+":\{\}/);
  const { content } = json.paths['/v1/channels/{channel}/raw-blocks/{block}'].get.responses[200];
  expect(content['application/octet-stream'].schema).toEqual({ type: 'string', format: 'binary' });
});

test('a read evaluates If-Match before If-None-Match', async () => {
  const tag = (await fetch(url('/blocks/0'))).headers.get('ETag')!;
  const cases: [path: string, headers: Record<string, string>, status: number][] = [
    ['/blocks/0', { 'If-Match': tag }, 200],
    ['/blocks/0', { 'If-Match': `"other", ${tag}` }, 200],
    ['/blocks/0', { 'If-Match': '*' }, 200],
    ['/blocks/0', { 'If-Match': `W/${tag}` }, 412],
    ['/blocks/0', { 'If-Match': tag, Accept: 'application/octet-stream' }, 412],
    ['/blocks/0', { 'If-Match': tag, 'If-None-Match': tag }, 304],
    ['/blocks/0', { 'If-Match': '"other"', 'If-None-Match': tag }, 412],
    ['/blocks/9000', { 'If-Match': tag }, 404],
    ['', { 'If-Match': '*' }, 200],
    ['/events', { 'If-Match': tag }, 412],
  ];
  for (const [path, headers, status] of cases) {
    const response = await fetch(url(path), { headers });
    expect([path, headers, response.status]).toEqual([path, headers, status]);
  }
  const { json } = await fetchJson(`${cluster.door('orderer1')}/openapi.json`);
  const { responses } = json.paths['/v1/channels/{channel}/blocks/{block}'].get;
  expect(Object.keys(responses)).toEqual(expect.arrayContaining(['304', '412']));
});

test('an event stream resumes from the last event id that an EventSource polyfill sends in the query', async () => {
  await post('/transactions', 'pay 5');
  const { height } = (await get('')).json;
  const events = await (await fetch(url(`/live?once=true&lastEventId=${height - 2}`))).text();
  expect(events).toContain(`"number":${height - 1}`);
});

test('conflicting channel ids are rejected', async () => {
  const { channelId } = (await get('')).json;
  const other = { 'Cairn-Channel-Id': 'ab'.repeat(32) };
  const response = await post(`/transactions?channelId=${channelId}`, 'pay 5', other);
  expect(response).toMatchObject(rejected(400, 'MALFORMED_REQUEST'));
});
