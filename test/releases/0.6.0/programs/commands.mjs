// Keys in a script.
import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import { randomUUID } from 'node:crypto';

function cairn(...words) {
  const output = execFileSync('cairn', [...words, '-c', 'mychannel', '--dir', '.cairn', '--json']);
  return `${output}`.trim().split('\n').map((line) => JSON.parse(line));
}

const payment = '{"eventId":"payment-17"}';
const key = `account-${randomUUID()}`;
const [receipt] = cairn('submit', '--key', key, '--after', '0', payment);
const [entry] = cairn('history', key, '--newest');
assert.deepEqual([entry.version, entry.block, atob(entry.payload)], [1, receipt.block, payment]);
