import { once } from 'node:events';
import { readFileSync } from 'node:fs';
import { request as httpRequest } from 'node:http';
import { connect } from 'node:net';
import { schemas } from '@cairn/gateway';
import { decodeBlock, orThrow, toHex } from '@cairn/ledger';
import { nodeCrypto } from '@cairn/platform';
import { until } from '@cairn/test/support/until';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { fetchJson, type Json } from './support/fetch-json.ts';
import { RunningCluster } from './support/running-cluster.ts';
import { readEvents } from './support/server-sent-events.ts';

const {
  blockReplySchema,
  channelsSchema,
  clusterSchema,
  eventSchema,
  infoSchema,
  pageSchema,
  receiptSchema,
  rejectionSchema,
  transactionReplySchema,
} = schemas;

// orderer1 to 3 order `mychannel`. Only orderer1 orders `alone`, but every gateway serves it.
const names = ['orderer1', 'orderer2', 'orderer3'];
let cluster: RunningCluster;

beforeAll(async () => {
  cluster = await RunningCluster.start({
    orderers: 3,
    channels: { mychannel: names, alone: ['orderer1'] },
    batch: { maxTransactions: 500, maxTransactionBytes: 4096 },
  });
});
afterAll(() => cluster.end());

const door = (path: string, orderer = 'orderer2') => `${cluster.door(orderer)}/v1${path}`;
const channel = (path = '', name = 'mychannel') => door(`/channels/${name}${path}`);

const get = (url: string, headers: Record<string, string> = {}) => fetchJson(url, { headers });

function submit(
  payload: string | Uint8Array<ArrayBuffer>,
  headers: Record<string, string> = {},
  url?: string,
) {
  const target = url ?? channel('/transactions');
  return fetchJson(target, { method: 'POST', body: payload, headers });
}

/** Uses chunked encoding, as clients do for bodies of unknown length. */
function submitInParts(parts: readonly Buffer[]): Promise<number> {
  return new Promise((resolve, reject) => {
    const url = new URL(channel('/transactions'));
    const request = httpRequest(url, { method: 'POST' }, (response) => {
      response.resume();
      resolve(response.statusCode ?? 0);
    });
    request.on('error', reject);
    for (const part of parts) request.write(part);
    request.end();
  });
}

/** Expects an error body whose status matches the HTTP status. */
function expectRejected(response: { status: number; json: Json }, status: number, code: string) {
  expect(rejectionSchema.parse(response.json).error.code).toBe(code);
  expect(response.status).toBe(status);
  expect(response.json.status).toBe(status);
}

