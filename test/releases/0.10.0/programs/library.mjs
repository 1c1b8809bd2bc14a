// The statistics of a client, and a graceful shutdown.
import assert from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import { connect } from '@cairn/client';

const { nats, creds } = JSON.parse(readFileSync('.cairn/cluster.json', 'utf8'));
const client = await connect({ servers: [nats], credentials: creds });
const channel = client.channel('mychannel');

const idle = client.stats();
for (const name of ['queued', 'inFlight', 'retries', 'conflicts', 'shed', 'reconnects']) {
  assert.equal(idle[name], 0, name);
}
const open = channel.submit('pay 5');
const { queued, inFlight } = client.stats();
assert.equal(queued + inFlight, 1);

const drained = client.drain({ timeoutMs: 20_000 });
await assert.rejects(channel.submit('pay 6'), { code: 'CLIENT_CLOSED' });
assert.equal((await open).status, 200);
await drained;
assert.equal(client.connected, false);
