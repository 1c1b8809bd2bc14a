/**
 * Tests every REST route with plain HTTP, on the leader and a follower, including invalid input.
 */
import { checkProof, orThrow } from '@cairn/ledger';
import { nodeCrypto } from '@cairn/platform';
import type { InfoReply } from '@cairn/transport';
import { afterAll, beforeAll, beforeEach, describe, expect, test } from 'vitest';
import { startCluster, type TestCluster } from '../support/cluster.ts';
import { IndependentVerifier } from '../support/independent-verifier.ts';
import { until } from '../support/until.ts';

let cluster: TestCluster;
let leader: string;
let follower: string;
let channelId: string;

const channels = { mychannel: 'channel: mychannel\n', audit: 'channel: audit\n' };

beforeAll(async () => {
  cluster = await startCluster({ orderers: 3, channels });
  // An orderer that leads both channels transfers one of them within seconds.
  await until('the channels have different leaders', async () => {
    const [one, other] = await Promise.all(Object.keys(channels).map((c) => cluster.leader(c)));
    return one !== null && other !== null && one !== other;
  });
  const verifier = new IndependentVerifier();
  verifier.add(cluster.genesis());
  channelId = verifier.channelId;
});

// Leadership can move at any time, so each test looks up the current leader.
beforeEach(async () => {
  ({ leader } = await cluster.settled());
  follower = cluster.names.find((name) => name !== leader)!;
});

afterAll(() => cluster?.close());

interface Reply {
  readonly status: number;
  readonly headers: Headers;
  readonly bytes: Buffer;
  // biome-ignore lint/suspicious/noExplicitAny: what comes back is what is being tested.
  readonly json: any;
}

async function http(path: string, init: RequestInit = {}, at = follower): Promise<Reply> {
  const response = await fetch(`${cluster.place(at).http}${path}`, init);
  const bytes = Buffer.from(await response.arrayBuffer());
  const isJson = response.headers.get('content-type')?.includes('json') === true;
  const json = isJson ? JSON.parse(bytes.toString()) : null;
  return { status: response.status, headers: response.headers, bytes, json };
}

const post = (body: string, headers: Record<string, string> = {}, at = follower) =>
  http('/v1/channels/mychannel/transactions', { method: 'POST', body, headers }, at);

function expectRejection(reply: Reply, status: number, code: string): void {
  expect(reply).toMatchObject({ status, json: { status, error: { code } } });
  expect(reply.json.error.message.length).toBeGreaterThan(10);
}

describe('Submitting over HTTP', () => {
  test("to a follower returns the leader's receipt", async () => {
    const { status, json } = await post('over http', { 'Idempotency-Key': 'http-1' });
    expect(status).toBe(200);
    expect(json).toEqual({
      status: 200,
      channel: 'mychannel',
      channelId,
      id: 'http-1',
      block: expect.any(Number),
      index: 0,
      blockHash: expect.stringMatching(/^[0-9a-f]{64}$/),
      timestampMs: expect.any(Number),
      duplicate: false,
    });
    const again = await post('over http', { 'Idempotency-Key': 'http-1' }, leader);
    expect(again.json).toEqual({ ...json, duplicate: true });
  });

  test('without an idempotency key generates an id', async () => {
    expect((await post('no key')).json.id).toMatch(/^[0-9a-f]{8}-[0-9a-f]{4}-7/);
  });

  test('rejects invalid transactions with the same status as NATS', async () => {
    await post('one', { 'Idempotency-Key': 'http-2' });
    expectRejection(await post('two', { 'Idempotency-Key': 'http-2' }), 409, 'ID_CONFLICT');
    expectRejection(await post(''), 400, 'EMPTY_TRANSACTION');
    expectRejection(await post('x'.repeat(300_000)), 413, 'TRANSACTION_TOO_LARGE');
    expectRejection(await post('x'.repeat(3_000_000)), 413, 'TRANSACTION_TOO_LARGE');
    expectRejection(await post('x', { 'Idempotency-Key': 'a b' }), 400, 'BAD_ID');
    expectRejection(await post('x', { 'Idempotency-Key': 'config-9' }), 400, 'RESERVED_ID');
    expectRejection(await post('x', { 'Cairn-Timeout-Ms': 'soon' }), 400, 'BAD_HEADER');
    const nowhere = '/v1/channels/nowhere/transactions';
    expectRejection(await http(nowhere, { method: 'POST', body: 'x' }), 404, 'CHANNEL_NOT_FOUND');
  });

  test('accepts binary payloads', async () => {
    const body = Buffer.from([0, 255, 128, 13, 10, 0]);
    const path = '/v1/channels/mychannel/transactions';
    const { json } = await http(path, { method: 'POST', body });
    const block = await http(`/v1/channels/mychannel/blocks/${json.block}`);
    expect(block.json.block.transactions[0].payload).toBe(body.toString('base64'));
  });
});