describe('submitting over HTTP', () => {
  test('returns a receipt from any orderer, leader or follower', async () => {
    for (const name of names) {
      const response = await submit(
        `from ${name}`,
        {},
        door('/channels/mychannel/transactions', name),
      );
      expect(response.status).toBe(200);
      expect(receiptSchema.parse(response.json).duplicate).toBe(false);
    }
  });

  test('works for a channel of which the receiving orderer is not a member', async () => {
    const response = await submit('x', {}, channel('/transactions', 'alone'));
    expect(response.json).toMatchObject({ status: 200, channel: 'alone' });
  });

  test('deduplicates by Idempotency-Key, and returns 409 for a different payload', async () => {
    const first = await submit('same', { 'Idempotency-Key': 'payment-17' });
    const again = await submit('same', { 'Idempotency-Key': 'payment-17' });
    expect(again.json).toEqual({ ...first.json, duplicate: true });
    expectRejected(await submit('other', { 'Idempotency-Key': 'payment-17' }), 409, 'ID_CONFLICT');
  });

  test('keeps every byte of the payload', async () => {
    const payload = Uint8Array.from({ length: 256 }, (_, at) => at);
    const { json } = await submit(payload);
    const block = (await get(channel(`/blocks/${json.block}`))).json;
    expect(block.block.transactions[json.index].payload).toBe(
      Buffer.from(payload).toString('base64'),
    );
  });

  test('rejects each kind of invalid request with its own code', async () => {
    expectRejected(await submit(''), 400, 'EMPTY_TRANSACTION');
    expectRejected(await submit('x', { 'Idempotency-Key': 'two words' }), 400, 'BAD_ID');
    expectRejected(await submit('x', { 'Idempotency-Key': '' }), 400, 'BAD_ID');
    expectRejected(await submit('x', { 'Idempotency-Key': 'a'.repeat(65) }), 400, 'BAD_ID');
    expectRejected(await submit('x', { 'Idempotency-Key': 'config-3' }), 400, 'RESERVED_ID');
    expectRejected(await submit('x', { 'Cairn-Timeout-Ms': 'soon' }), 400, 'BAD_HEADER');
    expectRejected(await submit('x', { 'Cairn-Author': 'U' }), 400, 'BAD_HEADER');
    expectRejected(await submit('x'.repeat(5000)), 413, 'TRANSACTION_TOO_LARGE');
    expectRejected(await submit('x'.repeat(2_000_000)), 413, 'TRANSACTION_TOO_LARGE');
  });

  test('rejects unknown and invalid channel names with 404', async () => {
    for (const name of ['nowhere', 'my.channel', '*', '%3E', 'UPPER', 'submit']) {
      const response = await submit('x', {}, channel('/transactions', name));
      expectRejected(response, 404, 'CHANNEL_NOT_FOUND');
    }
  });

  test('accepts a body of unknown length, up to the limit', async () => {
    expect(await submitInParts([Buffer.from('two '), Buffer.from('parts')])).toBe(200);
    const part = Buffer.alloc(64 * 1024);
    expect(await submitInParts(Array.from({ length: 20 }, () => part))).toBe(413);
  });

  test('ignores an aborted upload', async () => {
    const { port } = new URL(cluster.door('orderer2'));
    const socket = connect(Number(port), '127.0.0.1');
    const head = 'POST /v1/channels/mychannel/transactions HTTP/1.1\r\nHost: localhost';
    // The server closes its side only after it has read the incomplete request.
    socket.end(`${head}\r\nContent-Length: 100\r\n\r\nhalf`);
    await once(socket.resume(), 'close');
    expect((await submit('whole')).status).toBe(200);
    expect(readFileSync(cluster.logFile('orderer2'), 'utf8')).not.toContain('INTERNAL');
  });

  test('rejects a cross-origin request from a browser', async () => {
    const response = await submit('x', { Origin: 'https://elsewhere.example' });
    expectRejected(response, 403, 'NOT_ALLOWED');
    expect((await submit('x', { Origin: cluster.door('orderer2') })).status).toBe(200);
  });
});

