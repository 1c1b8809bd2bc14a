// Atomic batches, filtered histories, and final ranges of blocks.
import assert from 'node:assert/strict';
import { randomUUID } from 'node:crypto';
import { readFileSync } from 'node:fs';
import { connect } from '@cairn/client';

const { nats, creds } = JSON.parse(readFileSync('.cairn/cluster.json', 'utf8'));
const client = await connect({ servers: [nats], credentials: creds });
const channel = client.channel('mychannel');

const key = `account-${randomUUID()}`;
const pay = (id, after) =>
  channel.submitAtomic([
    { id, payload: 'pay 5' },
    { key, after, payload: id },
  ]);
const [payment, entry] = await pay(`${key}-a`, 0);
assert.deepEqual([entry.block, entry.index, entry.version], [payment.block, payment.index + 1, 1]);
const { code, conflicts } = await pay(`${key}-b`, 0).catch((error) => error);
assert.equal(code, 'BATCH_CONFLICT');
assert.deepEqual([conflicts[0].item, conflicts[0].id, conflicts[0].sameBytes], [1, entry.id, false]);
// The rejected batch did not use up its first id.
assert.equal((await pay(`${key}-b`, 1))[0].duplicate, false);
await pay(`${key}-c`, 2);

const versions = [];
const filter = { since: new Date(payment.timestampMs), before: 3, reverse: true, limit: 1 };
for await (const { version } of channel.key(key).history(filter)) versions.push(version);
assert.deepEqual(versions, [2]);

const range = channel.blocks({ until: new Date(payment.timestampMs) });
for await (const { number } of range) assert(number < payment.block);
assert.equal(range.complete, true);
assert.equal(await channel.firstBlockSince(new Date(0), { from: payment.block }), payment.block);
await client.close();