describe('Submitting a batch over HTTP', () => {
  const postMany = (body: unknown, path = '/v1/channels/mychannel/batches') =>
    http(path, {
      method: 'POST',
      body: typeof body === 'string' ? body : JSON.stringify(body),
      // The timeout is long, because other tests may keep the machine busy.
      headers: { 'Cairn-Timeout-Ms': '60000' },
    });

  test('returns an outcome for each transaction, and the same outcomes when repeated', async () => {
    await post('one', { 'Idempotency-Key': 'many-taken' });
    const transactions = [
      { id: 'many-1', text: 'größer' },
      { id: 'many-taken', text: 'other' },
      { id: 'many 2', text: 'x' },
      { id: 'many-3', payload: Buffer.from([0, 255]).toString('base64') },
    ];
    const { status, json } = await postMany({ transactions });
    expect(status).toBe(200);
    const codes = json.outcomes.map(
      ({ status, error }: { status: number; error?: { code: string } }) => error?.code ?? status,
    );
    expect(codes).toEqual([200, 'ID_CONFLICT', 'BAD_ID', 200]);
    const [first, , , last] = json.outcomes;
    const read = async ({ block, index }: { block: number; index: number }) => {
      const path = `/v1/channels/mychannel/blocks/${block}`;
      return Buffer.from((await http(path)).json.block.transactions[index].payload, 'base64');
    };
    expect((await read(first)).toString()).toBe('größer');
    expect([...(await read(last))]).toEqual([0, 255]);
    const again = await postMany(`\ufeff${JSON.stringify({ transactions })}`);
    expect(again.json.outcomes[0]).toEqual({ ...first, duplicate: true });
  });

  test('accepts base64 with line breaks, and null for the unused field', async () => {
    const plain = ['wrapped', 'null'].map((id) => ({ id, text: 'pay 5 to alice' }));
    await postMany({ transactions: plain });
    const transactions = [
      { id: 'wrapped', text: null, payload: 'cGF5IDUg\r\ndG8gYWxpY2U=\n' },
      { id: 'null', text: 'pay 5 to alice', payload: null },
    ];
    const { json } = await postMany({ transactions });
    expect(json.outcomes).toMatchObject([{ duplicate: true }, { duplicate: true }]);
  });

  test('to an unknown channel returns an unknown outcome, because an earlier request may have ordered the transactions', async () => {
    const transactions = [{ id: 'many-1', text: 'x' }];
    const { json } = await postMany({ transactions }, '/v1/channels/nowhere/batches');
    expect(json.outcomes).toMatchObject([
      { id: 'many-1', error: { code: 'OUTCOME_UNKNOWN', cause: 'CHANNEL_NOT_FOUND' } },
    ]);
  });

  test.each([
    ['no JSON', 'order-17,pay', /not valid JSON: /],
    ['no transactions', { transactions: [] }, /transactions:/],
    ['one without an id', { transactions: [{ text: 'x' }] }, /0\.id: is missing/],
    ['one without a payload', { transactions: [{ id: 'a' }] }, /needs "text"/],
    ['two payloads', { transactions: [{ id: 'a', text: 'x', payload: 'eA==' }] }, /0: has both/],
    ['a number as id', { transactions: [{ id: 19, text: 'x' }] }, /0\.id: .* string, .* is number/],
    ['an object as text', { transactions: [{ id: 'a', text: {} }] }, /0\.text: .* is object/],
    ['base64url', { transactions: [{ id: 'a', payload: '-_8=' }] }, /0\.payload: .*base64url/],
    ['unpadded base64', { transactions: [{ id: 'a', payload: 'eA' }] }, /0\.payload: .*padding/],
    ['a lone surrogate', { transactions: [{ id: 'a', text: '\ud800' }] }, /0\.text: .*surrogate/],
    ['a doubly encoded list', { transactions: 'x'.repeat(3_000) }, /array, but its type is string/],
    ['a bare list', [{ id: 'a', text: 'x' }], /The body: must be a JSON object/],
    [
      'text as payload',
      { transactions: [{ id: 'a', payload: 'pay 5!' }] },
      /use "text" for plain text/,
    ],
    ['an unknown field', { transactions: [{ id: 'a', text: 'x', author: 'b' }] }, /author/],
  ])('with %s is rejected as a whole, before anything is ordered', async (_, body, sentence) => {
    const reply = await postMany(body);
    expectRejection(reply, 400, 'MALFORMED_REQUEST');
    expect(reply.json.error.message).toMatch(sentence);
  });

  test('accepts at most 2,000 transactions', async () => {
    const transactions = Array.from({ length: 2_001 }, (_, i) => ({ id: `much-${i}`, text: 'x' }));
    expectRejection(await postMany({ transactions }), 413, 'BATCH_TOO_LARGE');
    // Without the limit, each element of a long list would produce its own error.
    const numbers = { transactions: new Array(400_000).fill(1) };
    expectRejection(await postMany(numbers), 413, 'BATCH_TOO_LARGE');
    const { json } = await postMany({ transactions: transactions.slice(1) });
    expect(new Set(json.outcomes.map(({ status }: { status: number }) => status))).toEqual(
      new Set([200]),
    );
  });
});