describe('reading blocks over HTTP', () => {
  test('returns JSON for a block number or a name', async () => {
    const height = (await get(channel())).json.height;
    const newest = await get(channel('/blocks/newest'));
    expect(newest.json.block.number).toBeGreaterThanOrEqual(height - 1);
    for (const name of ['0', 'oldest', 'config']) {
      const { json } = await get(channel(`/blocks/${name}`));
      expect(blockReplySchema.parse(json).block).toMatchObject({ number: 0, kind: 'config' });
    }
  });

  test('returns the canonical bytes on request', async () => {
    const response = await fetch(channel('/blocks/1'), {
      headers: { Accept: 'application/octet-stream' },
    });
    expect(response.headers.get('content-type')).toBe('application/octet-stream');
    const block = orThrow(decodeBlock(nodeCrypto, new Uint8Array(await response.arrayBuffer())));
    const { json } = await get(channel('/blocks/1'), { Accept: 'text/html, */*;q=0.1' });
    expect(toHex(block.hash)).toBe(json.block.hash);
  });

  test('allows caching, but requires caches to revalidate', async () => {
    const { channelId } = (await get(channel())).json;
    const cachingOf = async (path: string) => {
      const { status, response } = await get(channel(path));
      expect(status).toBe(200);
      return response.headers.get('cache-control');
    };
    for (const path of ['/blocks/1', `/blocks/1?channelId=${channelId}`, '/blocks/oldest']) {
      expect(await cachingOf(path)).toBe('no-cache');
    }
    const other = await get(channel(`/blocks/1?channelId=${'0'.repeat(64)}`));
    expectRejected(other, 404, 'CHANNEL_NOT_FOUND');
    expect(other.json.error.message).toContain(channelId);
    expectRejected(await get(channel('/blocks/1?channelId=x')), 400, 'MALFORMED_REQUEST');
  });

  test('uses an ETag to avoid resending a block', async () => {
    const { response, json } = await get(channel('/blocks/1'));
    const tag = response.headers.get('etag') ?? '';
    expect(tag).toContain(json.block.hash);
    const again = await fetch(channel('/blocks/1'), {
      headers: { 'If-None-Match': `"a", ${tag}` },
    });
    expect(again.status).toBe(304);
    expect(again.headers.get('etag')).toBe(tag);
    expect(await again.text()).toBe('');
    const bytes = await fetch(channel('/blocks/1'), {
      headers: { Accept: 'application/octet-stream', 'If-None-Match': tag },
    });
    expect(bytes.status).toBe(200);
    expect(bytes.headers.get('etag')).not.toBe(tag);
  });

  test('returns 404 with the height for a missing block, and 400 for an invalid reference', async () => {
    const { height } = (await get(channel())).json;
    const beyond = await get(channel(`/blocks/${height + 10_000}`));
    expectRejected(beyond, 404, 'BLOCK_NOT_FOUND');
    expect(beyond.json.error.height).toBeGreaterThanOrEqual(height);
    const near = await get(channel(`/blocks/${height + 5}`), { 'Cairn-Wait-Ms': '50' });
    expectRejected(near, 404, 'BLOCK_NOT_FOUND');
    for (const name of ['latest', '-1', '1.5', '01', '99999999999999999999']) {
      expectRejected(await get(channel(`/blocks/${name}`)), 400, 'BAD_NUMBER');
    }
    expectRejected(await get(channel('/blocks/0', 'nowhere')), 404, 'CHANNEL_NOT_FOUND');
    expectRejected(await get(channel('/blocks/0'), { 'Cairn-Wait-Ms': 'x' }), 400, 'BAD_HEADER');
  });

  test('waits for the next block', async () => {
    const { height } = (await get(channel())).json;
    const coming = get(channel(`/blocks/${height}`), { 'Cairn-Wait-Ms': '5000' });
    await submit('makes it');
    expect((await coming).json.block.number).toBe(height);
  });

  test('returns consecutive pages', async () => {
    while ((await get(channel())).json.height < 12) await submit('one more');
    const { height } = (await get(channel())).json;
    const page = (await get(channel('/blocks?from=2&to=10'))).json;
    expect(pageSchema.parse(page).next).toBe(null);
    expect(page.blocks.map(({ number }: Json) => number)).toEqual([2, 3, 4, 5, 6, 7, 8, 9, 10]);
    const all = (await get(channel('/blocks'))).json;
    expect(all.blocks).toHaveLength(Math.min(height, 100));
    expect((await get(channel(`/blocks?from=${height - 1}&to=${height + 900}`))).json.next).toBe(
      null,
    );
    expectRejected(await get(channel('/blocks?from=5&to=4')), 400, 'MALFORMED_REQUEST');
    expectRejected(await get(channel('/blocks?from=x')), 400, 'BAD_NUMBER');
    expectRejected(await get(channel(`/blocks?from=${height + 900}`)), 404, 'BLOCK_NOT_FOUND');
  });
});

describe('a block whose JSON is larger than a NATS message', () => {
  test("is still served as JSON, with its proposer's name", async () => {
    const big = await RunningCluster.start({
      orderers: 1,
      channels: { big: ['orderer1'] },
      configuration: 'max_payload: 700000',
      batch: { maxTransactions: 5000, preferredBytes: 600 * 1024, maxTransactionBytes: 610 * 1024 },
    });
    try {
      const url = `${big.door('orderer1')}/v1/channels/big`;
      const first = await submit('x'.repeat(600 * 1024), {}, `${url}/transactions`);
      expect(first.status).toBe(200);
      const inBytes = await fetch(`${url}/blocks/1`, {
        headers: { Accept: 'application/octet-stream' },
      });
      expect((await inBytes.arrayBuffer()).byteLength).toBeGreaterThan(600 * 1024);
      const { json } = await get(`${url}/blocks/1`);
      expect(JSON.stringify(json).length).toBeGreaterThan(700_000);
      expect(blockReplySchema.parse(json).block.proposer).toBe('orderer1');
      expect((await get(`${url}/blocks?from=0&to=1`)).json.blocks[1]).toEqual(json.block);
    } finally {
      await big.end();
    }
  });
});

