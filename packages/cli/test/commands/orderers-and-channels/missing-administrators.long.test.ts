/** A directory without the administrators' keys must not lower a channel's protection silently. */
import { copyFileSync, mkdirSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { clusterDirectoryAt } from '@cairn/cluster';
import { startCluster } from '@cairn/test/support/cluster';
import { cairnHere } from '@cairn/test/support/command';
import { temporaryFolder } from '@cairn/test/support/folder';
import { expect, onTestFinished, test } from 'vitest';

const WARNING = 'no administrators';

test('init warns if new channels would get no administrators', async () => {
  const { directory, administrators, spareAdministrator } = clusterDirectoryAt(
    join(temporaryFolder(), 'cluster'),
  );
  const init = () => cairnHere(['init', '--orderers', '1', '--dir', directory]);
  expect((await init()).stderr).not.toContain(WARNING);
  for (const path of [administrators, spareAdministrator]) rmSync(path);
  expect(await init()).toMatchObject({ exitCode: 0, stderr: expect.stringContaining(WARNING) });
});

test('channel create warns if the channel gets no administrators', async () => {
  const cluster = await startCluster({ orderers: 1 });
  onTestFinished(() => cluster.close());
  const job = temporaryFolder();
  mkdirSync(join(job, 'keys'));
  for (const file of ['cluster.json', 'keys/admin.nk'])
    copyFileSync(join(cluster.directory, file), join(job, file));
  const create = (channel: string, directory: string) => {
    const file = join(job, `${channel}.yaml`);
    writeFileSync(file, `channel: ${channel}\nmembers: all\n`);
    return cairnHere(['channel', 'create', '-f', file, '--dir', directory]);
  };
  expect(await create('payments', job)).toMatchObject({
    exitCode: 0,
    stderr: expect.stringContaining(WARNING),
  });
  const guarded = await create('invoices', cluster.directory);
  expect([guarded.exitCode, guarded.stderr.includes(WARNING)]).toEqual([0, false]);
});
