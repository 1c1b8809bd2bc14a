// Content digests, transaction events and the caller's identity.
import assert from 'node:assert/strict';
import { createHash, randomUUID } from 'node:crypto';
import { readFileSync } from 'node:fs';

const [{ http }] = JSON.parse(readFileSync('.cairn/cluster.json', 'utf8')).orderers;
const channel = `${http}/v1/channels/mychannel`;
const json = async (url, options) => (await fetch(url, options)).json();

const payment = '{"eventId":"payment-17"}';
const altered = '{"eventId":"payment-1"}';
const key = `account-${randomUUID()}`;
const digest = createHash('sha256').update(payment).digest('base64');
const headers = { 'Content-Digest': `sha-256=:${digest}:` };
const append = (body) => json(`${channel}/keys/${key}?after=0`, { method: 'POST', body, headers });
assert.equal((await append(altered)).error.code, 'BODY_MISMATCH');
const { block } = await append(payment);

const events = await fetch(`${channel}/transaction-events?keyPrefix=${key}&from=${block}`);
const dataLine = /^data: (.*"payload".*)\n/m;
let text = '';
for await (const part of events.body) {
  text += Buffer.from(part);
  if (dataLine.test(text)) break;
}
const [entry] = JSON.parse(dataLine.exec(text)[1]).transactions;
assert.deepEqual([entry.key, entry.version, atob(entry.payload)], [key, 1, payment]);

const { status, user, write } = await json(`${http}/v1/whoami`);
assert.deepEqual([status, user, write], [200, null, null]);
