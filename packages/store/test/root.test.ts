import {
  chownSync,
  existsSync,
  mkdirSync,
  readdirSync,
  rmSync,
  statSync,
  writeFileSync,
} from 'node:fs';
import { join } from 'node:path';
import { fatal } from '@cairn/test/support/fatal';
import { temporaryFolder } from '@cairn/test/support/folder';
import { afterAll, expect, test } from 'vitest';
import { openLmdbDisk } from '../src/index.ts';

const directory = temporaryFolder(afterAll);
const isSuperuser = process.getuid?.() === 0;
const NOBODY = 65_534;

test.skipIf(!isSuperuser)(
  'an orderer can still start after root has inspected its data',
  async () => {
    const data = join(directory, 'looked-at');
    const open = (readOnly: boolean) =>
      openLmdbDisk({ directory: data, mapBytes: 2 ** 30, fatal, readOnly });
    await (await open(false)).close();
    for (const name of ['lock/data.mdb', 'lock/lock.mdb', 'lock.mdb']) rmSync(join(data, name));
    for (const name of ['', 'data.mdb', 'lock']) chownSync(join(data, name), NOBODY, NOBODY);
    await (await open(true)).close();
    const names = readdirSync(data, { recursive: true, encoding: 'utf8' }).sort();
    expect(names).toEqual(['data.mdb', 'lock', 'lock.mdb', 'lock/data.mdb', 'lock/lock.mdb']);
    for (const name of names)
      expect([name, statSync(join(data, name)).uid]).toEqual([name, NOBODY]);
  },
);

test.skipIf(!isSuperuser)("root can back up the data in another user's directory", async () => {
  const data = join(directory, 'of-nobody');
  mkdirSync(data);
  chownSync(data, NOBODY, NOBODY);
  const disk = await openLmdbDisk({ directory: data, mapBytes: 2 ** 30, fatal });
  const record = { key: Uint8Array.of(1), value: Uint8Array.of(2) };
  await new Promise<void>((done) => disk.commit([{ type: 'put', ...record }], done));
  await disk.copyTo(join(data, 'copy')).finally(() => disk.close());
  const copy = await openLmdbDisk({ directory: join(data, 'copy'), fatal, readOnly: true });
  expect(copy.get(record.key)).toEqual(record.value);
  await copy.close();
});

test('the next process that opens a data directory removes unfinished copies, and no others', async () => {
  const data = join(directory, 'data');
  const open = (readOnly: boolean) =>
    openLmdbDisk({ directory: data, mapBytes: 2 ** 30, fatal, readOnly });
  await (await open(false)).close();
  const unfinished = ['restored.part', 'backups/2026-01-01T00-00-00.000Z.part'].map((name) =>
    join(data, name),
  );
  const others = ['backups/one', 'backups/two.part', 'notes.part'].map((name) => join(data, name));
  for (const path of [...unfinished, ...others]) {
    mkdirSync(path, { recursive: true });
    writeFileSync(join(path, 'data.mdb'), 'half');
  }
  await (await open(true)).close();
  expect(unfinished.filter((path) => existsSync(path))).toEqual(unfinished);
  await (await open(false)).close();
  expect(unfinished.filter((path) => existsSync(path))).toEqual([]);
  expect(others.filter((path) => existsSync(path))).toEqual(others);
});
