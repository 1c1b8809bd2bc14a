/**
 * Tests which files are replaced and which records are kept when a damaged data directory is
 * opened.
 */
import fs, { readdirSync, readFileSync, writeFileSync } from 'node:fs';
import { syncBuiltinESMExports } from 'node:module';
import { join } from 'node:path';
import { flipBits, readDataFile, regionsOf } from '@cairn/test/support/bit-flips';
import { fatal } from '@cairn/test/support/fatal';
import { temporaryFolder } from '@cairn/test/support/folder';
import { afterAll, describe, expect, test, vi } from 'vitest';
import { dataSetAsideMs, openDataDirectory, openLmdbDisk } from '../../src/index.ts';
import type { DataSetAside } from '../../src/recovery/damaged-data.ts';
import { blockBytes, firstWrong, nextWrite, openStore } from '../support/fixture.ts';
import { createDataFile, PAGE_SIZES } from '../support/page-sizes.ts';

const BLOCKS = 25;
const RENUMBERED = { isSalvaged: true, isRenumbered: true };
const root = temporaryFolder(afterAll);

/** The page size decides which records share a page, so it must not depend on the machine. */
async function createLedger(name: string, pageBytes = 4_096) {
  const directory = join(root, `${name} ${pageBytes}`);
  await createDataFile(directory, pageBytes);
  const disk = await openLmdbDisk({ directory, fatal });
  const channel = await openStore(disk);
  for (let number = 1; number < BLOCKS; number += 1) {
    await new Promise<void>((done) => channel.store.commit([nextWrite(channel, number)], done));
  }
  await disk.close();
  const path = join(directory, 'data.mdb');
  const file = readDataFile(path);
  const startOf = (region: string) => regionsOf(file).findLast((it) => it.name === region)!.start;
  return { directory, path, file, startOf };
}

/**
 * Returns the state record as the previous LMDB transaction left it, including its node header, and
 * the page that holds the record.
 */
function previousState({ file, startOf }: Awaited<ReturnType<typeof createLedger>>) {
  const previous = Buffer.from(file);
  previous.writeBigUInt64LE(0n, startOf('newer meta page') + 152);
  const regions = regionsOf(previous);
  const { start } = regions.find(({ name }) => name === 'node of S')!;
  const value = regions.find(({ name }) => name === 'value of S')!;
  const pageBytes = file.readUInt32LE(48);
  const pageStart = start - (start % pageBytes);
  return {
    record: previous.subarray(start, value.start + value.length),
    page: previous.subarray(pageStart, pageStart + pageBytes),
  };
}

/** Returns what was set aside, and the first fault in the ledger, which is null if it is intact. */
async function reopen(directory: string) {
  const setAside: DataSetAside[] = [];
  const disk = await openDataDirectory(
    { directory, fatal },
    {
      wallMs: Date.now,
      setAside: (data) => setAside.push(data),
      numbers: () => ({ known: 1, fresh: 2 }),
      migrated: () => {},
    },
  );
  try {
    const channel = await openStore(disk);
    expect(channel.directory === 2).toBe(setAside[0]?.isRenumbered ?? false);
    return { setAside, fault: firstWrong(channel, BLOCKS) };
  } catch (error) {
    return { setAside, fault: (error as Error).message };
  } finally {
    await disk.close();
  }
}

