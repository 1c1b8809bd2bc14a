/** Tests `cairn orderer rotate-key --config` on a remote orderer's own machine. */
import { existsSync, linkSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import {
  encodeSeed,
  genesisBlock,
  initialConfig,
  parseChannelName,
  parseOrdererName,
} from '@cairn/ledger';
import { exitCodes } from '@cairn/platform';
import { openLmdbDisk, Store } from '@cairn/store';
import { fatal } from '@cairn/test/support/fatal';
import { temporaryFolder } from '@cairn/test/support/folder';
import { cairn } from '@cairn/test/support/session';
import { expect, test } from 'vitest';
import { publicKeyOf } from '../../src/directory/keys.ts';

/**
 * Opens a data directory and reads the number that identifies it. The caller must close the disk.
 */
async function opened(directory: string) {
  const disk = await openLmdbDisk({ directory, mapBytes: 1024 ** 3, fatal });
  return { disk, number: Store.open(disk, { directory: () => 5 }).directory };
}

async function orderer() {
  const folder = temporaryFolder();
  const [directory, seedFile, config] = ['data', 'orderer.signing.nk', 'orderer.yaml'].map((name) =>
    join(folder, name),
  ) as [string, string, string];
  writeFileSync(seedFile, `${encodeSeed(new Uint8Array(32).fill(1))}\n`, { mode: 0o600 });
  const settings = {
    name: 'orderer1',
    directory,
    nats: { servers: ['nats://127.0.0.1:4222'] },
    keys: { signingSeedFile: seedFile },
  };
  writeFileSync(config, JSON.stringify(settings));
  return { directory, seedFile, words: ['orderer', 'rotate-key', '--config', config] };
}

test('the private key is replaced, and the data directory gets a new identity so that it can rejoin as a voter', async () => {
  const { directory, seedFile, words } = await orderer();
  const { disk, number } = await opened(directory);
  expect(number).toBe(5);
  await disk.close();
  const before = publicKeyOf(seedFile);

  const { exitCode, out } = await cairn([...words, '--json']);
  expect(exitCode).toBe(exitCodes.done);
  const { key } = JSON.parse(out);
  expect(key).not.toBe(before);
  expect(publicKeyOf(seedFile)).toBe(key);
  const after = await opened(directory);
  expect(after.number).not.toBe(number);
  await after.disk.close();
});

test('an interrupted replacement resumes with the seed that it generated', async () => {
  const { directory, seedFile, words } = await orderer();
  await (await opened(directory)).disk.close();
  writeFileSync(`${seedFile}.next`, `${encodeSeed(new Uint8Array(32).fill(2))}\n`, { mode: 0o600 });
  const next = publicKeyOf(`${seedFile}.next`);
  expect((await cairn(words)).out).toBe(`The signing key is ${next}.`);
  expect(publicKeyOf(seedFile)).toBe(next);
  expect(existsSync(`${seedFile}.next`)).toBe(false);
});

test('an interrupted deletion of the old seed is completed, and the new seed is kept', async () => {
  const { seedFile, words } = await orderer();
  const key = publicKeyOf(seedFile);
  writeFileSync(`${seedFile}.cairn-replaced`, `${encodeSeed(new Uint8Array(32).fill(3))}\n`, {
    mode: 0o600,
  });
  expect((await cairn(words)).out).toBe(`The signing key is ${key}.`);
  expect(existsSync(`${seedFile}.cairn-replaced`)).toBe(false);
});

test('a link that an abandoned replacement left does not pass for a finished one', async () => {
  const { directory, seedFile, words } = await orderer();
  await (await opened(directory)).disk.close();
  const before = publicKeyOf(seedFile);
  linkSync(seedFile, `${seedFile}.cairn-replaced`);
  expect((await cairn(words)).exitCode).toBe(exitCodes.done);
  expect(publicKeyOf(seedFile)).not.toBe(before);
});

test("the operator's copy of a seed is kept, and does not pass for a finished replacement", async () => {
  const { directory, seedFile, words } = await orderer();
  await (await opened(directory)).disk.close();
  const before = readFileSync(seedFile, 'utf8');
  writeFileSync(`${seedFile}.old`, before, { mode: 0o600 });
  expect((await cairn(words)).exitCode).toBe(0);
  expect(readFileSync(seedFile, 'utf8')).not.toBe(before);
  expect(readFileSync(`${seedFile}.old`, 'utf8')).toBe(before);
});

test('nothing changes if CAIRN_DIRECTORY is needed to find the data but is not set', async () => {
  const { directory, seedFile, words } = await orderer();
  const elsewhere = temporaryFolder();
  await (await opened(elsewhere)).disk.close();
  const before = readFileSync(seedFile, 'utf8');
  const { exitCode, notes } = await cairn(words);
  expect([exitCode, notes]).toEqual([
    1,
    expect.stringMatching(`${directory} contains no data.*CAIRN_DIRECTORY`),
  ]);
  expect(readFileSync(seedFile, 'utf8')).toBe(before);
  expect(existsSync(`${seedFile}.next`)).toBe(false);
  expect((await cairn(words, { CAIRN_DIRECTORY: elsewhere })).exitCode).toBe(exitCodes.done);
  expect(readFileSync(seedFile, 'utf8')).not.toBe(before);
});

test('the key is not replaced while the orderer is a member of a channel', async () => {
  const { directory, seedFile, words } = await orderer();
  const key = publicKeyOf(seedFile);
  const definition = {
    channel: parseChannelName('mychannel'),
    createdMs: 1,
    members: [{ name: parseOrdererName('orderer1'), key, role: 'voter' as const }],
  };
  const { hash: channelId, bytes } = genesisBlock(initialConfig(definition, () => 5));
  const { disk } = await opened(directory);
  const store = Store.open(disk, { directory: () => 5 });
  const genesis = { name: definition.channel, channelId, genesis: bytes };
  await new Promise((resolve) => store.createChannel(genesis, resolve));
  await disk.close();
  const { exitCode, notes } = await cairn(words);
  expect([exitCode, notes]).toEqual([
    1,
    expect.stringContaining('cairn member remove orderer1 -c mychannel'),
  ]);
  expect(publicKeyOf(seedFile)).toBe(key);
});

test('the seed is not replaced while the orderer runs', async () => {
  const { directory, seedFile, words } = await orderer();
  const { disk } = await opened(directory);
  const before = readFileSync(seedFile, 'utf8');
  const { exitCode, notes } = await cairn(words);
  expect(exitCode).not.toBe(exitCodes.done);
  expect(notes).toMatch(/use|runs|lock/i);
  expect(readFileSync(seedFile, 'utf8')).toBe(before);
  await disk.close();
});

test('keeps the key while a damaged data file is set aside', async () => {
  const { directory, seedFile, words } = await orderer();
  await (await opened(directory)).disk.close();
  const key = publicKeyOf(seedFile);
  const damaged = join(directory, 'damaged-1000.mdb');
  writeFileSync(damaged, 'the only copy of a channel');
  expect((await cairn(words)).notes).toContain('may need its key, so nothing was changed');
  expect(publicKeyOf(seedFile)).toBe(key);

  rmSync(damaged);
  await cairn(words);
  expect(publicKeyOf(seedFile)).not.toBe(key);
});
