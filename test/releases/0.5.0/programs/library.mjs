// Receipts and lookups have the block's time.
import assert from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import { connect } from '@cairn/client';

const { nats, creds } = JSON.parse(readFileSync('.cairn/cluster.json', 'utf8'));
const client = await connect({ servers: [nats], credentials: creds });
const channel = client.channel('mychannel');

const receipt = await channel.submit('pay 5');
const { timestamp } = await channel.block(receipt.block);
assert.equal(receipt.timestampMs, Date.parse(timestamp));
assert.equal((await channel.transaction(receipt.id)).timestampMs, receipt.timestampMs);
await client.close();