describe('a damaged data file', () => {
  test.each([
    ['a page flag', 'header of leaf page', 18, 6],
    ['the flags of the data tree', 'newer meta page', 100, 1],
    ["the end of a page's unused space", 'header of leaf page', 22, 6],
    ['the depth of the data tree', 'newer meta page', 102, 1],
    ['a page count', 'newer meta page', 106, 0],
    ['a magic number', 'older meta page', 24, 0],
  ])(
    'loses no record after a bit flip in %s, and the original is kept',
    async (name, region, byte, bit) => {
      const { directory, path, startOf } = await createLedger(name);
      flipBits(path, [(startOf(region) + byte) * 8 + bit]);
      const damaged = readDataFile(path);
      const { setAside, fault } = await reopen(directory);
      expect(fault).toBeNull();
      expect(setAside).toMatchObject([{ isSalvaged: true, isRenumbered: false }]);
      expect(readDataFile(setAside[0]!.path).equals(damaged)).toBe(true);
    },
  );

  test.each([
    ['the free list', 'header of free-list page', 18, 6],
    ['the id of the newer header, which then looks older', 'newer meta page', 152, 1],
    ["the store's first record", 'value of store', 5, 0],
    ['the id of the older header', 'older meta page', 153, 0],
    ['the length in the newer header', 'newer meta page', 148, 0],
  ])(
    'keeps every record, but gets a new identity, after a bit flip in %s',
    async (name, region, byte, bit) => {
      const { directory, path, file, startOf } = await createLedger(name);
      // Clearing bit 1 turns transaction n into n - 2.
      expect(file[startOf('newer meta page') + 152]! & 2).toBe(2);
      flipBits(path, [(startOf(region) + byte) * 8 + bit]);
      expect(await reopen(directory)).toMatchObject({ setAside: [RENUMBERED], fault: null });
    },
  );

  test.each([
    ['older', null],
    ['newer', `newest number ${BLOCKS - 2}`],
  ])('gets a new identity if its %s header is lost', async (which, fault) => {
    const { directory, path, file, startOf } = await createLedger(which);
    const start = startOf(`${which} meta page`);
    writeFileSync(path, file.fill(0, start, start + 4_096));
    expect(await reopen(directory)).toMatchObject({ setAside: [RENUMBERED], fault });
  });

  test.each([
    [2, 3],
    [3, 2],
  ])('keeps the intact block if the key of block %i becomes %i', async (damaged, intact) => {
    const { directory, path, file } = await createLedger(`key ${damaged}`);
    const { start, length } = regionsOf(file).filter(({ name }) => name === 'key of B')[damaged]!;
    flipBits(path, [(start + length - 1) * 8]);
    expect((await reopen(directory)).fault).toContain(`block ${damaged} is missing`);
    const disk = await openLmdbDisk({ directory, fatal });
    expect((await openStore(disk)).block(intact)).toEqual(blockBytes(intact));
    await disk.close();
  });

  test('gets a new identity if a pointer leads to an outdated page, which may hold an old vote', async () => {
    const { directory, path, file, startOf } = await createLedger('outdated');
    const pageBytes = file.readUInt32LE(48);
    const pageOf = (offset: number): number => Math.floor(offset / pageBytes);
    const state = startOf('key of S');
    const stateKey = file.subarray(state, state + 6);
    // The previous transaction's tree is still in the file, with its own version of the state.
    const previous = Buffer.from(file);
    previous.writeBigUInt64LE(0n, startOf('newer meta page') + 152);
    const outdated = regionsOf(previous).find(({ name }) => name === 'key of S')!.start;
    expect(file.subarray(outdated, outdated + 6)).toEqual(stateKey);
    const pointer = regionsOf(file).find(
      ({ name, start }) => name === 'node of branch' && file.readUInt32LE(start) === pageOf(state),
    )!;
    file.writeUInt32LE(pageOf(outdated), pointer.start);
    writeFileSync(path, file);
    expect((await reopen(directory)).setAside).toMatchObject([RENUMBERED]);
  });

  test.each(['record count', 'record offset'])(
    'does not yield an outdated vote left in the unused part of a page after damage to the %s',
    async (damaged) => {
      const ledger = await createLedger(damaged);
      const { directory, path, file, startOf } = ledger;
      const { record, page } = previousState(ledger);
      const start = startOf('node of S') - (startOf('node of S') % page.length);
      const [lower, upper] = [file.readUInt16LE(start + 20), file.readUInt16LE(start + 22)];
      // LMDB reuses page buffers without clearing the space between the offsets and the records.
      const offset = lower + 2;
      expect(offset + record.length).toBeLessThan(upper);
      record.copy(file, start + 24 + offset);
      if (damaged === 'record offset') file.writeUInt16LE(offset, startOf('offset of S'));
      else {
        file.writeUInt16LE(offset, start + 24 + lower);
        file.writeUInt16LE(lower + 2, start + 20);
      }
      writeFileSync(path, file);
      const { setAside, fault } = await reopen(directory);
      expect(setAside).toMatchObject([{ isSalvaged: true }]);
      if (damaged === 'record count') expect(fault).toBeNull();
      else expect(fault).toMatch(/state.*missing/);
    },
  );

  test('gets a new identity if a lost write left a second version of the vote in another page', async () => {
    const ledger = await createLedger('lost write');
    const { directory, path, file, startOf } = ledger;
    const { page } = previousState(ledger);
    page.copy(file, startOf('node of p') - (startOf('node of p') % page.length));
    writeFileSync(path, file);
    expect((await reopen(directory)).setAside).toMatchObject([RENUMBERED]);
  });

  test('does not open a channel whose state is older than its log', async () => {
    const ledger = await createLedger('older state');
    const { directory, path, file, startOf } = ledger;
    const { record } = previousState(ledger);
    record.copy(file, startOf('node of S'));
    writeFileSync(path, file);
    expect((await reopen(directory)).fault).toMatch(/is damaged/);
  });

  test('is salvaged at the next start if the orderer is killed while it replaces the file', async () => {
    const { directory, path, startOf } = await createLedger('killed');
    flipBits(path, [(startOf('header of leaf page') + 18) * 8 + 6]);
    const { renameSync } = fs;
    const rename = vi.spyOn(fs, 'renameSync').mockImplementation((from, to) => {
      if (`${to}`.endsWith('data.mdb')) throw new Error('killed');
      renameSync(from, to);
    });
    syncBuiltinESMExports();
    const outcome = await reopen(directory).catch((error: Error) => error.message);
    rename.mockRestore();
    syncBuiltinESMExports();
    expect(outcome).toMatch(/killed/);
    expect((await reopen(directory)).fault).toBeNull();
  });

  test.each([0, 0x5a])('is set aside if both headers are overwritten with %i', async (byte) => {
    const { directory, path, file } = await createLedger(`overwritten ${byte}`);
    writeFileSync(path, file.fill(byte, 0, 2 * file.readUInt32LE(48)));
    const { setAside } = await reopen(directory);
    expect(setAside).toMatchObject([{ isSalvaged: false }]);
    expect(readFileSync(setAside[0]!.path).equals(file)).toBe(true);
  });
});

