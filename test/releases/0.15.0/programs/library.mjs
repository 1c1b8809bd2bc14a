// Binary payloads of any type are stored as the bytes that they cover.
import assert from 'node:assert/strict';
import { randomUUID } from 'node:crypto';
import { readFileSync } from 'node:fs';
import { connect } from '@cairn/client';

const { nats, creds } = JSON.parse(readFileSync('.cairn/cluster.json', 'utf8'));
const client = await connect({ servers: [nats], credentials: creds });
const channel = client.channel('mychannel');

async function store(payload) {
  const { id } = await channel.submit(payload);
  return [...(await channel.lookup(id)).payload];
}

const { buffer } = Uint8Array.of(1, 2, 3, 4);
assert.deepEqual(await store(buffer), [1, 2, 3, 4]);
assert.deepEqual(await store(new DataView(buffer, 1, 2)), [2, 3]);
assert.deepEqual(await store(new Uint16Array(buffer, 2)), [3, 4]);

// A blob cannot be read synchronously. Its rejection leaves the id unused.
const id = randomUUID();
const blob = new Blob(['invoice']);
await assert.rejects(channel.submit(blob, { id }), { code: 'MALFORMED_REQUEST' });
assert.equal((await channel.submit(await blob.arrayBuffer(), { id })).duplicate, false);
await client.close();