describe('Reading over HTTP', () => {
  test('a block is the same on every orderer, as JSON and as bytes, and caches must revalidate it', async () => {
    const { block: number, blockHash } = (await post('to read')).json;
    const path = `/v1/channels/mychannel/blocks/${number}?channelId=${channelId}`;
    const first = await http(path);
    expect(first.json.block).toMatchObject({ number, hash: blockHash, channelId });
    expect(first.headers.get('cache-control')).toBe('no-cache');
    const tag = first.headers.get('etag')!;
    expect(tag).toContain(blockHash);
    expect((await http(path, { headers: { 'If-None-Match': tag } })).status).toBe(304);
    const accept = { headers: { Accept: 'application/octet-stream' } };
    const copies = await Promise.all(cluster.names.map((name) => http(path, accept, name)));
    for (const copy of copies) {
      expect(copy.headers.get('content-type')).toBe('application/octet-stream');
      expect(copy.bytes.equals(copies[0]!.bytes)).toBe(true);
    }
  });

  test('any orderer returns a transaction proof that verifies offline', async () => {
    const { id, block } = (await post('to prove')).json;
    const path = `/v1/channels/mychannel/transactions/${id}/proof`;
    const genesis = cluster.genesis();
    for (const name of cluster.names) {
      const { status, bytes } = await http(path, { headers: { 'Cairn-Wait-Ms': '5000' } }, name);
      expect(status, name).toBe(200);
      const proof = orThrow(checkProof(bytes.toString(), { crypto: nodeCrypto, genesis }));
      expect(proof).toMatchObject({ id, block, channelId });
      expect(proof.voters.length).toBeGreaterThan(1);
    }
    const log = `/v1/channels/mychannel/log/${channelId}`;
    const checkpoint = await http(`${log}/checkpoint`);
    expect(checkpoint.bytes.toString()).toMatch(new RegExp(`^cairn/mychannel/${channelId}\\n`));
    expect((await http(`${log}/tile/entries/000.p/1`)).bytes.toString('hex')).toBe(
      `0020${channelId}`,
    );
  });

  test.each(['newest', 'config'])('the %s block can be requested', async (name) => {
    const { status, json } = await http(`/v1/channels/mychannel/blocks/${name}`);
    expect(status).toBe(200);
    expect(json.block.channel).toBe('mychannel');
  });

  test('a block beyond the height returns 404 with the height, and an invalid number returns 400', async () => {
    const beyond = await http('/v1/channels/mychannel/blocks/999999');
    expectRejection(beyond, 404, 'BLOCK_NOT_FOUND');
    expect(beyond.json.height ?? beyond.json.error.height).toEqual(expect.any(Number));
    expectRejection(await http('/v1/channels/mychannel/blocks/latest'), 400, 'BAD_NUMBER');
    expectRejection(await http('/v1/channels/mychannel/blocks/-1'), 400, 'BAD_NUMBER');
  });

  test('pagination covers the whole chain', async () => {
    for (let i = 0; i < 5; i++) await post(`page ${i}`);
    const numbers: number[] = [];
    let next: number | null = 0;
    while (next !== null) {
      const { json }: Reply = await http(
        `/v1/channels/mychannel/blocks?from=${next}&to=${next + 2}`,
      );
      numbers.push(...json.blocks.map((each: { number: number }) => each.number));
      const end: Reply = await http('/v1/channels/mychannel');
      next = numbers.length < end.json.height ? numbers.length : null;
    }
    expect(numbers).toEqual(numbers.map((_, i) => i));
    expectRejection(await http('/v1/channels/mychannel/blocks?from=x'), 400, 'BAD_NUMBER');
  });

  test('a transaction, a channel, the channel list and the cluster can be read', async () => {
    const { block, index } = (await post('where', { 'Idempotency-Key': 'a/b?c' })).json;
    const one = await http(`/v1/channels/mychannel/transactions/${encodeURIComponent('a/b?c')}`);
    expect(one.json).toMatchObject({ state: 'committed', id: 'a/b?c', block, index, channelId });
    const info = await http('/v1/channels/mychannel');
    expect(info.json).toMatchObject({ channel: 'mychannel', channelId, leader });
    for (const name of cluster.names) {
      // Only the leader knows the other members' progress.
      await until(`${name} shows the members as the leader sees them`, async () => {
        const { members, height }: InfoReply = (await http('/v1/channels/mychannel', {}, name))
          .json;
        return members.every((member) => member.active && member.height === height);
      });
    }
    expectRejection(await http('/v1/channels/nowhere'), 404, 'CHANNEL_NOT_FOUND');
    const all = await http('/v1/channels');
    expect(all.json.channels.map((each: { channel: string }) => each.channel).sort()).toEqual([
      'audit',
      'mychannel',
    ]);
    const status = await http('/v1/cluster');
    expect(status.json.orderers).toHaveLength(3);
    const mine = status.json.channels.find(
      (each: { channel: string }) => each.channel === 'mychannel',
    );
    expect(mine).toMatchObject({ leader, voters: 3, up: 3, quorum: 2, problems: [] });
    const single = await http('/v1/channels/mychannel/status');
    expect(single.json).toMatchObject({ leader, verdict: 'healthy', failuresTolerated: 1 });
    expectRejection(await http('/v1/channels/nowhere/status'), 404, 'CHANNEL_NOT_FOUND');
  });

  test('events stream live, and none is skipped after Last-Event-ID', async () => {
    const { block } = (await post('before the events')).json;
    const abort = new AbortController();
    const path = `${cluster.place(follower).http}/v1/channels/mychannel/events`;
    const response = await fetch(path, {
      headers: { 'Last-Event-ID': String(block - 1) },
      signal: abort.signal,
    });
    expect(response.headers.get('content-type')).toContain('text/event-stream');
    const { block: last } = (await post('during the events')).json;
    let text = '';
    for await (const chunk of response.body!) {
      text += Buffer.from(chunk).toString();
      if (text.includes(`id: ${last}\n`)) break;
    }
    abort.abort();
    const ids = [...text.matchAll(/^id: ?(\d+)$/gm)].map(([, id]) => Number(id));
    expect(ids).toEqual(Array.from({ length: last - block + 1 }, (_, i) => block + i));
    expect(text).toContain('event: block');
  });

  test('an unknown route returns 404 in JSON', async () => {
    expectRejection(await http('/v2/nothing'), 404, 'NOT_FOUND');
    const paths = Object.keys((await http('/openapi.json')).json.paths);
    expect(paths).toContain('/v1/channels/{channel}/transactions');
    expect((await http('/')).status).toBe(200);
  });
});

