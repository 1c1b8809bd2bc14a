/**
 * Posts seeded bodies to every write route, split into random pieces, and compares the ledger with
 * the bytes that were sent. CAIRN_CAMPAIGN=full sends 2,000 bodies per route instead of a sample.
 */
import { createCipheriv, createHash } from 'node:crypto';
import { Agent, request } from 'node:http';
import { setImmediate, setTimeout } from 'node:timers/promises';
import { TRANSACTION_BYTES_MAX } from '@cairn/ledger';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { seededBelow } from '../support/bit-flips.ts';
import { startCluster, type TestCluster } from '../support/cluster.ts';

const BODIES = process.env.CAIRN_CAMPAIGN === 'full' ? 2_000 : 32;
const CALLERS = 8;
/** The version, flags and id length that precede an id and its payload. */
const PREFIX_BYTES = 3;
const ID_BYTES = 8;
const PAYLOAD_BYTES_MAX = TRANSACTION_BYTES_MAX - PREFIX_BYTES - ID_BYTES;
/** An atomic batch travels in one frame. */
const ATOMIC_PAYLOAD_BYTES_MAX = 524_283 - PREFIX_BYTES - ID_BYTES - 6;
const BATCH_BODY_BYTES_MAX = 1024 * 1024;

type Below = (limit: number) => number;

let cluster: TestCluster;
const reused = new Agent({ keepAlive: true });

beforeAll(async () => {
  const mychannel = `channel: mychannel\nbatch:\n  maxTransactionBytes: ${TRANSACTION_BYTES_MAX}\n`;
  cluster = await startCluster({ orderers: 1, channels: { mychannel } });
});

afterAll(() => {
  reused.destroy();
  return cluster?.close();
});

const digestOf = (bytes: Uint8Array) => createHash('sha256').update(bytes).digest('base64');

/** Every order of magnitude is equally likely. */
const sizeUpTo = (below: Below, max: number) => Math.ceil(max ** (below(1_001) / 1_000));

function bytesOf(id: string, length: number): Buffer {
  const key = createHash('sha256').update(id).digest();
  return createCipheriv('aes-256-ctr', key, Buffer.alloc(16)).update(Buffer.alloc(length));
}

interface Sent {
  readonly status: number | undefined;
  readonly text: string;
}

async function send(path: string, body: Buffer | null, below: Below, extra = {}): Promise<Sent> {
  const headers = { ...(body && below(2) === 0 && { 'Content-Length': body.length }), ...extra };
  const url = `${cluster.place(cluster.names[0]!).http}/v1/channels/mychannel/${path}`;
  const agent = below(3) === 0 ? false : reused;
  const outgoing = request(url, { method: body ? 'POST' : 'GET', headers, agent });
  const replied = new Promise<Sent>((resolve, reject) => {
    outgoing.on('error', reject).on('response', async (reply) => {
      resolve({ status: reply.statusCode, text: Buffer.concat(await reply.toArray()).toString() });
    });
  });
  for (let rest = body ?? Buffer.of(); rest.length > 0;) {
    const length = sizeUpTo(below, rest.length);
    outgoing.write(rest.subarray(0, length));
    rest = rest.subarray(length);
    // Pieces that are written in one turn reach the server together.
    if (below(2) === 0) await setImmediate();
  }
  outgoing.end();
  return await replied;
}

interface Post {
  readonly path: string;
  readonly body: Buffer;
  readonly payload: Buffer;
}

function batchOf(path: string, id: string, size: number): Post {
  const payload = bytesOf(id, size);
  const text = JSON.stringify({ transactions: [{ id, payload: payload.toString('base64') }] });
  const length = size >= ATOMIC_PAYLOAD_BYTES_MAX ? BATCH_BODY_BYTES_MAX : 0;
  return { path, payload, body: Buffer.from(text.padStart(length)) };
}

