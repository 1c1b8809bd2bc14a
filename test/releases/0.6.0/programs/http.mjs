// Keys and lookups with payloads over REST.
import assert from 'node:assert/strict';
import { randomUUID } from 'node:crypto';
import { readFileSync } from 'node:fs';

const [{ http }] = JSON.parse(readFileSync('.cairn/cluster.json', 'utf8')).orderers;
const channel = `${http}/v1/channels/mychannel`;
const json = async (url, options) => (await fetch(url, options)).json();

const payment = '{"eventId":"payment-17"}';
const rival = '{"eventId":"payment-18"}';
const account = `${channel}/keys/account-${randomUUID()}`;
const append = (body) => json(`${account}?after=0`, { method: 'POST', body });
const { id, version } = await append(payment);
assert.equal(version, 1);
assert.equal((await append(rival)).error.code, 'VERSION_CONFLICT');
const { entries, next } = await json(`${account}?after=0`);
assert.deepEqual([entries.map(({ payload }) => atob(payload)), next], [[payment], null]);
const found = await json(`${channel}/transactions/${encodeURIComponent(id)}?payload`);
assert.equal(atob(found.payload), payment);
