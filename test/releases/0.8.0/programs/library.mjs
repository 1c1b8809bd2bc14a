// Concurrent updates of a key, a stream of its versions, and ordered submissions.
import assert from 'node:assert/strict';
import { randomUUID } from 'node:crypto';
import { readFileSync } from 'node:fs';
import { connect, isReceipt, textOf } from '@cairn/client';

const { nats, creds } = JSON.parse(readFileSync('.cairn/cluster.json', 'utf8'));
const client = await connect({ servers: [nats], credentials: creds });
const channel = client.channel('mychannel');

const key = `seats-${randomUUID()}`;
const from = await channel.height();
const sell = (buyer) =>
  channel.update({ id: `sale-${buyer}-${key}`, keys: [key] }, ([newest]) => {
    const seat = (newest?.version ?? 0) + 1;
    return seat > 3 ? { payload: 'sold out' } : { payload: `seat ${seat}`, append: [buyer] };
  });
assert.equal(textOf(await sell('alice')), 'seat 1');
const sales = await Promise.all(['bob', 'carol', 'dave'].map(sell));
assert.deepEqual(sales.map(textOf).sort(), ['seat 2', 'seat 3', 'sold out']);
const repeated = await sell('alice');
assert.deepEqual([textOf(repeated), repeated.duplicate], ['seat 1', true]);
assert(repeated.block >= from && repeated.block < (await channel.height()));

async function readGroup(start) {
  for await (const group of channel.followTransactions({ from: start, keyPrefix: key })) {
    if (group.transactions.length > 0) return group;
  }
}
const { position, transactions } = await readGroup(from);
assert.deepEqual(
  transactions.map((entry) => [entry.key, entry.version, textOf(entry)]),
  [[key, 1, 'alice']],
);
const saved = JSON.stringify(position);
assert.equal((await readGroup(JSON.parse(saved))).transactions[0].version, 2);

const lines = Array.from({ length: 20 }, (_, at) => ({ id: `${at}-${key}`, payload: 'line' }));
const receipts = [];
for await (const { outcome } of channel.submitMany(lines, { ordered: true })) receipts.push(outcome);
assert(receipts.every(isReceipt));
receipts.sort((left, right) => left.block - right.block || left.index - right.index);
assert.deepEqual(
  receipts.map(({ id }) => id),
  lines.map(({ id }) => id),
);
await client.close();