describe('The operations listener', () => {
  const operations = async (path: string, init: RequestInit = {}) => {
    const response = await fetch(`${cluster.place(leader).operations}${path}`, init);
    return { status: response.status, text: await response.text() };
  };

  test('reports liveness and readiness', async () => {
    expect((await operations('/livez')).status).toBe(200);
    const { status, text } = await operations('/readyz');
    expect(status).toBe(200);
    const { ready, channels: found } = JSON.parse(text);
    expect(ready).toBe(true);
    expect(found).toEqual([
      { channel: 'audit', problem: null },
      { channel: 'mychannel', problem: null },
    ]);
  });

  test('has a version, and a log level that can be changed', async () => {
    expect(JSON.parse((await operations('/version')).text)).toMatchObject({ name: leader });
    const body = JSON.stringify({ level: 'debug' });
    expect((await operations('/loglevel', { method: 'PUT', body })).status).toBe(200);
    expect(JSON.parse((await operations('/loglevel')).text)).toEqual({ level: 'debug' });
    expect(
      (await operations('/loglevel', { method: 'PUT', body: '{"level":"loud"}' })).status,
    ).toBe(400);
  });

  /**
   * All cases share one scrape, because each further scrape would have to wait for the metrics page
   * to be regenerated.
   */
  let page: Promise<string> | undefined;

  test.each([
    'cairn_raft_is_leader',
    'cairn_raft_leader_id',
    'cairn_raft_term',
    'cairn_raft_cluster_size',
    'cairn_raft_active_nodes',
    'cairn_raft_leader_changes_total',
    'cairn_raft_elections_total',
    'cairn_raft_commit_index',
    'cairn_raft_applied_index',
    'cairn_raft_follower_lag_blocks',
    'cairn_raft_blocks_in_flight',
    'cairn_raft_proposals_total',
    'cairn_raft_proposals_failed_total',
    'cairn_ledger_height',
    'cairn_ledger_transactions_total',
    'cairn_ledger_duplicates_total',
    'cairn_ledger_block_transactions',
    'cairn_ledger_block_bytes',
    'cairn_ledger_block_fill_seconds',
    'cairn_ledger_verify_failures_total',
    'cairn_submit_seconds',
    'cairn_submit_refused_total',
    'cairn_submit_queue_transactions',
    'cairn_submit_queue_bytes',
    'cairn_store_persist_seconds',
    'cairn_store_disk_bytes',
    'cairn_store_index_lag_blocks',
    'cairn_transport_messages_total',
    'cairn_transport_bytes_total',
    'cairn_transport_dropped_total',
    'cairn_transport_connected',
    'cairn_channel_status',
    'cairn_channel_relation',
    'cairn_build_info',
  ])('has the metric %s', async (name) => {
    page ??= operations('/metrics').then(({ text }) => text);
    expect(await page).toContain(`# TYPE ${name} `);
  });
});
