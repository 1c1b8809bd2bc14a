// The library, as its README described it.
import assert from 'node:assert/strict';
import { randomUUID } from 'node:crypto';
import { readFileSync } from 'node:fs';
import { CairnError, clusterStatus, connect, isReceipt } from '@cairn/client';

assert.equal(typeof clusterStatus, 'function');
const { nats, creds } = JSON.parse(readFileSync('.cairn/cluster.json', 'utf8'));
for (const options of [undefined, { servers: [nats], credentials: creds, user: 'client' }]) {
  const client = await connect(options);
  const orders = client.channel('mychannel');

  const id = `item-${randomUUID()}`;
  const receipt = await orders.submit('{"item":17}', { id, timeoutMs: 5_000 });
  assert.equal((await orders.submit('{"item":17}', { id })).duplicate, true);
  await assert.rejects(orders.submit('{"item":18}', { id }), (error) => {
    assert(error instanceof CairnError);
    assert.deepEqual([error.code, error.retryable], ['ID_CONFLICT', false]);
    return true;
  });
  const traceparent = '00-4bf92f3577b34da6a3ce929d0e0e4736-00f067aa0ba902b7-01';
  assert.equal((await orders.submit('traced', { trace: { traceparent } })).status, 200);
  const lines = Array.from({ length: 100 }, (_, i) => ({ payload: `line ${i}` }));
  for await (const { outcome } of orders.submitMany(lines)) assert(isReceipt(outcome));

  const numbers = [];
  for await (const { number } of orders.blocks()) numbers.push(number);
  assert.deepEqual(numbers, [...numbers.keys()]);
  for await (const { number } of orders.followHeaders({ from: 0 })) {
    if (number === receipt.block) break;
  }
  const { height, leader } = await client.info('mychannel');
  assert(height > receipt.block);
  assert.equal((await orders.infoOf(leader)).channelId, orders.channelId);
  assert.equal((await orders.blockOf(leader, 'oldest')).number, 0);
  assert.equal((await orders.transaction(id)).state, 'committed');
  await client.close();
}
