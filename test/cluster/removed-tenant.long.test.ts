/** A removal reaches the clients that cannot list orderers: a tenant's own login, and REST callers. */
import { join } from 'node:path';
import { connect } from '@cairn/client';
import { expect, onTestFinished, test } from 'vitest';
import { commandsIn, startLocalCluster } from '../cli/support.ts';

test('a login for one channel and the REST API both report its removal', async () => {
  const cluster = await startLocalCluster(1);
  onTestFinished(() => cluster.close());
  const { done } = commandsIn(cluster.dir);
  const { nats, orderers } = cluster.clusterJson();
  const login = async (user: string) => {
    const client = await connect({
      servers: nats,
      credentials: join(cluster.dir, 'keys', `${user}.nk`),
    });
    onTestFinished(() => client.close());
    return client;
  };
  const { channelId } = await (await login('admin')).createChannel('acme', {
    members: ['orderer1'],
  });
  await done('user', 'add', 'tenant', '--channels', 'acme');
  const tenant = await login('tenant');
  await tenant.channel('acme').submit('welcome');
  expect(await tenant.channelStatus('acme')).toMatchObject({ channelId, leader: 'orderer1' });
  await expect(tenant.listChannels()).rejects.toMatchObject({ code: 'NOT_ALLOWED' });
  await done('channel', 'remove', '-c', 'acme', '--yes');

  const removed = { code: 'CHANNEL_REMOVED', retryable: false };
  await expect(tenant.channel('acme', { channelId }).height()).rejects.toMatchObject(removed);
  const url = `${orderers[0]!.http}/v1/channels/acme`;
  const headers = { 'Cairn-Channel-Id': channelId };
  expect(await (await fetch(`${url}/blocks/0`, { headers })).json()).toMatchObject({
    error: removed,
  });
  const submission = {
    method: 'POST',
    body: 'pay',
    headers: { ...headers, 'Idempotency-Key': 'payment-17' },
  };
  expect(await (await fetch(`${url}/transactions`, submission)).json()).toMatchObject({
    error: { code: 'OUTCOME_UNKNOWN', cause: 'CHANNEL_REMOVED', retryable: false },
  });
}, 120_000);
