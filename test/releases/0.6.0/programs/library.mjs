// Keys, lookups with payloads, and reads by time.
import assert from 'node:assert/strict';
import { randomUUID } from 'node:crypto';
import { readFileSync } from 'node:fs';
import { connect, textOf } from '@cairn/client';

const { nats, creds } = JSON.parse(readFileSync('.cairn/cluster.json', 'utf8'));
const client = await connect({ servers: [nats], credentials: creds });
const channel = client.channel('mychannel');

const deposit = '{"eventId":"deposit-1"}';
const payment = '{"eventId":"payment-17"}';
const rival = '{"eventId":"payment-18"}';
const account = channel.key(`account-${randomUUID()}`);
assert.equal(await account.newest(), null);
const first = await account.append(deposit, { after: 0 });
const second = await account.append(payment, { after: first.version });
await assert.rejects(account.append(rival, { after: 1 }), { code: 'VERSION_CONFLICT' });
assert.equal((await account.newest()).id, second.id);
const entries = [];
for await (const entry of account.history({ after: 1 })) entries.push([entry.version, textOf(entry)]);
assert.deepEqual(entries, [[2, payment]]);

const found = await channel.lookup(first.id);
assert.deepEqual([textOf(found), found.blockHash], [deposit, first.blockHash]);

const [since, until] = [new Date(first.timestampMs), new Date(first.timestampMs + 1)];
const numbers = [];
for await (const block of channel.blocks({ since, until })) {
  assert.equal(block.timestamp, found.timestamp);
  numbers.push(block.number);
}
assert(numbers.includes(first.block));
assert.equal(await channel.firstBlockSince(since), numbers[0]);

const [copy] = await channel.batchOf('orderer1', first.block, 1);
assert(Buffer.from(copy).equals((await channel.block(first.block)).bytes));
await client.close();
