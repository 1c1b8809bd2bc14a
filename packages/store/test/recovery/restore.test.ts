/** Tests what a restore keeps and reports if the backup is damaged. */
import { existsSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { flipBits, readDataFile, regionsOf } from '@cairn/test/support/bit-flips';
import { afterEach, beforeEach, expect, test } from 'vitest';
import { numberedKey, slotRange, TABLES } from '../../src/format/keys.ts';
import { type DiskOperation, downgradeData, openLmdbDisk, restoreData } from '../../src/index.ts';
import { changeData } from '../../src/open-disk.ts';
import { markAllUnverified } from '../../src/recovery/unverified.ts';
import { nextWrite, openStore } from '../support/fixture.ts';

let folder: string;
let from: string;

const open = (directory: string) =>
  openLmdbDisk({ directory, fatal: (error) => expect.fail(error.message) });

beforeEach(async () => {
  folder = mkdtempSync(join(tmpdir(), 'cairn-restore-'));
  from = join(folder, 'backup');
  const disk = await open(from);
  const channel = await openStore(disk);
  for (let number = 1; number < 6; number += 1) {
    await new Promise<void>((done) => channel.store.commit([nextWrite(channel, number)], done));
  }
  await disk.close();
});

afterEach(() => rmSync(folder, { recursive: true }));

const restore = (isLossAccepted = false) =>
  restoreData({
    from,
    to: join(folder, 'data'),
    directoryId: 9,
    replacedName: null,
    isLossAccepted,
  });

/** Flips a bit of a key in the backup, which puts the key out of order. */
function damageKey(key: Uint8Array): void {
  const bytes = readFileSync(join(from, 'data.mdb'));
  for (let at = bytes.indexOf(key); at >= 0; at = bytes.indexOf(key, at + 1)) {
    bytes[at + key.length - 1]! ^= 0x40;
  }
  writeFileSync(join(from, 'data.mdb'), bytes);
}

async function openRestored() {
  const disk = await open(join(folder, 'data'));
  const { index, directory, unverified } = await openStore(disk);
  await disk.close();
  return { manifest: index.manifest, directory, unverified };
}

test('an intact backup is checked with progress reports, and is not marked for another check', async () => {
  await changeData(from, markAllUnverified);
  const fractions: number[] = [];
  const onProgress = (fraction: number) => fractions.push(fraction);
  await restoreData({
    from,
    to: join(folder, 'data'),
    directoryId: 9,
    replacedName: null,
    onProgress,
  });
  expect(fractions).toEqual(fractions.toSorted((one, other) => one - other));
  expect(fractions).toContain(0.4);
  expect((await openRestored()).unverified).toBeNull();
});

test('a damaged key in the id index is reported, and the backup is restored', async () => {
  damageKey(numberedKey(0, TABLES.indexPage, 2));
  expect(await restore()).toEqual({ damagedIndexes: ['mychannel'], damage: [] });
});

test('a damaged index of release 0.5 is rebuilt with a secret hash key', async () => {
  await downgradeData(from, () => {});
  await changeData(from, (disk) =>
    disk.range({ ...slotRange(0), limit: 1_000 }).flatMap(({ key }): DiskOperation[] => {
      if (key[5] === TABLES.legacyIndex) return [{ type: 'put', key, value: new Uint8Array(9) }];
      return key[5]! >= TABLES.indexEntries ? [{ type: 'remove', key }] : [];
    }),
  );
  await restore();
  const { manifest } = await openRestored();
  expect(manifest.rebuild).not.toBeNull();
  expect(manifest.hashKey.some((byte) => byte !== 0)).toBe(true);
});

test('a block that is lost with a damaged page is named, and the loss must be accepted', async () => {
  damageKey(numberedKey(0, TABLES.block, 2));
  await expect(restore()).rejects.toThrow('damaged pages, which affect block 2 of mychannel.');
  expect((await restore(true)).damage).toEqual(['block 2 of mychannel']);
});

test('damaged blocks in intact pages are named as ranges', async () => {
  const keys = [1, 2, 3, 5].map((number) => numberedKey(0, TABLES.block, number));
  await changeData(from, () => keys.map((key) => ({ type: 'put', key, value: Uint8Array.of(1) })));
  expect((await restore()).damage).toEqual(['blocks 1 to 3 of mychannel', 'block 5 of mychannel']);
  expect((await openRestored()).unverified).not.toBeNull();
});

test('a backup with a damaged free list is restored with all its blocks', async () => {
  const path = join(from, 'data.mdb');
  const regions = regionsOf(readDataFile(path));
  const { start } = regions.find(({ name }) => name === 'header of free-list page')!;
  flipBits(path, [(start + 18) * 8 + 6]);
  const { damage } = await restore(true);
  expect(damage).toEqual(['the data file, whose latest write may be missing']);
  expect((await openRestored()).directory).toBe(9);
});

test('a review sees the channels, and can cancel the restore before the target exists', async () => {
  const to = join(folder, 'data');
  const review = (channels: unknown) => {
    expect(channels).toMatchObject([{ channel: 'mychannel', kept: 0 }]);
    throw new Error('Wrong ledger.');
  };
  const restoring = restoreData({ from, to, directoryId: 9, replacedName: null, review });
  await expect(restoring).rejects.toThrow('Wrong ledger.');
  expect(existsSync(to)).toBe(false);
});

test.each([
  ['a block', numberedKey(0, TABLES.block, 2), 'is damaged: block 2 of mychannel'],
  ['no block', numberedKey(0, TABLES.indexPage, 2), 'has damaged pages'],
])('damage that costs %s is reported before existing data is replaced', async (_, key, message) => {
  const to = join(folder, 'data');
  await restore();
  const existing = readFileSync(join(to, 'data.mdb'));
  damageKey(key);
  await expect(restore()).rejects.toThrow(/already contains data, and the backup .* is damaged/);
  const events: unknown[] = [];
  const note = (event: unknown) =>
    void events.push([event, readFileSync(join(to, 'data.mdb')).equals(existing)]);
  const options = { from, to, directoryId: 10, replacedName: 'old.mdb', isLossAccepted: true };
  await restoreData({ ...options, warn: note, review: note });
  expect(events).toMatchObject([
    [[{ channel: 'mychannel' }], true],
    [expect.stringContaining(message), true],
  ]);
});
