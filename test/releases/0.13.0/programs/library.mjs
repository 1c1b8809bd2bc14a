// Submissions with a listener, a stream that watches for recoveries, and a wrong genesis block.
import assert from 'node:assert/strict';
import { randomUUID } from 'node:crypto';
import { readFileSync } from 'node:fs';
import { connect, isReceipt } from '@cairn/client';

const { nats, creds } = JSON.parse(readFileSync('.cairn/cluster.json', 'utf8'));
const client = await connect({ servers: [nats], credentials: creds });
const genesis = readFileSync('.cairn/channels/mychannel.genesis');
const channel = client.channel('mychannel', { genesis });
assert.throws(() => client.channel('payments', { genesis }), { code: 'CHANNEL_MISMATCH' });

let isWaiting = false;
const onConnectionChange = (connected) => (isWaiting = !connected);
const options = { untilCommitted: true, onConnectionChange };
const ids = [randomUUID(), randomUUID(), randomUUID()];
const { block } = await channel.submit('login', { id: ids[0], ...options });
await channel.submitAtomic([{ id: ids[1], payload: 'export' }], options);
const [{ outcome }] = await channel.submitMany([{ id: ids[2], payload: 'logout' }], options);
assert(isReceipt(outcome));
assert.equal(isWaiting, false);

const seen = [];
for await (const { transactions, recoveredAt } of channel.followTransactions({ from: block })) {
  assert.equal(recoveredAt, undefined);
  seen.push(...transactions.map(({ id }) => id).filter((id) => ids.includes(id)));
  if (seen.includes(outcome.id)) break;
}
assert.deepEqual(seen, ids);
await client.close();
