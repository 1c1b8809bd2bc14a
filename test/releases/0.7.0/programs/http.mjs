// An atomic batch and a reversed history over REST.
import assert from 'node:assert/strict';
import { randomUUID } from 'node:crypto';
import { readFileSync } from 'node:fs';

const [{ http }] = JSON.parse(readFileSync('.cairn/cluster.json', 'utf8')).orderers;
const channel = `${http}/v1/channels/mychannel`;
const json = async (url, options) => (await fetch(url, options)).json();

const deposit = '{"eventId":"deposit-1"}';
const payment = '{"eventId":"payment-17"}';
const key = `account-${randomUUID()}`;
const transactions = [
  { key, after: 0, text: deposit },
  { key, after: 1, text: payment },
];
const body = JSON.stringify({ transactions });
const { receipts } = await json(`${channel}/atomic-batches`, { method: 'POST', body });
assert.deepEqual([receipts[1].block, receipts[1].version], [receipts[0].block, 2]);
const { entries, next } = await json(`${channel}/keys/${key}?reverse&limit=1`);
assert.deepEqual([entries.map(({ payload }) => atob(payload)), next], [[payment], 2]);
