/** Tests which pages are read after a crash, in files that are too large to check on every start. */
import {
  closeSync,
  existsSync,
  mkdtempSync,
  openSync,
  readFileSync,
  statfsSync,
  writeSync,
} from 'node:fs';
import { type FileHandle, open } from 'node:fs/promises';
import { fatal } from '@cairn/test/support/fatal';
import { temporaryFolder } from '@cairn/test/support/folder';
import { afterAll, beforeEach, describe, expect, test, vi } from 'vitest';
import { commitDurably, type DiskOperation } from '../../src/disk.ts';
import { findDamagedPage } from '../../src/lmdb/data-pages.ts';
import { openDataFile } from '../../src/lmdb/lmdb-disk.ts';
import { OpenMarker, readPreviousRun } from '../../src/lmdb/open-marker.ts';
import { BOUNDED_CHECK_PAGES, checkBeforeOpening } from '../../src/lmdb/startup-check.ts';
import { writeFailedError, writeStalledError } from '../../src/lmdb/write-errors.ts';
import { createDataFile } from '../support/page-sizes.ts';

const root = temporaryFolder(afterAll);
const [EXT4, XFS] = [0xef53, 0x58465342];
const isKillRecognized =
  existsSync('/sys/dev/block') && [EXT4, XFS].includes(statfsSync(root).type);
/** Other systems use the bounded check only with the setting. */
const checkAfterKill = (directory: string) =>
  checkBeforeOpening({ directory, trustDiskSync: !isKillRecognized });
const PAGE_BYTES = 4_096;
const TABLES = 4;
/** Each record fills half a page, so this many commits exceed `ALWAYS_CHECKED_TREE_BYTES`. */
const COMMITS = 50;
const RECORDS_PER_COMMIT = 800;
const OLD_RECORD = 10_001;
const DAMAGED = { code: 'DATA_FILE_DAMAGED' };

const keyOf = (record: number) =>
  Buffer.from(`${record % TABLES}/${`${record}`.padStart(30, '0')}`);
const labelOf = (record: number) => `<record ${record}>`;

/** Appends to several tables in turn, which interleaves their pages as an orderer does. */
async function createLedger(commits = COMMITS): Promise<string> {
  const directory = mkdtempSync(`${root}/data-`);
  await createDataFile(directory, PAGE_BYTES);
  const disk = await openDataFile({ directory, fatal });
  for (let commit = 0; commit < commits; commit += 1) {
    const operations = Array.from({ length: RECORDS_PER_COMMIT }, (_, at): DiskOperation => {
      const record = commit * RECORDS_PER_COMMIT + at;
      return { type: 'put', key: keyOf(record), value: Buffer.alloc(1_800, labelOf(record)) };
    });
    await commitDurably(disk, operations);
  }
  await disk.close();
  return directory;
}

/** Leaves the files that a killed process leaves. */
const crash = (directory: string): void => new OpenMarker(directory).opened();

/** Changes every page that contains the record, because some of them may be outdated copies. */
function damage(
  directory: string,
  record: number,
  change = (page: Buffer): unknown => page.fill(0),
) {
  const file = openSync(`${directory}/data.mdb`, 'r+');
  const content = readFileSync(file);
  for (let at = 0; at < content.length; at += PAGE_BYTES) {
    const page = content.subarray(at, at + PAGE_BYTES);
    if (!page.includes(labelOf(record))) continue;
    change(page);
    writeSync(file, page, 0, PAGE_BYTES, at);
  }
  closeSync(file);
}

async function recordReads(work: () => Promise<unknown>) {
  const handle = await open(import.meta.filename);
  await handle.close();
  const spy = vi.spyOn(Object.getPrototypeOf(handle) as FileHandle, 'read');
  await work();
  const calls = spy.mock.calls as unknown as [Buffer, number, number, number][];
  const reads = calls.map(([, , bytes, position]) => ({ bytes, position }));
  spy.mockRestore();
  return { reads, bytes: reads.reduce((sum, { bytes }) => sum + bytes, 0) };
}

