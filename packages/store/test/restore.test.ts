/** A backup whose B-tree is damaged is restored only if nothing but the id index is lost. */
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, expect, test } from 'vitest';
import { openLmdbDisk, restoreData } from '../src/index.ts';
import { numberedKey, TABLES } from '../src/keys.ts';
import { nextWrite, openStore } from './support/fixture.ts';

let folder: string;

beforeEach(() => {
  folder = mkdtempSync(join(tmpdir(), 'cairn-restore-'));
});

afterEach(() => rmSync(folder, { recursive: true }));

/** Restores a backup in which one key has a flipped bit that puts it out of order. */
async function restoreWithDamaged(key: Uint8Array): Promise<string[]> {
  const from = join(folder, 'backup');
  const disk = await openLmdbDisk({
    directory: from,
    fatal: (error) => expect.fail(error.message),
  });
  const channel = await openStore(disk);
  for (let number = 1; number < 6; number += 1) {
    await new Promise<void>((done) => channel.store.commit([nextWrite(channel, number)], done));
  }
  await disk.close();
  const bytes = readFileSync(join(from, 'data.mdb'));
  for (let at = bytes.indexOf(key); at >= 0; at = bytes.indexOf(key, at + 1)) {
    bytes[at + key.length - 1]! ^= 0x40;
  }
  writeFileSync(join(from, 'data.mdb'), bytes);
  return restoreData({ from, to: join(folder, 'data'), number: 9, replacedName: null });
}

test('a damaged key in the id index is reported, and the backup is restored', async () => {
  expect(await restoreWithDamaged(numberedKey(0, TABLES.indexPage, 2))).toEqual(['mychannel']);
});

test('a damaged key of a block fails the restore', async () => {
  const restoring = restoreWithDamaged(numberedKey(0, TABLES.block, 2));
  await expect(restoring).rejects.toMatchObject({ code: 'DATA_FILE_DAMAGED' });
});
