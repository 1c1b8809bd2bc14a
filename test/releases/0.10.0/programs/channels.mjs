// A service creates a channel for a tenant, and checks its health.
import assert from 'node:assert/strict';
import { randomUUID } from 'node:crypto';
import { readFileSync } from 'node:fs';
import { connect } from '@cairn/client';

const { nats } = JSON.parse(readFileSync('.cairn/cluster.json', 'utf8'));
const client = await connect({ servers: [nats], credentials: '.cairn/keys/admin.nk' });

const name = `tenant-${randomUUID().slice(0, 8)}`;
const members = ['orderer1'];
const { channelId, genesis } = await client.createChannel(name, { members });
assert.equal((await client.createChannel(name, { members })).channelId, channelId);
const other = { members, batch: { maxTransactions: 7 } };
await assert.rejects(client.createChannel(name, other), { code: 'CHANNEL_EXISTS' });
const receipt = await client.channel(name, { genesis }).submit('welcome');
assert.equal(receipt.channelId, channelId);

assert((await client.listChannels()).includes(name));
const { verdict, failuresTolerated, height } = await client.channelStatus(name);
assert.deepEqual([verdict, failuresTolerated, height], ['healthy', 0, receipt.block + 1]);
await client.close();
