/** The check that all commands apply to a directory that they write to. */
import { temporaryFolder } from '@cairn/test/support/folder';
import { cairn } from '@cairn/test/support/session';
import { expect, test } from 'vitest';
import { outputDirectory } from '../../src/framework/options.ts';

test.each([
  ['s3://bucket/nightly', 'mount it first'],
  ['backup@nas:/ledger', 'HOST:PATH'],
  ['remote:bucket', 'HOST:PATH'],
  ['[::1]:backups', 'HOST:PATH'],
  ['-', 'standard output'],
  ['~/backups', '$HOME'],
  ['~alice', '$HOME'],
])('%s is rejected with a remedy', (path, remedy) => {
  expect(outputDirectory.safeParse(path).error?.issues[0]?.message).toContain(remedy);
});

test.each(['backups', './nas:x', './-', './~', '/mnt/a:b', 'a/b:c', 'b~', 'x-2027-01-02T03:04:05'])(
  '%s is a local directory',
  (path) => expect(outputDirectory.parse(path)).toBe(path),
);

test.each([
  'orderer backup orderer1 --to',
  'orderer backup orderer1 --download',
  'orderer restore backup --to',
  'orderer downgrade',
  'orderer accept-log-loss',
  'archive -c mychannel --to',
  'witness --data',
  'fabric --blocks-dir',
  'init --dir',
  'user add billing --dir',
])('cairn %s rejects a remote directory', async (line) => {
  const dir = line.endsWith('--dir') ? [] : ['--dir', temporaryFolder()];
  const { exitCode, notes } = await cairn([...line.split(' '), 'nas:ledger', ...dir]);
  expect([exitCode, notes]).toEqual([2, expect.stringContaining('HOST:PATH')]);
});
