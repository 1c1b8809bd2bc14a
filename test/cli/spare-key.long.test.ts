/** Checks what `cairn doctor` reports about the administrators of channels that an application created. */
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { connect } from '@cairn/client';
import { expect, onTestFinished, test } from 'vitest';
import { commandsIn, startLocalCluster } from './support.ts';

test('doctor warns about a channel until it has the spare key, and exits with 0', async () => {
  const cluster = await startLocalCluster(1);
  onTestFinished(() => cluster.close(), 60_000);
  const { done } = commandsIn(cluster.dir);
  const keyFile = (name: string) => join(cluster.dir, 'keys', name);
  const warnings = async () => {
    const findings: Record<string, string>[] = JSON.parse(await done('doctor', '--json')).findings;
    return findings.filter(({ check, state }) => check === 'keys' && state === 'warning');
  };
  const client = await connect({
    servers: cluster.clusterJson().nats,
    credentials: keyFile('admin.nk'),
  });
  onTestFinished(() => client.close());
  await client
    .channel('acme', await client.createChannel('acme', { members: ['orderer1'] }))
    .submit('welcome');
  expect(await warnings()).toMatchObject([
    { subject: 'acme', message: expect.stringContaining('spare key') },
  ]);

  const spareKey = readFileSync(keyFile('admin.spare.pub'), 'utf8').trim();
  const seeds = ['admin.signing.nk', 'admin.spare.signing.nk'].map(keyFile).join();
  await done('admin', 'add', spareKey, '-c', 'acme', '--sign-with', seeds);
  expect(await warnings()).toEqual([]);

  writeFileSync(keyFile('admin.spare.pub'), '');
  expect(await warnings()).toMatchObject([{ message: expect.stringContaining('is empty') }]);
}, 180_000);
