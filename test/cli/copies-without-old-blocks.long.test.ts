/** Verifies, backs up, restores and recovers data directories that have been pruned. */
import { rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { openLmdbDisk, Store } from '@cairn/store';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { cairn } from '../support/command.ts';
import { fatal } from '../support/fatal.ts';
import { makeGuardedDirectory } from '../support/guarded-directory.ts';
import { once } from '../support/once.ts';
import { settled } from '../support/settled.ts';
import { anyFreePorts, commandsIn, waitUntilIndexed } from './support.ts';

const directory = makeGuardedDirectory('cairn-old-blocks-', { hasDetached: true });
const dir = join(directory.path, '.cairn');
const { here, done } = commandsIn(dir);
const ORDERERS = ['orderer1', 'orderer2', 'orderer3'];
const BLOCKS = 700;
const data = (orderer: string): string => join(dir, 'data', orderer);

/** Gives each transaction its own block. */
async function submit(count: number, prefix: string): Promise<void> {
  const lines = Array.from({ length: count }, (_, at) => `${prefix} ${at}`);
  // The lines share a request, whose reply waits for hundreds of blocks.
  const words = ['submit', '-c', 'small', '--lines', '-', '--timeout-ms', '90000', '--dir', dir];
  const { exitCode, stderr } = await cairn(words, { input: `${lines.join('\n')}\n` });
  expect(exitCode, stderr).toBe(0);
}

/** Prunes blocks, as an orderer does once they are archived. */
async function cut(path: string): Promise<void> {
  const disk = await openLmdbDisk({ directory: path, fatal });
  const store = Store.open(disk, { directory: null });
  const small = store.channels().find(({ name }) => name === 'small')!;
  const channel = store.channel(small.channelId);
  await new Promise<void>((resolve) => channel.cut(resolve));
  expect(channel.kept).toBe(256);
  store.close();
  await disk.close();
}

/** Status is expected to report only that each orderer has no archive for its pruned blocks. */
async function expectThreeVoters(): Promise<void> {
  await settled(dir, { channel: 'small' });
  const { channels } = JSON.parse((await here('status', '-c', 'small', '--json')).stdout);
  const noArchive = { message: expect.stringContaining('has no "archive"') };
  expect(channels[0]).toMatchObject({ up: 3, problems: [noArchive, noArchive, noArchive] });
}

beforeAll(async () => {
  const up = await cairn(['up', '--detach', '--orderers', '3', '--dir', dir, ...anyFreePorts]);
  expect(up.exitCode, up.stderr).toBe(0);
  const definition = join(directory.path, 'small.yaml');
  writeFileSync(definition, 'channel: small\nmembers: all\nbatch:\n  maxTransactions: 1\n');
  await done('channel', 'create', '-f', definition);
  await submit(BLOCKS, 'old');
  await waitUntilIndexed(dir, 'small', BLOCKS);
  for (const orderer of ORDERERS) await done('stop', orderer, '--force');
  for (const orderer of ORDERERS) await cut(data(orderer));
}, 120_000);

afterAll(async () => {
  await here('down');
  await directory.remove();
});

const verifyAndStart = once(async () => {
  for (const orderer of ORDERERS) {
    const text = await done('verify', '--data', data(orderer));
    expect(text).toMatch(/small: \d+ blocks verified .*, 25\d older ones by their hashes/);
  }
  for (const orderer of ORDERERS) await done('start', orderer);
  await expectThreeVoters();
  await submit(10, 'new');
});

test('pruned data verifies without an archive', verifyAndStart, 120_000);

test('a backup of pruned data lacks the pruned blocks, and an orderer that is restored from the backup votes again', async () => {
  await verifyAndStart();
  const { path, channels, archives } = JSON.parse(await done('backup', 'orderer2', '--json'));
  const lacking = [
    { channel: 'audit', pruned: null },
    { channel: 'mychannel', pruned: null },
    { channel: 'small', pruned: { first: 1, last: 255 } },
  ];
  const pruned = 'Blocks 1 to 255 of small are pruned, and are not in the backup.';
  expect({ channels, archives }).toMatchObject({ channels: lacking, archives: [] });
  const downloaded = await here('backup', 'orderer2', '--download', join(directory.path, 'copies'));
  expect(downloaded.stdout).toMatch(/small: blocks 256 to \d+/);
  expect(downloaded.stdout).toContain(pruned);
  expect(downloaded.stderr).toContain('no "archive" setting');
  expect(await done('verify', '--data', path)).toMatch(/small: .* by their hashes/);
  await done('stop', 'orderer2', '--force');
  const refused = await here('restore', path, 'orderer2');
  expect(refused).toMatchObject({ exitCode: 1, stderr: expect.stringContaining(pruned) });
  const restored = JSON.parse(await done('restore', path, 'orderer2', '--force', '--json'));
  expect(restored.channels).toMatchObject(lacking);
  await done('start', 'orderer2');
  await expectThreeVoters();
  await submit(10, 'newer');
  await done('stop', 'orderer2', '--force');
  expect(await done('verify', '--data', data('orderer2'))).toMatch(/small: .* by their hashes/);
}, 120_000);

test('an orderer with pruned data recovers the channel after the others are lost', async () => {
  await verifyAndStart();
  for (const orderer of ['orderer1', 'orderer2']) {
    await here('kill', orderer);
    rmSync(data(orderer), { recursive: true });
  }
  expect(await done('recover', '-c', 'small', '--yes')).toContain('orderer3 leads small');
  await submit(10, 'newest');
}, 120_000);
