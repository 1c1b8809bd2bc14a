// A released channel keeps working, but the client no longer caches it.
import assert from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import { connect } from '@cairn/client';

const { nats, creds } = JSON.parse(readFileSync('.cairn/cluster.json', 'utf8'));
const client = await connect({ servers: [nats], credentials: creds });
const channel = client.channel('mychannel');

const { id, block } = await channel.submit('pay 5');
assert.equal(client.channel('mychannel'), channel);
client.release(channel);
const reopened = client.channel('mychannel');
assert.notEqual(reopened, channel);
assert.equal(reopened.channelId, null);
for (const each of [channel, reopened]) assert.equal((await each.lookup(id)).block, block);
await client.close();
