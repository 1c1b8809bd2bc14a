/** Tests the size limits and the startup check of large data files. */
import {
  closeSync,
  existsSync,
  ftruncateSync,
  openSync,
  readFileSync,
  readSync,
  statSync,
  writeFileSync,
  writeSync,
} from 'node:fs';
import { setImmediate as nextTurn } from 'node:timers/promises';
import { regionsOf } from '@cairn/test/support/bit-flips';
import { fatal } from '@cairn/test/support/fatal';
import { temporaryFolder } from '@cairn/test/support/folder';
import { afterAll, describe, expect, test } from 'vitest';
import { removalsIn } from '../../src/channel/clearing.ts';
import { numberedKey, TABLES } from '../../src/format/keys.ts';
import { type Disk, type DiskOperation, openLmdbDisk } from '../../src/index.ts';
import type { LmdbDiskOptions } from '../../src/lmdb/lmdb-disk.ts';
import { sizeLimitOn } from '../../src/lmdb/size-limit.ts';

const root = temporaryFolder(afterAll);
const MEBIBYTE = 1024 ** 2;
const TEBIBYTE = 1024 ** 4;
const open = (name: string, options: Partial<LmdbDiskOptions> = {}) =>
  openLmdbDisk({ directory: `${root}/${name}`, fatal, ...options });
const commit = (disk: Disk, operations: readonly DiskOperation[]): Promise<void> =>
  new Promise((done) => disk.commit(operations, done));
const blockKey = (number: number): Uint8Array => numberedKey(0, TABLES.block, number);
const put = (number: number, bytes: number): DiskOperation => ({
  type: 'put',
  key: blockKey(number),
  value: new Uint8Array(bytes).fill(0xab),
});

async function create(name: string, operations: readonly DiskOperation[]): Promise<string> {
  const disk = await open(name);
  await commit(disk, operations);
  await disk.close();
  return `${root}/${name}/data.mdb`;
}

/** Calls `change` with the offset of each meta page. */
function editMetaPages(
  path: string,
  change: (file: number, at: number, pageBytes: number) => void,
) {
  const file = openSync(path, 'r+');
  const header = Buffer.alloc(52);
  readSync(file, header);
  const pageBytes = header.readUInt32LE(48);
  for (const at of [0, pageBytes]) change(file, at, pageBytes);
  closeSync(file);
}

describe('the size of the data file', () => {
  // Page numbers exceed 2^31 at 8 TiB.
  test.each([1, 8])('can exceed %i TiB', async (tebibytes) => {
    const name = `sparse-${tebibytes}`;
    const path = await create(name, [put(0, 100)]);
    const startBytes = tebibytes * TEBIBYTE - MEBIBYTE;
    // Declaring a sparse region as allocated makes LMDB continue after it.
    editMetaPages(path, (file, at, pageBytes) => {
      const lastPage = Buffer.alloc(8);
      lastPage.writeBigUInt64LE(BigInt(startBytes / pageBytes - 1));
      writeSync(file, lastPage, 0, 8, at + 144);
      ftruncateSync(file, startBytes);
    });
    const disk = await open(name);
    for (let number = 1; number <= 4; number += 1) await commit(disk, [put(number, MEBIBYTE)]);
    expect(disk.freeBytes()).toBeGreaterThan(64 * MEBIBYTE);
    await disk.close();
    expect(statSync(path).size).toBeGreaterThan(tebibytes * TEBIBYTE);
    const reopened = await open(name, { fullCheck: true });
    expect(Buffer.alloc(MEBIBYTE, 0xab).equals(reopened.get(blockKey(4))!)).toBe(true);
    await reopened.close();
  });

  test('is limited by the disk, unless the file system has a smaller maximum file size', () => {
    const ofSize = (type: number, bytes: number) => ({ type, bsize: 4096, blocks: bytes / 4096 });
    const [xfs, ext4] = [0x58465342, 0xef53];
    expect(sizeLimitOn(ofSize(xfs, 3 * TEBIBYTE), 0).limitBytes).toBe(12 * TEBIBYTE);
    const limit = sizeLimitOn(ofSize(ext4, 20 * TEBIBYTE), 0);
    expect(limit.limitBytes).toBe(16 * TEBIBYTE - 64 * MEBIBYTE);
    expect(limit.message).toContain('the largest file that its file system supports');
  });

  test('is reported with a specific message when the map fills up before the disk', async () => {
    const disk = await open('small-map', { mapBytes: 32 * MEBIBYTE });
    expect(disk.limitBytes).toBe(32 * MEBIBYTE);
    expect(disk.freeBytes()).toBeLessThan(32 * MEBIBYTE);
    expect(disk.sizeLimitMessage()).toMatch(/size limit of 32 MiB.*Restart the orderer/);
    await disk.close();
  });
});

