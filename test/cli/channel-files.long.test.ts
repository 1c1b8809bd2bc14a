/**
 * Tests which directory of channel definitions a local cluster uses, regardless of the working
 * directory.
 */
import { mkdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, expect, test } from 'vitest';
import { cairn } from '../support/command.ts';
import { temporaryFolder } from '../support/folder.ts';

const folder = temporaryFolder(afterAll);

function define(directory: string, channel: string): void {
  mkdirSync(join(directory, 'channels'), { recursive: true });
  writeFileSync(join(directory, 'channels', `${channel}.yaml`), `channel: ${channel}\n`);
}

async function channelsAfterInit(directory: string): Promise<readonly string[]> {
  const words = ['init', '--dir', join(folder, 'home'), '--json'];
  const { stdout } = await cairn(words, { directory });
  return JSON.parse(stdout).cluster.channels;
}

test('definitions are read from where the cluster was created, not from the current directory', async () => {
  const [own, other] = ['own', 'other'].map((name) => join(folder, name)) as [string, string];
  mkdirSync(own);
  expect(await channelsAfterInit(own)).toEqual(['mychannel']);
  define(other, 'orders');
  expect(await channelsAfterInit(other)).toEqual(['mychannel']);
  define(own, 'payments');
  expect(await channelsAfterInit(other)).toEqual(['payments']);
});
