// An atomic batch and a reversed history in a script.
import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import { randomUUID } from 'node:crypto';
import { writeFileSync } from 'node:fs';

function cairn(...words) {
  const output = execFileSync('cairn', [...words, '-c', 'mychannel', '--dir', '.cairn', '--json']);
  return `${output}`.trim().split('\n').map((line) => JSON.parse(line));
}

const deposit = '{"eventId":"deposit-1"}';
const payment = '{"eventId":"payment-17"}';
const key = `account-${randomUUID()}`;
const transactions = [
  { key, after: 0, text: deposit },
  { key, after: 1, text: payment },
];
writeFileSync('batch.json', JSON.stringify({ transactions }));
const [{ receipts }] = cairn('submit', '--atomic', 'batch.json');
assert.deepEqual([receipts[1].block, receipts[1].version], [receipts[0].block, 2]);
const versions = cairn('history', key, '--reverse').map(({ version }) => version);
assert.deepEqual(versions, [2, 1]);
