/**
 * Tests every endpoint of a channel with a plain NATS client that knows only the subjects and
 * headers.
 */
import type { NatsConnection } from 'nats';
import { afterAll, beforeAll, beforeEach, describe, expect, test } from 'vitest';
import { startCluster, type TestCluster } from '../support/cluster.ts';
import { IndependentVerifier } from '../support/independent-verifier.ts';
import {
  batchFrame,
  type Reply,
  requestUntilServed,
  transactionBytes,
} from '../support/plain-nats.ts';
import { until } from '../support/until.ts';

let cluster: TestCluster;
let nats: NatsConnection;
let leader: string;
let follower: string;
let channelId: string;

const hex32 = /^[0-9a-f]{64}$/;

beforeAll(async () => {
  cluster = await startCluster({ orderers: 3 });
  nats = await cluster.bare();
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

const submit = (payload: string | Uint8Array, fields: Record<string, string> = {}) =>
  requestUntilServed(nats, 'cairn.mychannel.submit', payload, fields);

/**
 * Checks an error reply. Its body and its NATS service headers must agree, and the body must
 * identify the channel.
 */
function expectRejection(reply: Reply, status: number, code: string): void {
  expect(reply.json).toMatchObject({ status, channelId, error: { code } });
  const { message, retryable } = reply.json.error;
  expect(message.length).toBeGreaterThan(10);
  expect(typeof retryable).toBe('boolean');
  expect(reply.headers['Nats-Service-Error-Code']).toBe(String(status));
  expect(reply.headers['Nats-Service-Error']).toBe(message);
}

describe('The submit endpoint', () => {
  test('returns a receipt for the id in Nats-Msg-Id', async () => {
    const { json, headers } = await submit('hello', { 'Nats-Msg-Id': 'order-17' });
    expect(json).toEqual({
      status: 200,
      channel: 'mychannel',
      channelId,
      id: 'order-17',
      block: expect.any(Number),
      index: 0,
      blockHash: expect.stringMatching(hex32),
      timestampMs: expect.any(Number),
      duplicate: false,
    });
    const found = await requestUntilServed(nats, 'cairn.mychannel.fetch', String(json.block));
    expect(found.json.block.timestampMs).toBe(json.timestampMs);
    expect(headers['Nats-Service-Error']).toBeUndefined();
  });

  test('generates an id if none is given', async () => {
    const { json } = await submit('no id');
    expect(json.status).toBe(200);
    expect(json.id).toMatch(
      /^[0-9a-f]{8}-[0-9a-f]{4}-7[0-9a-f]{3}-[89ab][0-9a-f]{3}-[0-9a-f]{12}$/,
    );
  });

  test('returns the original receipt for the same id and payload', async () => {
    const first = await submit('twice', { 'Nats-Msg-Id': 'twice-1' });
    const second = await submit('twice', { 'Nats-Msg-Id': 'twice-1' });
    expect(second.json).toEqual({ ...first.json, duplicate: true });
  });

  test('returns one position for 20 concurrent submissions of the same id', async () => {
    const requested = Array.from({ length: 20 }, () =>
      submit('at once', { 'Nats-Msg-Id': 'once-1' }),
    );
    const replies = (await Promise.all(requested)).map(({ json }) => json);
    expect(new Set(replies.map(({ block, index }) => `${block}/${index}`)).size).toBe(1);
    expect(replies.filter(({ duplicate }) => !duplicate)).toHaveLength(1);
  });

  test('rejects the same id with a different payload with 409', async () => {
    await submit('one thing', { 'Nats-Msg-Id': 'conflict-1' });
    const reply = await submit('another thing', { 'Nats-Msg-Id': 'conflict-1' });
    expectRejection(reply, 409, 'ID_CONFLICT');
  });

  test('rejects an empty payload with 400', async () => {
    expectRejection(await submit(''), 400, 'EMPTY_TRANSACTION');
  });

  test('rejects an oversized payload with 413, and accepts one that just fits', async () => {
    const idBytes = 'large-1'.length;
    const fitting = 256 * 1024 - 3 - idBytes;
    const over = await submit(Buffer.alloc(fitting + 1, 'x'), { 'Nats-Msg-Id': 'large-1' });
    expectRejection(over, 413, 'TRANSACTION_TOO_LARGE');
    const exact = await submit(Buffer.alloc(fitting, 'x'), { 'Nats-Msg-Id': 'large-1' });
    expect(exact.json).toMatchObject({ status: 200, duplicate: false });
  });

  test.each([
    ['with a space', 'a b'],
    ['of 65 bytes', 'x'.repeat(65)],
  ])('rejects an id %s with 400', async (_, id) => {
    expectRejection(await submit('x', { 'Nats-Msg-Id': id }), 400, 'BAD_ID');
  });

  test('accepts a 64-byte id with every kind of printable character', async () => {
    const id = '!"#$%&\'()*+,-./:;<=>?@[\\]^_`{|}~'.padEnd(64, 'z');
    expect((await submit('x', { 'Nats-Msg-Id': id })).json).toMatchObject({ status: 200, id });
  });

  test('rejects an id that is reserved for configurations with 400', async () => {
    const reply = await submit('x', { 'Nats-Msg-Id': 'config-7' });
    expectRejection(reply, 400, 'RESERVED_ID');
  });

  test.each([['soon'], ['-1'], ['1.5']])('rejects Cairn-Timeout-Ms %s with 400', async (text) => {
    expectRejection(await submit('x', { 'Cairn-Timeout-Ms': text }), 400, 'BAD_HEADER');
  });

  test.each([
    ['an author without signature', { 'Cairn-Author': 'UABC' }],
    ['a signature without author', { 'Cairn-Signature': '00' }],
    ['an author that is no key', { 'Cairn-Author': 'UABC', 'Cairn-Signature': '00'.repeat(64) }],
  ])('rejects %s with 400', async (_, fields) => {
    expectRejection(await submit('x', fields), 400, 'BAD_HEADER');
  });

  test("returns 503 and the leader's name if the request is addressed to a follower", async () => {
    const reply = await requestUntilServed(nats, `cairn.mychannel.submit.${follower}`, 'x');
    expectRejection(reply, 503, 'NOT_LEADER');
    expect(reply.json.error).toMatchObject({ leader, retryable: true });
    expect(reply.json.error.retryAfterMs).toEqual(expect.any(Number));
  });

  test('accepts a submission that is addressed to the leader by name', async () => {
    const reply = await requestUntilServed(nats, `cairn.mychannel.submit.${leader}`, 'x');
    expect(reply.json).toMatchObject({ status: 200, channelId });
  });
});

describe('The batch endpoint', () => {
  /** The timeout is long, because other tests may keep the machine busy. */
  const batch = (bytes: Uint8Array) =>
    requestUntilServed(nats, 'cairn.mychannel.batch', bytes, { 'Cairn-Timeout-Ms': '30000' });
  const linesOf = ({ data }: Reply) =>
    data
      .toString()
      .trimEnd()
      .split('\n')
      .map((line) => JSON.parse(line));

  test('replies with one line per transaction, in request order', async () => {
    const ids = Array.from({ length: 500 }, (_, i) => `batch-${i}`);
    const lines = linesOf(await batch(batchFrame(ids.map((id) => transactionBytes(id, `${id}!`)))));
    expect(lines.map(({ id }) => id)).toEqual(ids);
    expect(lines.filter(({ status }) => status !== 200)).toEqual([]);
    expect(lines.every((line) => line.channelId === channelId)).toBe(true);
  });

  test("accepts a batch's valid transactions and rejects its invalid ones", async () => {
    const frame = batchFrame([
      transactionBytes('mixed-1', 'good'),
      transactionBytes('mixed-2', ''),
      Buffer.from([9, 9, 9]),
      transactionBytes('config-3', 'reserved'),
      transactionBytes('mixed-1', 'good'),
      transactionBytes('mixed-1', 'other bytes'),
      transactionBytes('mixed-3', 'good'),
    ]);
    const lines = linesOf(await batch(frame));
    expect(lines.map(({ status, error }) => [status, error?.code])).toEqual([
      [200, undefined],
      [400, 'EMPTY_TRANSACTION'],
      [400, 'MALFORMED_TRANSACTION'],
      [400, 'RESERVED_ID'],
      [200, undefined],
      [409, 'ID_CONFLICT'],
      [200, undefined],
    ]);
    expect(lines.every((line) => line.channelId === channelId)).toBe(true);
    expect(lines[4]).toEqual({ ...lines[0], duplicate: true });
  });

  test.each([
    ['nothing', Buffer.alloc(0)],
    ['another version', Buffer.from([3, 0, 0, 0, 0])],
    ['no transaction', batchFrame([])],
    ['a count that is too high', withCount(2)],
    ['a count that is too low', withCount(0)],
    ['a byte left over', Buffer.concat([withCount(1), Buffer.from([0])])],
    ['a length beyond its end', withCount(1).subarray(0, -1)],
  ])('rejects a batch with %s with 400', async (_, bytes) => {
    expectRejection(await batch(bytes), 400, 'MALFORMED_REQUEST');
  });

  test('rejects more than 2,000 transactions with 413', async () => {
    const many = Array.from({ length: 2_001 }, (_, i) => transactionBytes(`many-${i}`, 'x'));
    expectRejection(await batch(batchFrame(many)), 413, 'BATCH_TOO_LARGE');
    const one = await requestUntilServed(nats, 'cairn.mychannel.transaction', 'many-0');
    expect(one.json.state).toBe('unknown');
  });

  test('rejects more than 512 KiB with 413', async () => {
    const large = [1, 2, 3].map((i) => transactionBytes(`wide-${i}`, 'x'.repeat(180 * 1024)));
    expectRejection(await batch(batchFrame(large)), 413, 'BATCH_TOO_LARGE');
  });
});

/** Builds a batch that holds one transaction, but whose header claims `count` transactions. */
function withCount(count: number): Buffer {
  const frame = batchFrame([transactionBytes('count-1', 'x')]);
  frame.writeUInt32BE(count, 1);
  return frame;
}

describe('The fetch endpoint', () => {
  const fetchBlock = (what: string, fields: Record<string, string> = {}, by?: string) =>
    requestUntilServed(
      nats,
      `cairn.mychannel.fetch${by === undefined ? '' : `.${by}`}`,
      what,
      fields,
    );

  test('returns a block by number, as JSON', async () => {
    const receipt = (await submit('to be fetched', { 'Nats-Msg-Id': 'fetch-1' })).json;
    const { json } = await fetchBlock(String(receipt.block));
    expect(json).toEqual({
      status: 200,
      block: {
        channel: 'mychannel',
        channelId,
        number: receipt.block,
        kind: 'data',
        hash: receipt.blockHash,
        previousHash: expect.stringMatching(hex32),
        transactionsRoot: expect.stringMatching(hex32),
        transactionCount: 1,
        bodyBytes: 5 + transactionBytes('fetch-1', 'to be fetched').length,
        timestamp: expect.stringMatching(/^\d{4}-\d\d-\d\dT\d\d:\d\d:\d\d\.\d{3}Z$/),
        timestampMs: expect.any(Number),
        term: expect.any(Number),
        proposer: leader,
        proposerId: cluster.names.indexOf(leader) + 1,
        configNumber: 0,
        signature: expect.stringMatching(/^[0-9a-f]{128}$/),
        transactions: [{ id: 'fetch-1', payload: Buffer.from('to be fetched').toString('base64') }],
      },
    });
    expect(Date.parse(json.block.timestamp)).toBe(json.block.timestampMs);
  });

  test.each([['oldest'], ['config'], ['0']])('returns block 0 for %s', async (what) => {
    const { json } = await fetchBlock(what);
    expect(json.block).toMatchObject({ number: 0, kind: 'config', hash: channelId, proposerId: 0 });
  });

  test('returns the latest block', async () => {
    const receipt = (await submit('newest')).json;
    await cluster.waitForHeight(receipt.block + 1);
    const { json } = await fetchBlock('newest');
    expect(json.block).toMatchObject({ number: receipt.block, hash: receipt.blockHash });
  });

  test('returns the same canonical bytes from every orderer if the client accepts them', async () => {
    const receipt = (await submit('bytes')).json;
    const bytesOf = (by: string) =>
      fetchBlock(String(receipt.block), { Accept: 'application/octet-stream' }, by);
    const replies = await Promise.all(cluster.names.map(bytesOf));
    for (const { headers, data } of replies) {
      expect(headers['Content-Type']).toBe('application/octet-stream');
      expect(data.equals(replies[0]!.data)).toBe(true);
    }
  });

  test('lets a client read its own writes from any orderer', async () => {
    for (let round = 0; round < 10; round++) {
      const { block, blockHash } = (await submit(`round ${round}`)).json;
      const by = cluster.names[round % cluster.names.length];
      expect((await fetchBlock(String(block), {}, by)).json.block.hash).toBe(blockHash);
    }
  });

  test('immediately returns 404 and the height for a block far beyond the height', async () => {
    const next = (await submit('before')).json.block + 1;
    const wait = { 'Cairn-Wait-Ms': '10000' };
    const earlier = fetchBlock(String(next), wait);
    const reply = await fetchBlock('999999', wait);
    expectRejection(reply, 404, 'BLOCK_NOT_FOUND');
    expect(reply.json.height ?? reply.json.error.height).toEqual(expect.any(Number));
    // If the reply had taken the whole wait, the earlier request would have expired first.
    await submit('the one waited for');
    expect((await earlier).json.block.number).toBe(next);
  });

  test('waits up to Cairn-Wait-Ms for the next block', async () => {
    const next = (await submit('before')).json.block + 1;
    const startMs = performance.now();
    const rejected = await fetchBlock(String(next), { 'Cairn-Wait-Ms': '300' });
    expectRejection(rejected, 404, 'BLOCK_NOT_FOUND');
    expect(performance.now() - startMs).toBeGreaterThan(290);
    const waiting = fetchBlock(String(next), { 'Cairn-Wait-Ms': '5000' });
    await submit('the one waited for');
    expect((await waiting).json.block.number).toBe(next);
  });

  test.each([['-1'], ['1.5'], ['latest'], [''], ['99999999999999999999']])(
    'rejects %j as a block reference with 400',
    async (what) => {
      expectRejection(await fetchBlock(what), 400, 'BAD_NUMBER');
    },
  );

  test('rejects an invalid Cairn-Wait-Ms in JSON, even if the client accepts bytes', async () => {
    const fields = { 'Cairn-Wait-Ms': 'x', Accept: 'application/octet-stream' };
    expectRejection(await fetchBlock('0', fields), 400, 'BAD_HEADER');
  });
});

describe('The transaction and info endpoints', () => {
  const transaction = (id: string) => requestUntilServed(nats, 'cairn.mychannel.transaction', id);

  test("transaction returns a committed transaction's position", async () => {
    const receipt = (await submit('where', { 'Nats-Msg-Id': 'where-1' })).json;
    const { json } = await until('it is committed everywhere', async () => {
      const reply = await transaction('where-1');
      return reply.json.state === 'committed' && reply;
    });
    const { block, index, blockHash, timestampMs } = receipt;
    const height = expect.any(Number);
    const place = { block, index, blockHash, timestampMs };
    const about = { status: 200, channel: 'mychannel', channelId, id: 'where-1' };
    expect(json).toEqual({ ...about, state: 'committed', height, ...place });
  });

  test('transaction reports an unknown id', async () => {
    const { json } = await transaction('never-submitted');
    expect(json).toMatchObject({ status: 200, channelId, state: 'unknown' });
  });

  test('transaction rejects an invalid id with 400', async () => {
    expectRejection(await transaction('a b'), 400, 'BAD_ID');
  });

  test('info describes the channel, and each orderer by name', async () => {
    const subjects = ['', ...cluster.names.map((name) => `.${name}`)];
    for (const suffix of subjects) {
      const { json } = await requestUntilServed(nats, `cairn.mychannel.info${suffix}`);
      expect(json).toMatchObject({
        status: 200,
        channel: 'mychannel',
        channelId,
        height: expect.any(Number),
        newestHash: expect.stringMatching(hex32),
        leader,
        term: expect.any(Number),
        configNumber: 0,
        members: cluster.names.map((name, i) => ({
          id: i + 1,
          name,
          role: 'voter',
          active: expect.any(Boolean),
          height: expect.any(Number),
        })),
      });
    }
  });
});

describe('The events subject', () => {
  test('announces every new block without its transactions', async () => {
    const events = nats.subscribe('cairn.mychannel.events', { max: 1 });
    await nats.flush();
    const receipt = (await submit('an event')).json;
    for await (const event of events) {
      const { block, ...rest } = event.json<{ block: Record<string, unknown> }>();
      expect(rest).toEqual({ status: 200 });
      expect(block).toMatchObject({ number: receipt.block, hash: receipt.blockHash, channelId });
      expect(block.transactions).toBeUndefined();
    }
  });
});