describe('queries over HTTP return', () => {
  test('the channels of the entire cluster', async () => {
    const { json } = await get(door('/channels'));
    const { channels } = channelsSchema.parse(json);
    expect(channels.map((each) => each.channel)).toEqual(['alone', 'mychannel']);
  });

  test('one channel, as the info endpoint does', async () => {
    const { status, json } = await get(channel());
    expect(status).toBe(200);
    expect(names).toContain(infoSchema.parse(json).leader);
    expectRejected(await get(channel('', 'nowhere')), 404, 'CHANNEL_NOT_FOUND');
  });

  test('the state of the cluster', async () => {
    const { json } = await get(door('/cluster'));
    const status = clusterSchema.parse(json);
    expect(status.orderers).toMatchObject(names.map((name) => ({ name, up: true })));
    const mychannel = status.channels.find((each) => each.channel === 'mychannel');
    expect(mychannel).toMatchObject({ voters: 3, up: 3, quorum: 2, problems: [] });
    expect(mychannel?.members.filter(({ state }) => state === 'leader')).toHaveLength(1);
  });

  test("a transaction's position, for any valid id", async () => {
    for (const id of ['plain', 'a/b', 'a%b', 'a%2Fb', 'a?b#c', '"\\', '~'.repeat(64)]) {
      const receipt = (await submit('y', { 'Idempotency-Key': id })).json;
      const reply = async () => {
        const { json } = await get(channel(`/transactions/${encodeURIComponent(id)}`));
        return transactionReplySchema.parse(json);
      };
      // A majority has the transaction, but the queried orderer may not have it yet.
      const position = { id, state: 'committed', block: receipt.block };
      await expect.poll(reply, { timeout: 5_000 }).toMatchObject(position);
    }
    expect((await get(channel('/transactions/never'))).json.state).toBe('unknown');
    expectRejected(await get(channel('/transactions/two%20words')), 400, 'BAD_ID');
    expectRejected(await get(channel('/transactions/x', 'nowhere')), 404, 'CHANNEL_NOT_FOUND');
  });
});

describe('following a channel over HTTP', () => {
  test('sends each new block as an event, and ends when the reader disconnects', async () => {
    const reader = await readEvents(channel('/events'));
    expect(reader.response.headers.get('content-type')).toContain('text/event-stream');
    const receipts = [(await submit('e1')).json, (await submit('e2')).json];
    const events = await reader.take(2);
    expect(events.map(({ id }) => Number(id))).toEqual(receipts.map(({ block }) => block));
    expect(events[0]!.event).toBe('block');
    expect(eventSchema.parse(JSON.parse(events[0]!.data)).block.number).toBe(receipts[0].block);
    reader.close();
  });

  test('resumes after Last-Event-ID without skipping a block', async () => {
    const { height } = (await get(channel())).json;
    const reader = await readEvents(channel('/events'), { 'Last-Event-ID': '0' });
    const events = await reader.take(height - 1);
    expect(events.map(({ id }) => Number(id))).toEqual(
      Array.from({ length: height - 1 }, (_, at) => at + 1),
    );
    reader.close();
  });

  test('rejects an unknown channel or an invalid header before the stream starts', async () => {
    expectRejected(await get(channel('/events', 'nowhere')), 404, 'CHANNEL_NOT_FOUND');
    const response = await get(channel('/events'), { 'Last-Event-ID': 'yesterday' });
    expectRejected(response, 400, 'BAD_HEADER');
  });
});

