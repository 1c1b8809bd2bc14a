// Any HTTP client, at any orderer.
import assert from 'node:assert/strict';
import { randomUUID } from 'node:crypto';
import { readFileSync } from 'node:fs';

const { orderers } = JSON.parse(readFileSync('.cairn/cluster.json', 'utf8'));
const [{ http, operations }] = orderers;
const channel = `${http}/v1/channels/mychannel`;
const json = async (url, options) => (await fetch(url, options)).json();

const id = `order-${randomUUID()}`;
const headers = { 'Idempotency-Key': id };
const receipt = await json(`${channel}/transactions`, { method: 'POST', body: 'hello', headers });
assert.deepEqual([receipt.status, receipt.id, receipt.duplicate], [200, id, false]);
const other = await fetch(`${channel}/transactions`, { method: 'POST', body: 'other', headers });
assert.equal(other.status, 409);
assert.equal((await other.json()).error.code, 'ID_CONFLICT');
assert.equal((await json(`${channel}/transactions/${id}`)).block, receipt.block);

const { block } = await json(`${channel}/blocks/${receipt.block}`);
assert.equal(block.hash, receipt.blockHash);
assert.equal(atob(block.transactions[receipt.index].payload), 'hello');
const { blocks } = await json(`${channel}/blocks?from=0&to=1`);
assert.deepEqual(
  blocks.map(({ number }) => number),
  [0, 1],
);
const accept = { headers: { Accept: 'application/octet-stream' } };
const bytes = await fetch(`${channel}/blocks/0`, accept);
assert.equal(bytes.headers.get('content-type'), 'application/octet-stream');
assert.equal((await fetch(`${channel}/blocks/999999`)).status, 404);

assert.equal((await json(channel)).channelId, receipt.channelId);
assert((await json(`${http}/v1/channels`)).channels.some((each) => each.channel === 'mychannel'));
assert.equal((await json(`${http}/v1/cluster`)).channels[0].members[0].state, 'leader');
assert('/v1/channels/{channel}/blocks/{block}' in (await json(`${http}/openapi.json`)).paths);

const events = await fetch(`${channel}/events`, { headers: { 'Last-Event-ID': '0' } });
for await (const part of events.body) if (/^event: block\nid: 1$/m.test(Buffer.from(part))) break;

assert.equal((await json(`${operations}/readyz`)).ready, true);
const metrics = await (await fetch(`${operations}/metrics`)).text();
assert.match(metrics, /^cairn_raft_is_leader\{channel="mychannel"\} 1$/m);
