// The height in a timeout for a future block.
import assert from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import { connect } from '@cairn/client';

const { nats, creds } = JSON.parse(readFileSync('.cairn/cluster.json', 'utf8'));
const client = await connect({ servers: [nats], credentials: creds });
const channel = client.channel('mychannel');

const receipt = await channel.submit('pay 5');
const waiting = channel.block(receipt.block + 10, { waitMs: 20_000, timeoutMs: 5_000 });
await assert.rejects(waiting, ({ code, refusal }) => {
  assert.equal(code, 'NO_ANSWER');
  assert.ok(refusal.error.height > receipt.block);
  return true;
});
await client.close();