describe('the check after a kill', () => {
  test('reads at most twice the bytes of a file that has a tenth of the records', async () => {
    const measure = async (commits: number): Promise<number> => {
      const directory = await createLedger(commits);
      crash(directory);
      const { reads, bytes } = await recordReads(() => checkAfterKill(directory));
      expect(bytes).toBeGreaterThanOrEqual(BOUNDED_CHECK_PAGES * PAGE_BYTES);
      expect(reads.length).toBeLessThan(1.1 * BOUNDED_CHECK_PAGES);
      return bytes;
    };
    expect(await measure(10 * COMMITS)).toBeLessThan(2 * (await measure(COMMITS)));
  }, 180_000);

  test.each([
    ['first', TABLES],
    ['last', 1],
  ])('finds damage in the newest page of the %s table', async (_name, fromEnd) => {
    const directory = await createLedger();
    crash(directory);
    damage(directory, COMMITS * RECORDS_PER_COMMIT - fromEnd);
    await expect(checkAfterKill(directory)).rejects.toMatchObject(DAMAGED);
  });
});

describe('a damaged old page', () => {
  let directory: string;
  const check = (trustDiskSync: boolean) => checkBeforeOpening({ directory, trustDiskSync });
  beforeEach(async () => {
    directory = await createLedger();
    damage(directory, OLD_RECORD);
  }, 60_000);

  test('is found after a repeated crash', async () => {
    crash(directory);
    await checkAfterKill(directory);
    crash(directory);
    await expect(check(true)).rejects.toMatchObject(DAMAGED);
  });

  test('is found after a reboot, unless the operator trusts the disk', async () => {
    new OpenMarker(directory).opened({ id: 'an earlier boot', errors: 0 });
    await expect(check(false)).rejects.toMatchObject(DAMAGED);
    await check(true);
  });

  test('is found after a read of it has failed', async () => {
    const disk = await openDataFile({ directory, fatal });
    await checkAfterKill(directory);
    expect(() => disk.get(keyOf(OLD_RECORD))).toThrow('cannot be read');
    await expect(check(true)).rejects.toMatchObject(DAMAGED);
    await disk.close();
  });

  test.each([
    ['failed', writeFailedError(new Error('EIO'))],
    ['stalled', writeStalledError(1)],
  ])('is found after a write has %s', async (_name, error) => {
    const disk = await openDataFile({ directory, fatal: () => {} });
    disk.fail(error);
    await vi.waitFor(() => expect(readPreviousRun(directory)).toBe('suspect'), 10_000);
    await expect(check(true)).rejects.toMatchObject(DAMAGED);
  });
});

describe('the whole check', () => {
  const check = (directory: string, windowBytes: number) =>
    findDamagedPage(`${directory}/data.mdb`, { includeValues: true, windowBytes });

  test('reads interleaved tables once, in file order', async () => {
    const directory = await createLedger();
    const { reads, bytes } = await recordReads(async () => {
      expect(await check(directory, 2_048 * PAGE_BYTES)).toBeNull();
    });
    expect(bytes).toBeLessThan(1.2 * readFileSync(`${directory}/data.mdb`).length);
    const long = reads.filter((read) => read.bytes > 64 * PAGE_BYTES);
    expect(long).toEqual(long.toSorted((a, b) => a.position - b.position));
    expect(long.reduce((sum, read) => sum + read.bytes, 0)).toBeGreaterThan(0.8 * bytes);
  });

  test.each([
    ['0', 'has keys out of order'],
    ['2', 'has keys that belong to another page'],
  ])('finds a leaf whose keys belong to table %s, in any window', async (table, problem) => {
    const directory = await createLedger(3);
    expect(await check(directory, PAGE_BYTES)).toBeNull();
    damage(directory, 1_101, (page) =>
      page.write(page.toString('latin1').replaceAll('1/000', `${table}/000`), 'latin1'),
    );
    for (const pages of [1, 7, 65_536])
      expect(await check(directory, pages * PAGE_BYTES)).toContain(problem);
  });
});
