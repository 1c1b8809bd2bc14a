import { Store, withLmdbDisk } from '@cairn/store';
import { temporaryFolder } from '@cairn/test/support/folder';
import { cairn } from '@cairn/test/support/session';
import { expect, test } from 'vitest';

test.each([
  ['0.5', []],
  ['0.9', ['--to', '0.9']],
  ['0.13', ['--to', '0.13']],
])('the result names the target release %s', async (release, options) => {
  const directory = temporaryFolder();
  await withLmdbDisk({ directory, fatal: () => {} }, (disk) =>
    Store.open(disk, { directory: () => 1 }),
  );
  const words = ['orderer', 'downgrade', directory, ...options, '--dir', temporaryFolder()];
  expect((await cairn(words)).out).toContain(`Release ${release} can now open`);
  expect(JSON.parse((await cairn([...words, '--json'])).out)).toMatchObject({ release });
});

test('the summary in the help names the default release', async () => {
  const { out } = await cairn(['orderer', 'downgrade', '--help', '--dir', temporaryFolder()]);
  expect(out).toContain('data for release 0.5');
});
