/** Opening a damaged data directory: which files are replaced, and which records are kept. */
import { existsSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, describe, expect, test } from 'vitest';
import { flipBits, readDataFile, regionsOf } from '../../../test/support/bit-flips.ts';
import type { DataSetAside } from '../src/damaged-data.ts';
import { openDataDirectory, openLmdbDisk } from '../src/index.ts';
import { temporaryDirectory } from './support/children.ts';
import { firstWrong, nextWrite, openStore } from './support/fixture.ts';

const BLOCKS = 25;
const root = temporaryDirectory(afterAll);
const fatal = (error: Error): never => {
  throw error;
};

async function createLedger(name: string) {
  const directory = join(root, name);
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

/** Returns what was set aside, and the first fault in the ledger, which is null if it is intact. */
async function reopen(directory: string) {
  const setAside: DataSetAside[] = [];
  const disk = await openDataDirectory(
    { directory, fatal },
    {
      wallMs: () => 1,
      setAside: (data) => setAside.push(data),
      numbers: () => ({ known: 1, fresh: 2 }),
      migrated: () => {},
    },
  );
  const fault = firstWrong(await openStore(disk), BLOCKS);
  await disk.close();
  return { setAside, fault };
}

describe('a damaged data file', () => {
  test.each([
    ['a page flag', 'header of leaf page', 18, 6],
    ['the flags of the data tree', 'newer meta page', 100, 1],
    ['a page count', 'newer meta page', 106, 0],
    ['a magic number', 'older meta page', 24, 0],
  ])('loses no record to a flip in %s, and is kept', async (name, region, byte, bit) => {
    const { directory, path, startOf } = await createLedger(name);
    flipBits(path, [(startOf(region) + byte) * 8 + bit]);
    const damaged = readDataFile(path);
    const { setAside, fault } = await reopen(directory);
    expect(fault).toBeNull();
    expect(setAside).toMatchObject([{ isSalvaged: true }]);
    expect(readDataFile(setAside[0]!.path).equals(damaged)).toBe(true);
  });

  test('is not salvaged if a pointer leads to an outdated page, which may hold an old vote', async () => {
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
    expect((await reopen(directory)).setAside).toMatchObject([{ isSalvaged: false }]);
  });
});

test('repeated crashes do not replace an intact data file', async () => {
  const { directory } = await createLedger('crashes');
  for (let crash = 0; crash < 5; crash += 1) {
    writeFileSync(join(directory, 'open'), 'recovering\n');
    expect(await reopen(directory)).toEqual({ setAside: [], fault: null });
  }
  expect(existsSync(join(directory, 'damaged-1.mdb'))).toBe(false);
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
