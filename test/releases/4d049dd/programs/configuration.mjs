// An administrator reads and changes the settings of a channel.
import assert from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import { connect } from '@cairn/client';

const { nats } = JSON.parse(readFileSync('.cairn/cluster.json', 'utf8'));
const client = await connect({ servers: [nats], credentials: '.cairn/keys/admin.nk' });
const channel = client.channel('mychannel');

const { block, config, settledBy } = await channel.configuration();
const batch = { ...config.batch, maxTransactions: config.batch.maxTransactions - 1 };
assert.equal(await channel.configure({ ...config, batch }, { settledBy, dryRun: true }), null);
assert.equal((await channel.configuration()).block, block);
const receipt = await channel.configure({ ...config, batch }, { settledBy });
const changed = await channel.configuration();
assert.deepEqual([changed.block, changed.config.batch], [receipt.block, batch]);
await client.close();
