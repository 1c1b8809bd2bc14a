/** Doctor acts as the unit's user with `setpriv`, which the quick tests do not have. */
import { chmodSync, mkdirSync } from 'node:fs';
import { join } from 'node:path';
import { clusterDirectoryAt } from '@cairn/cluster';
import { loadOrdererConfig } from '@cairn/daemon/config';
import { temporaryFolder } from '@cairn/test/support/folder';
import { cairn } from '@cairn/test/support/session';
import { expect, test } from 'vitest';
import { examineStartup } from '../../src/doctor/startup.ts';

const canSwitchUser = process.platform === 'linux' && process.getuid?.() === 0;

test.runIf(canSwitchUser)("the unit's user must be able to reach the data directory", async () => {
  const folder = temporaryFolder();
  const clusterDir = clusterDirectoryAt(join(folder, 'cluster'));
  const { exitCode } = await cairn([
    ...['init', '--dir', clusterDir.directory, '--orderers', '1'],
    ...['--nats-port', '0', '--http-port', '0', '--operations-port', '0'],
  ]);
  expect(exitCode).toBe(0);
  const parent = join(folder, 'state');
  const data = join(parent, 'orderer1');
  mkdirSync(data, { recursive: true, mode: 0o700 });
  chmodSync(folder, 0o755);
  const environment = { CAIRN_DIRECTORY: data };
  const config = loadOrdererConfig(clusterDir.ordererFile('orderer1'), environment);
  const unit = {
    name: 'cairn@orderer1.service',
    environment,
    user: 'daemon',
    providedPaths: [data, clusterDir.directory],
    hiddenPaths: [],
    writablePaths: null,
  };
  const obstacles = () => examineStartup(config, unit).map(({ message }) => message);
  expect(obstacles()).toEqual([expect.stringContaining(`daemon may not search ${parent}`)]);
  // systemd gives the data directory itself to the user.
  chmodSync(parent, 0o755);
  expect(obstacles()).toEqual([]);
});
