// Payload helpers, streams that stop without an error, and trusted states.
import assert from 'node:assert/strict';
import { randomUUID } from 'node:crypto';
import { readFileSync } from 'node:fs';
import { connect, jsonOf, textOf } from '@cairn/client';

const { nats, creds } = JSON.parse(readFileSync('.cairn/cluster.json', 'utf8'));
const client = await connect({ servers: [nats], credentials: creds });
const channel = client.channel('mychannel');

const id = `payment-${randomUUID()}`;
const outcomes = [];
const submitted = channel.submitMany([{ id, payload: '{"amount":5}' }], { untilCommitted: true });
for await (const { outcome } of submitted) outcomes.push(outcome);
const [receipt] = outcomes;

const stop = new AbortController();
const options = { from: receipt.block, until: stop.signal, onConnectionChange: () => {} };
let transaction;
for await (const block of channel.follow(options)) {
  transaction ??= block.transactions[receipt.index];
  stop.abort();
}
assert.deepEqual([textOf(transaction), jsonOf(transaction)], ['{"amount":5}', { amount: 5 }]);

const conflict = await channel.submit('other', { id }).catch((error) => error);
assert.match(JSON.stringify(conflict.toJSON()), /"code":"ID_CONFLICT"/);

await channel.prove(id);
const { state, isProved, lost, voters } = await channel.findState();
assert.deepEqual([isProved, lost, voters[0].name], [true, null, 'orderer1']);
assert.match(await channel.prove(id, { state }), new RegExp(`^index ${receipt.block}$`, 'm'));
await client.close();
