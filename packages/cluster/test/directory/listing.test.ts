import { mkdirSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { temporaryFolder } from '@cairn/test/support/folder';
import { expect, test } from 'vitest';
import { requireClusterFile } from '../../src/directory/cluster-file.ts';
import { listingOf } from '../../src/directory/listing.ts';
import { clusterDirectoryAt } from '../../src/directory/paths.ts';
import { prepareCluster } from '../../src/lifecycle/init.ts';

/** Returns a directory that lists two channels, and has the genesis block of one. */
async function createDirectory() {
  const clusterDir = clusterDirectoryAt(join(temporaryFolder(), 'cluster'));
  const spec = { orderers: 2, natsPort: 0, httpPort: 0, operationsPort: 0 };
  await prepareCluster(clusterDir, spec, { startsOrderers: false });
  const cluster = { ...requireClusterFile(clusterDir), channels: ['audit', 'payments'] };
  writeFileSync(join(clusterDir.directory, 'cluster.json'), JSON.stringify(cluster));
  mkdirSync(dirname(clusterDir.genesis('payments')), { recursive: true });
  writeFileSync(clusterDir.genesis('payments'), '');
  return { clusterDir, cluster };
}

const orderers = ['orderer1', 'orderer2'];

test("a deployment's directory lists its orderers and created channels at any address", async () => {
  const { clusterDir } = await createDirectory();
  expect(listingOf({ clusterDir, cluster: null })).toEqual({ channels: ['payments'], orderers });
});

test("a local cluster's directory lists them only at its own address", async () => {
  const { clusterDir, cluster } = await createDirectory();
  mkdirSync(join(clusterDir.directory, 'data'));
  expect(listingOf({ clusterDir, cluster: null })).toEqual({ channels: [], orderers: [] });
  expect(listingOf({ clusterDir, cluster })).toEqual({ channels: cluster.channels, orderers });
});
