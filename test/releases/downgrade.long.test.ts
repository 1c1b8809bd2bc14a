/** Checks which steps `cairn orderer downgrade` takes for each release, and what it reports. */
import { createHash } from 'node:crypto';
import { existsSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { RELEASES } from '@cairn/store';
import { expect, onTestFinished, test } from 'vitest';
import { cairnHere } from '../support/command.ts';
import { requireIntact } from './intact.ts';
import { migrateHere } from './migration.ts';
import { releaseNames, unpack } from './support.ts';

function prepare(release: string, path: string) {
  const data = unpack(release);
  onTestFinished(() => data.remove());
  const directory = join(data.path, path);
  const downgrade = (...flags: string[]) =>
    cairnHere(['orderer', 'downgrade', directory, '--dir', data.cluster, ...flags]);
  const isChangedBy = async (...flags: string[]): Promise<boolean> => {
    const { exitCode, stdout, stderr } = await downgrade(...flags, '--json');
    expect(exitCode, stdout + stderr).toBe(0);
    return JSON.parse(stdout).changed;
  };
  const hashData = () =>
    createHash('sha256')
      .update(readFileSync(join(directory, 'data.mdb')))
      .digest('hex');
  return { data, directory, downgrade, isChangedBy, hashData };
}

test('every release is a target', () => {
  const numbered = releaseNames.flatMap((name) => /^\d+\.\d+/.exec(name)?.[0] ?? []);
  expect(RELEASES).toEqual(expect.arrayContaining(['0.1', '0.2', ...numbered]));
});

test('only releases up to 0.9 need the log of a crash to be emptied', async () => {
  const { directory, downgrade, isChangedBy, hashData } = prepare('0.11.0', 'crashed');
  const before = hashData();
  expect(await isChangedBy('--to', '0.11')).toBe(false);
  expect((await downgrade('--to', '0.10')).stdout).toMatch(/Release 0\.10 .* nothing to do/);
  expect(hashData()).toBe(before);
  expect(await isChangedBy('--to', '0.9')).toBe(true);
  expect(existsSync(join(directory, 'data.wal'))).toBe(false);
  expect(await isChangedBy('--to', '0.6')).toBe(false);
});

test('by default, the id index is converted once', async () => {
  const { data, directory, isChangedBy } = prepare('0.11.0', 'cluster/data/orderer1');
  expect(await isChangedBy()).toBe(true);
  for (const to of ['0.5', '0.4', '0.3', '0.2']) expect(await isChangedBy('--to', to)).toBe(false);
  await requireIntact(data, directory);
});

test('migrated data returns to release 0.1 once', async () => {
  const { directory, isChangedBy } = prepare('ff68859', 'cluster/data/orderer1');
  await migrateHere(directory);
  expect(await isChangedBy('--to', '0.1')).toBe(true);
  expect(await isChangedBy('--to', '0.1')).toBe(false);
});

test('data that cannot return to release 0.1 is left unchanged', async () => {
  const { downgrade, hashData } = prepare('0.11.0', 'crashed');
  const before = hashData();
  expect((await downgrade('--to', '0.1')).stderr).toContain('not written by that release');
  expect(hashData()).toBe(before);
});

test('a missing directory is an error even if the release needs no conversion', async () => {
  const { downgrade } = prepare('0.11.0', 'missing');
  expect((await downgrade('--to', '0.11')).stderr).toContain('does not exist');
});
