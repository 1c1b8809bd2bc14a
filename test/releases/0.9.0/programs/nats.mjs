// A bare NATS client, which knows the subjects and nothing else of Cairn.
import assert from 'node:assert/strict';
import { randomUUID } from 'node:crypto';
import { readFileSync } from 'node:fs';
import { connect, createInbox, headers, nkeyAuthenticator } from 'nats';

const { nats, creds } = JSON.parse(readFileSync('.cairn/cluster.json', 'utf8'));
const seed = new TextEncoder().encode(readFileSync(creds, 'utf8').trim());
const connection = await connect({
  servers: nats,
  authenticator: nkeyAuthenticator(seed),
  timeout: 20_000,
  inboxPrefix: '_INBOX.client',
});
const events = connection.subscribe('cairn.mychannel.events');

const id = `order-${randomUUID()}`;
const named = headers();
named.set('Nats-Msg-Id', id);
const ask = async (verb, payload, options = { timeout: 10_000 }) =>
  (await connection.request(`cairn.mychannel.${verb}.client`, payload, options)).json();
const receipt = await ask('submit.any', 'hello', { headers: named, timeout: 10_000 });
assert.deepEqual([receipt.status, receipt.id, receipt.duplicate], [200, id, false]);
for await (const event of events) if (event.json().block.number === receipt.block) break;

assert.equal((await ask('fetch.any', `${receipt.block}`)).block.hash, receipt.blockHash);
assert.equal((await ask('fetch.orderer1', 'oldest')).block.number, 0);
assert.equal((await ask('transaction.any', id)).state, 'committed');
assert.equal((await ask('info.any')).leader, 'orderer1');

const inbox = createInbox('_INBOX.client');
const numbers = [];
const stream = connection.subscribe(inbox);
connection.publish('cairn.mychannel.deliver.any.client', '{"start":"oldest","stop":1}', {
  reply: inbox,
});
for await (const message of stream) {
  if (message.headers?.get('Status') === '200') break;
  if (message.data.length > 0) numbers.push(Number(message.headers.get('Cairn-Block')));
  message.respond();
}
assert.deepEqual(numbers, [0, 1]);
assert.equal((await connection.request('$SRV.PING.cairn', '', { timeout: 10_000 })).json().name, 'cairn');
await connection.close();
