/** A download authenticates an orderer on another machine, before and after its key is rotated. */
import { copyFileSync, cpSync, mkdirSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { publicKeyOf } from '@cairn/cluster';
import { afterAll, beforeAll, expect, test, vi } from 'vitest';
import { temporaryFolder } from '../support/folder.ts';
import { commandsIn, type LocalCluster, startLocalCluster } from './support.ts';

vi.setConfig({ testTimeout: 120_000, hookTimeout: 120_000 });

let cluster: LocalCluster;
let oldKey: string;

const keyFile = (name: string) => join(cluster.dir, 'keys', `${name}.nk`);
const oldSeed = () => join(cluster.dir, '..', 'old-seed');
const done = (...words: string[]) => commandsIn(cluster.dir).done(...words);

beforeAll(async () => {
  cluster = await startLocalCluster(3);
  copyFileSync(keyFile('orderer1.signing'), oldSeed());
  oldKey = publicKeyOf(oldSeed());
  await done('orderer', 'rotate-key', 'orderer1');
});
afterAll(() => cluster?.close());

/** Downloads with a directory that has the genesis block, but neither seeds nor data of orderers. */
function download(orderer: string, savedKey?: string) {
  const dir = temporaryFolder();
  cpSync(join(cluster.dir, 'channels'), join(dir, 'channels'), { recursive: true });
  mkdirSync(join(dir, 'keys'));
  if (savedKey !== undefined) writeFileSync(join(dir, 'keys', `${orderer}.signing.pub`), savedKey);
  return commandsIn(dir).here(
    ...['orderer', 'backup', orderer, '--download', join(dir, 'backups'), '--json'],
    ...['--server', cluster.clusterJson().nats, '--nkey', keyFile('admin')],
    ...['--sign-with', `${keyFile('admin.signing')},${oldSeed()}`],
  );
}

async function warningsOf(orderer: string, savedKey?: string): Promise<string[]> {
  const { exitCode, stdout, stderr } = await download(orderer, savedKey);
  expect(exitCode, stdout + stderr).toBe(0);
  return JSON.parse(stdout).warnings;
}

test('the genesis block is enough to authenticate an original key and a rotated key', async () => {
  expect(await warningsOf('orderer2')).toEqual([]);
  expect(await warningsOf('orderer1')).toEqual([]);
});

test('an outdated key file causes a warning, and does not reject the orderer', async () => {
  expect(await warningsOf('orderer1', oldKey)).toEqual([expect.stringContaining(oldKey)]);
});

test('a key that was rotated away is rejected, although the genesis block and a key file have it', async () => {
  await done('orderer', 'stop', 'orderer1');
  rmSync(cluster.clusterJson().orderers[0]!.data, { recursive: true });
  copyFileSync(oldSeed(), keyFile('orderer1.signing'));
  await commandsIn(cluster.dir).startUnready('orderer1');
  const { exitCode, stdout, stderr } = await download('orderer1', oldKey);
  expect(stdout + stderr).toContain('another party is responding');
  expect(exitCode).toBeGreaterThan(0);
});

test('without a quorum, the backup succeeds, but its sender is not authenticated', async () => {
  await done('orderer', 'stop', 'orderer1', '--force');
  await done('orderer', 'stop', 'orderer3', '--force');
  expect(await warningsOf('orderer2', publicKeyOf(keyFile('orderer2.signing')))).toContainEqual(
    expect.stringContaining('not authenticated'),
  );
});