describe('the remaining REST API', () => {
  test('returns a JSON 404 that explains where to look', async () => {
    const response = await get(`${cluster.door('orderer1')}/v2/nothing`);
    expectRejected(response, 404, 'NOT_FOUND');
    expect(response.json.error.message).toContain('/openapi.json');
  });

  test('returns 405 for an unsupported method', async () => {
    const response = await fetch(channel('/blocks/0'), { method: 'DELETE' });
    expect(response.status).toBe(405);
    expect(response.headers.get('allow')).toBe('GET, HEAD, OPTIONS');
    expect(await response.json()).toMatchObject({ error: { code: 'METHOD_NOT_ALLOWED' } });
  });

  test('responds to HEAD without a body, and OPTIONS with the allowed methods', async () => {
    const head = await fetch(channel('/blocks/0'), { method: 'HEAD' });
    expect(head.status).toBe(200);
    expect(head.headers.get('etag')).not.toBe(null);
    expect(await head.text()).toBe('');
    const options = await fetch(channel('/transactions'), { method: 'OPTIONS' });
    expect(options.status).toBe(204);
    expect(options.headers.get('allow')).toBe('POST, GET, HEAD, OPTIONS');
  });

  test('describes every route in /openapi.json', async () => {
    const { json } = await get(`${cluster.door('orderer1')}/openapi.json`);
    expect(json.openapi).toBe('3.1.0');
    expect(Object.keys(json.paths).sort()).toEqual([
      '/v1/channels',
      '/v1/channels/{channel}',
      '/v1/channels/{channel}/atomic-batches',
      '/v1/channels/{channel}/batches',
      '/v1/channels/{channel}/blocks',
      '/v1/channels/{channel}/blocks/{block}',
      '/v1/channels/{channel}/events',
      '/v1/channels/{channel}/keys/{key}',
      '/v1/channels/{channel}/live',
      '/v1/channels/{channel}/log/{channelId}/checkpoint',
      '/v1/channels/{channel}/log/{channelId}/handover/{block}',
      '/v1/channels/{channel}/log/{channelId}/proof/{block}',
      '/v1/channels/{channel}/log/{channelId}/tile/{tile}',
      '/v1/channels/{channel}/log/{channelId}/update/{size}',
      '/v1/channels/{channel}/proof',
      '/v1/channels/{channel}/raw-blocks/{block}',
      '/v1/channels/{channel}/raw-transactions',
      '/v1/channels/{channel}/status',
      '/v1/channels/{channel}/transaction-events',
      '/v1/channels/{channel}/transactions',
      '/v1/channels/{channel}/transactions/{id}',
      '/v1/channels/{channel}/transactions/{id}/proof',
      '/v1/cluster',
      '/v1/whoami',
    ]);
    const { parameters } = json.paths['/v1/channels/{channel}/transactions'].post;
    expect(parameters.find((each: Json) => each.name === 'channel').required).toBe(true);
    expect(parameters.find((each: Json) => each.name === 'Idempotency-Key').required).toBe(false);
  });

  test('has a page at / that lists the routes', async () => {
    const text = await (await fetch(cluster.door('orderer1'))).text();
    expect(text).toContain('/v1/channels/{channel}/transactions');
  });
});

describe('without a leader', () => {
  test('retries survive a graceful stop, and get 503 NO_LEADER without a quorum', async () => {
    const leader = (await get(channel())).json.leader as string;
    const others = names.filter((name) => name !== leader);
    const url = door('/channels/mychannel/transactions', others[0]!);
    const stopping = cluster.stopOrderer(leader);
    await Promise.all(
      Array.from({ length: 20 }, (_, at) =>
        until('the submission succeeds', async () => {
          const response = await submit(`during ${at}`, { 'Idempotency-Key': `during-${at}` }, url);
          if (response.status === 503) expect(response.json.error.retryable).toBe(true);
          else expect(response.status).toBe(200);
          return response.status === 200;
        }),
      ),
    );
    await stopping;
    await cluster.stopOrderer(others[1]!);
    await until('NO_LEADER is reported', async () => {
      const response = await submit('none', { 'Cairn-Timeout-Ms': '300' }, url);
      return response.status === 503 && response.json.error.code === 'NO_LEADER';
    });
    expect((await get(door('/channels/mychannel/blocks/0', others[0]!))).status).toBe(200);
  });
});