describe.each(PAGE_SIZES)('a data file with pages of %i bytes', (pageBytes) => {
  test('opens intact, and so does its backup', async () => {
    const { directory, file } = await createLedger('intact', pageBytes);
    expect(file.readUInt32LE(48)).toBe(pageBytes);
    const disk = await openLmdbDisk({ directory, fatal, fullCheck: true });
    await disk.copyTo(`${directory} backup`);
    await disk.close();
    for (const each of [directory, `${directory} backup`]) {
      expect(await reopen(each)).toEqual({ setAside: [], fault: null });
    }
  });

  test('keeps its records and its identity after a bit flip in a page flag', async () => {
    const { directory, path, startOf } = await createLedger('flag', pageBytes);
    flipBits(path, [(startOf('header of leaf page') + 18) * 8 + 6]);
    expect(await reopen(directory)).toMatchObject({
      setAside: [{ isRenumbered: false }],
      fault: null,
    });
  });

  test.each(['lost', 'misdirected'])(
    'gets a new identity if a %s write left an outdated vote',
    async (kind) => {
      const ledger = await createLedger(kind, pageBytes);
      const { directory, path, file, startOf } = ledger;
      const number = Math.floor(startOf('node of S') / pageBytes);
      previousState(ledger).page.copy(file, number * pageBytes);
      // After a lost write, a page has its own number and the content of its previous use.
      if (kind === 'lost') file.writeBigUInt64LE(BigInt(number), number * pageBytes);
      writeFileSync(path, file);
      expect((await reopen(directory)).setAside).toMatchObject([RENUMBERED]);
    },
  );
});

test('repeated crashes do not replace an intact data file', async () => {
  const { directory } = await createLedger('crashes');
  for (let crash = 0; crash < 5; crash += 1) {
    writeFileSync(join(directory, 'open'), 'recovering\n');
    expect(await reopen(directory)).toEqual({ setAside: [], fault: null });
  }
  expect(readdirSync(directory).filter((name) => name.startsWith('damaged-'))).toEqual([]);
});

test('only a file that was set aside counts as lost data', async () => {
  const { directory } = await createLedger('set aside');
  expect(dataSetAsideMs(directory)).toBeNull();
  for (const name of ['damaged-9.mdb', 'damaged-12.mdb']) writeFileSync(join(directory, name), '');
  expect(dataSetAsideMs(directory)).toBe(12);
});

test('a damaged lock does not prevent a start', async () => {
  const { directory } = await createLedger('lock');
  const lock = join(directory, 'lock', 'data.mdb');
  for (const damage of [
    (bytes: Buffer) => bytes.fill(0),
    (bytes: Buffer) => bytes.subarray(0, 8_192),
  ]) {
    writeFileSync(lock, damage(readFileSync(lock)));
    expect(await reopen(directory)).toEqual({ setAside: [], fault: null });
  }
});
