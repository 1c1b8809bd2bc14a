import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { encodeSeed, SEED_BYTES } from '@cairn/ledger';
import { temporaryFolder } from '@cairn/test/support/folder';
import { expect, test } from 'vitest';
import { publicKeyOfSeed } from '../../src/directory/keys.ts';
import { clusterDirectoryAt } from '../../src/directory/paths.ts';
import { chooseVoter, storeOfflineSeeds } from '../../src/machines/offline-seeds.ts';
import type { DeployContext } from '../../src/machines/quorum.ts';

const channelOf = (...names: string[]) => ({ voters: names.map((name) => ({ name })) });

test('one seed is chosen for channels whose voters overlap', () => {
  const channels = [channelOf('a', 'c', 'b'), channelOf('d', 'c', 'b')];
  expect(channels.map(({ voters }) => chooseVoter(voters, channels)?.name)).toEqual(['b', 'b']);
});

test('a warning lists the channels for which a majority of the seeds is in one place', async () => {
  const seedOf = (name: string) => encodeSeed(Buffer.alloc(SEED_BYTES, name));
  const directory = temporaryFolder();
  for (const name of ['a', 'b']) writeFileSync(join(directory, `${name}.signing.nk`), seedOf(name));
  const voters = {
    majority: ['a', 'b', 'c'],
    half: ['a', 'b', 'c', 'd'],
    minority: ['a', 'c', 'd'],
    // A sole voter's seed is the least that can be stored.
    single: ['a'],
  };
  const states = Object.entries(voters).map(([channel, names]) => {
    const nodes = names.map((name) => ({ name, key: publicKeyOfSeed(seedOf(name)), votes: true }));
    return { kind: 'confirmed', channel, config: { nodes } };
  });
  const warnings: string[] = [];
  const context = {
    clusterDir: clusterDirectoryAt(temporaryFolder()),
    observer: { onWarning: (text: string) => void warnings.push(text) },
    asAdministrator: async () => states,
  } as unknown as DeployContext;
  expect(await storeOfflineSeeds(directory, context)).toEqual([]);
  expect(warnings).toEqual([expect.stringContaining('the voters of majority, which can forge')]);
});
