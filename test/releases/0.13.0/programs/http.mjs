// Binary data over REST, through the routes for generated clients.
import assert from 'node:assert/strict';
import { randomBytes, randomUUID } from 'node:crypto';
import { readFileSync } from 'node:fs';

const [{ http }] = JSON.parse(readFileSync('.cairn/cluster.json', 'utf8')).orderers;
const channel = `${http}/v1/channels/mychannel`;

const id = randomUUID();
const body = randomBytes(64);
const headers = { 'Content-Type': 'application/octet-stream', 'Idempotency-Key': id };
const submit = async () =>
  (await fetch(`${channel}/raw-transactions`, { method: 'POST', headers, body })).json();
const receipt = await submit();
assert.deepEqual([receipt.id, receipt.duplicate], [id, false]);
assert.equal((await submit()).duplicate, true);

const block = await fetch(`${channel}/raw-blocks/${receipt.block}`);
assert.equal(block.headers.get('Content-Type'), 'application/octet-stream');
assert(block.headers.get('ETag').includes(receipt.blockHash));
assert(Buffer.from(await block.arrayBuffer()).includes(body));
