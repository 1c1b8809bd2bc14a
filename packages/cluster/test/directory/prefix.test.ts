import { existsSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { temporaryFolder } from '@cairn/test/support/folder';
import { cairn } from '@cairn/test/support/session';
import { expect, test } from 'vitest';
import { requireClusterFile } from '../../src/directory/cluster-file.ts';
import { clusterDirectoryAt } from '../../src/directory/paths.ts';
import { writeNatsConfiguration } from '../../src/directory/user-lists.ts';
import { initialise } from '../../src/lifecycle/init.ts';

const orderers = [0, 1].map((at) => ({ http: 30_010 + at, operations: 30_020 + at }));
const ports = { nats: 30_000, console: 30_001, orderers };

function stoppedCluster(prefix?: string) {
  const clusterDir = clusterDirectoryAt(temporaryFolder());
  const { channelsDirectory } = clusterDir;
  const init = (prefix?: string) => initialise(clusterDir, { channelsDirectory, ports, prefix });
  init(prefix);
  const run = (line: string, environment = {}) =>
    cairn([...line.split(' '), '--dir', clusterDir.directory], environment);
  const permissions = () =>
    [clusterDir.natsConfiguration, clusterDir.natsUsers].map((path) => readFileSync(path, 'utf8'));
  const prefixes = () => [
    ...new Set(
      permissions()
        .join()
        .match(/\w+(?=\.\*\.events")/g),
    ),
  ];
  const configure = (prefix: string, ...names: string[]): void => {
    for (const path of names.map(clusterDir.ordererFile)) {
      writeFileSync(path, readFileSync(path, 'utf8').replace(/^prefix: .*/m, `prefix: ${prefix}`));
    }
  };
  return { clusterDir, init, run, permissions, prefixes, configure };
}

test("another cluster's prefix is rejected before anything changes, except that a user is removed", async () => {
  const { clusterDir, run, permissions } = stoppedCluster();
  const before = permissions();
  for (const result of [
    await run('user add billing --prefix shop'),
    await run('user add billing', { CAIRN_PREFIX: 'shop' }),
    await run('orderer add billing --prefix shop'),
  ]) {
    expect(result).toMatchObject({
      exitCode: 2,
      notes: expect.stringMatching(/"cairn", not "shop"/),
    });
  }
  expect([permissions(), existsSync(clusterDir.loginSeed('billing'))]).toEqual([before, false]);
  expect((await run('user add billing')).exitCode).toBe(0);
  expect((await run('user remove billing', { CAIRN_PREFIX: 'shop' })).exitCode).toBe(0);
  expect(permissions()).toEqual(before);
});

test('permissions keep a prefix that the orderers get from their environment', async () => {
  const { clusterDir, init, run, permissions, prefixes } = stoppedCluster();
  writeNatsConfiguration(clusterDir, requireClusterFile(clusterDir), 'shop');
  const before = permissions();
  for (const line of [
    'user add billing',
    'user add billing --prefix shop',
    'user remove billing',
  ]) {
    expect([(await run(line)).exitCode, prefixes()]).toEqual([0, ['shop']]);
  }
  expect(init('shop').warnings).toEqual([]);
  expect(permissions()).toEqual(before);
});

test('init applies the prefix once every orderer file has it, and new orderers inherit it', async () => {
  const { clusterDir, init, run, prefixes, configure } = stoppedCluster();
  configure('shop', 'orderer1');
  init();
  expect(prefixes()).toEqual(['cairn']);
  configure('shop', 'orderer2');
  expect(init().warnings).toEqual([expect.stringContaining('from "cairn" to "shop"')]);
  expect(prefixes()).toEqual(['shop']);
  rmSync(clusterDir.ordererFile('orderer2'));
  init();
  expect((await run('orderer add orderer3')).exitCode).toBe(0);
  expect(prefixes()).toEqual(['shop']);
  for (const path of ['orderer2', 'orderer3'].map(clusterDir.ordererFile)) {
    expect(readFileSync(path, 'utf8')).toContain('prefix: shop');
  }
});

test('init records the prefix of a new cluster, and warns about another one later', async () => {
  const { init, run, prefixes } = stoppedCluster('shop');
  expect([init().warnings, prefixes()]).toEqual([[], ['shop']]);
  const { exitCode, notes } = await run('init', { CAIRN_PREFIX: 'other' });
  expect([exitCode, prefixes()]).toEqual([0, ['shop']]);
  expect(notes).toContain('"shop", not "other"');
});

test('user add applies the prefix of the orderer files only when it is passed', async () => {
  const { run, prefixes, configure } = stoppedCluster();
  configure('shop', 'orderer1', 'orderer2');
  expect([(await run('user add billing')).exitCode, prefixes()]).toEqual([0, ['cairn']]);
  expect([(await run('user add web --prefix shop')).exitCode, prefixes()]).toEqual([0, ['shop']]);
});

test.each(['console', 'nats-server'])(
  'an orderer cannot take over the files of %s',
  async (name) => {
    const { clusterDir, run } = stoppedCluster();
    expect((await run(`orderer add ${name}`)).exitCode).toBe(2);
    expect(existsSync(clusterDir.ordererFile(name))).toBe(false);
  },
);
