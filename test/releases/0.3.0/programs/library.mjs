// Reads of the Merkle tree, and the check that a block exists.
import assert from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import { connect } from '@cairn/client';

const { nats, creds } = JSON.parse(readFileSync('.cairn/cluster.json', 'utf8'));
const client = await connect({ servers: [nats], credentials: creds });
const channel = client.channel('mychannel');

const { block } = await channel.submit('pay 5', { certified: true });
const checkpoint = new TextDecoder().decode(await channel.readTree('checkpoint'));
assert(Number(checkpoint.split('\n')[1]) > block);
await channel.requireBlock(block);
await assert.rejects(channel.requireBlock(999_999), { code: 'BLOCK_NOT_FOUND' });
await client.close();