const routes: Record<string, (id: string, size: number) => Post> = {
  transactions: (id, size) => {
    const body = bytesOf(id, size);
    return { path: `transactions?id=${id}`, body, payload: body };
  },
  keys: (id, size) => {
    const eventId = bytesOf(id, size).toString('hex');
    const body = Buffer.from(JSON.stringify({ eventId: eventId.slice(0, Math.max(1, size - 14)) }));
    return { path: `keys/${id.slice(0, -2)}?after=0`, body, payload: body };
  },
  batches: (id, size) => batchOf('batches', id, size),
  'atomic-batches': (id, size) => batchOf('atomic-batches', id, size),
};

test.each(Object.keys(routes))(
  'the ledger holds exactly the bytes that were posted to %s',
  async (route) => {
    const channel = (await cluster.sdk()).channel('mychannel');
    const { height } = await channel.info();
    const sent = new Map<string, string>();
    const sizeMax = route === 'atomic-batches' ? ATOMIC_PAYLOAD_BYTES_MAX : PAYLOAD_BYTES_MAX;
    const postShare = async (caller: number) => {
      const below = seededBelow(caller + 1);
      for (let at = caller; at < BODIES; at += CALLERS) {
        const id = `${route[0]}${String(at).padStart(5, '0')}${route === 'keys' ? '@1' : '-1'}`;
        const size = at === 0 ? sizeMax : sizeUpTo(below, sizeMax);
        const { path, body, payload } = routes[route]!(id, size);
        const digest = below(4) === 0 && { 'Content-Digest': `sha-256=:${digestOf(body)}:` };
        const { status, text } = await send(path, body, below, digest || {});
        expect([status, text]).toEqual([200, expect.stringContaining('"blockHash"')]);
        sent.set(id, digestOf(payload));
      }
    };
    await Promise.all(Array.from({ length: CALLERS }, (_, caller) => postShare(caller)));

    const stored = new Map<string, string>();
    for await (const { transactions } of channel.blocks({ from: height, to: 'newest' })) {
      for (const { id, payload } of transactions) stored.set(id, digestOf(payload));
    }
    expect(sent.size).toBe(BODIES);
    expect(stored).toEqual(sent);
  },
  900_000,
);

test.each(Object.keys(routes))('%s commits nothing if Content-Digest differs', async (route) => {
  const id = `wrong-${route[0]}@1`;
  const { path, body } = routes[route]!(id, 100);
  const headers = { 'Content-Digest': `sha-256=:${digestOf(body.subarray(1))}:` };
  const { status, text } = await send(path, body, seededBelow(1), headers);
  expect([status, JSON.parse(text).error.code]).toEqual([400, 'BODY_MISMATCH']);
  expect(await (await cluster.sdk()).channel('mychannel').lookup(id)).toBeNull();
});

/**
 * NATS drops an orderer that the machine has stalled for two seconds. Until it has reconnected, it
 * rejects the requests that it accepted in the meantime, without running their routes.
 */
async function readWhileConnected(path: string): Promise<Sent> {
  for (;;) {
    const reply = await send(path, null, () => 1);
    const error = reply.status === 503 ? JSON.parse(reply.text).error : null;
    if (error?.code !== 'DISCONNECTED') return reply;
    await setTimeout(error.retryAfterMs);
  }
}

test('256 concurrent small reads from one address all succeed', async () => {
  const { path, body } = routes.keys!('small@1', 30);
  const { block } = JSON.parse((await send(path, body, () => 1)).text);
  const reads = [
    'keys/small?newest',
    'keys/small',
    'transactions/small@1?payload',
    `blocks?from=${block}&limit=1`,
  ];
  const replies = await Promise.all(
    Array.from({ length: 256 }, (_, at) => readWhileConnected(reads[at % reads.length]!)),
  );
  const errors = replies.filter(({ status }) => status !== 200).map(({ text }) => text);
  expect(errors, errors[0]).toEqual([]);
});