describe('the startup check', () => {
  const records = Array.from({ length: 3_000 }, (_, number) => put(number, 1_500));

  test('reports rising progress and lets the event loop run', async () => {
    await create('progress', records);
    const reports: [done: number, total: number, turn: number][] = [];
    let turn = 0;
    let next = setImmediate(function count() {
      turn += 1;
      next = setImmediate(count);
    });
    const disk = await open('progress', {
      onCheckProgress: (done, total) => reports.push([done, total, turn]),
    });
    clearImmediate(next);
    await disk.close();
    const done = reports.map(([bytes]) => bytes);
    expect(done).toEqual(done.toSorted((a, b) => a - b));
    expect(done.at(-1)).toBe(reports[0]![1]);
    expect(new Set(reports.map((report) => report[2])).size).toBeGreaterThan(2);
  });

  test('can be cancelled, which releases the directory', async () => {
    await create('cancelled', records);
    const controller = new AbortController();
    const onCheckProgress = () => controller.abort(new Error('cancelled'));
    const opening = open('cancelled', { signal: controller.signal, onCheckProgress });
    await expect(opening).rejects.toThrow('cancelled');
    await (await open('cancelled')).close();
  });

  test('finds a live page on the free list before a write can reuse the page', async () => {
    await create('live', [put(0, 100)]);
    const path = await create('live', [put(1, 100)]);
    const content = readFileSync(path).subarray(0, MEBIBYTE);
    const startOf = (name: string) => regionsOf(content).find((it) => it.name === name)!.start;
    const [list, leaf] = [startOf('value of free list'), startOf('header of leaf page')];
    content.writeBigUInt64LE(1n, list);
    content.writeBigUInt64LE(content.readBigUInt64LE(leaf), list + 8);
    writeFileSync(path, content);
    await expect(open('live')).rejects.toThrow('is in use twice');
    expect(readFileSync(path).equals(content)).toBe(true);
  });

  test('finds a damaged value header in a large file after a repeated crash', async () => {
    const path = await create('repeated', [put(0, 100_000)]);
    const marker = `${root}/repeated/open`;
    // Turn the value into one of 400 MiB whose page header still has the old page count.
    const content = readFileSync(path).subarray(0, MEBIBYTE);
    const pageBytes = content.readUInt32LE(48);
    const pages = BigInt((400 * MEBIBYTE) / pageBytes);
    const reference = content.indexOf(blockKey(0)) + blockKey(0).length;
    const lastPage = content.readBigUInt64LE(reference) + pages - 1n;
    content.writeBigUInt64LE(pages, reference + 16);
    for (const at of [0, pageBytes]) {
      content.writeBigUInt64LE(pages, at + 96 + 24);
      content.writeBigUInt64LE(lastPage, at + 144);
    }
    writeFileSync(path, content);
    editMetaPages(path, (file) => ftruncateSync(file, Number(lastPage + 1n) * pageBytes));

    writeFileSync(marker, '');
    const afterFirstCrash = await open('repeated');
    const leftBySecondCrash = readFileSync(marker);
    await afterFirstCrash.close();
    await expect(open('repeated', { readOnly: true })).rejects.toThrow('not the overflow page');
    writeFileSync(marker, leftBySecondCrash);
    await expect(open('repeated')).rejects.toMatchObject({ code: 'DATA_FILE_DAMAGED' });
  });
});

test('a backup reports its progress', async () => {
  const disk = await open('source');
  await commit(disk, [put(0, MEBIBYTE)]);
  let copiedBytes = 0;
  await disk.copyTo(`${root}/copy`, (bytes) => {
    copiedBytes = bytes;
  });
  await disk.close();
  expect(copiedBytes).toBeGreaterThan(MEBIBYTE);
});

test('a cancelled backup leaves no files, and the data file reuses its pages again', async () => {
  const disk = await open('cancelled');
  await commit(disk, [put(0, 32 * MEBIBYTE), put(1, 100)]);
  const cancel = new AbortController();
  const copying = disk.copyTo(`${root}/half`, undefined, cancel.signal);
  // A check in every turn sees the file before the disk can learn that the copy has finished.
  const hasBegun = () => statSync(`${root}/half.part/data.mdb`, { throwIfNoEntry: false })?.size;
  while (!hasBegun()) await nextTurn();
  cancel.abort(new Error('no room'));
  await expect(copying).rejects.toThrow('no room');
  expect([`${root}/half`, `${root}/half.part`].filter(existsSync)).toEqual([]);
  const bytesBefore = disk.diskBytes();
  for (let count = 0; count < 20; count++) await commit(disk, [put(1, 100_000)]);
  expect(disk.diskBytes() - bytesBefore).toBeLessThan(MEBIBYTE);
  await disk.close();
});

test('closing the disk cancels a backup', async () => {
  const disk = await open('closed');
  const copying = disk.copyTo(`${root}/late`).catch((error: Error) => error.message);
  while (!existsSync(`${root}/late.part`)) await nextTurn();
  await disk.close();
  expect(await copying).toBe('the orderer is stopping');
});

test('large blocks of a removed channel are deleted a few at a time', async () => {
  const disk = await open('clearing');
  await commit(disk, [put(0, MEBIBYTE)]);
  expect(removalsIn(disk, 0)).toHaveLength(4);
  await disk.close();
});
