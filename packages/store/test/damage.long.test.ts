/**
 * Damage to a real data file must never yield wrong bytes or a false "not found", and truncation
 * must not crash the process.
 */

import { copyFileSync, mkdirSync, readFileSync, truncateSync, writeFileSync } from 'node:fs';
import { fatal } from '@cairn/test/support/fatal';
import { temporaryFolder } from '@cairn/test/support/folder';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { openLmdbDisk, Store, StoreError } from '../src/index.ts';
import { bundleChild } from './support/children.ts';
import { type Job, type Outcome, runJobs } from './support/damage.ts';
import { nextWrite, openStore } from './support/fixture.ts';
import { createDataFile } from './support/page-sizes.ts';

const BLOCKS = 60;
/** x86-64 and Apple silicon. With larger pages, most bit flips would hit unused space. */
const PAGE_SIZES = [4_096, 16_384];
const FOREIGN_PAGE_BYTES = 4096;
const directory = temporaryFolder(afterAll);
let reader = '';

beforeAll(async () => {
  reader = await bundleChild('reader', directory);
});

const count = (outcomes: readonly Outcome[], result: Outcome['result']): number =>
  outcomes.filter((outcome) => outcome.result === result).length;

let directories = 0;
function emptyDirectory(): string {
  directories += 1;
  const path = `${directory}/empty-${directories}`;
  mkdirSync(path);
  return path;
}

/** Pseudo-random offsets, the same in every run. */
function sampleOffsets(total: number, below: number): number[] {
  return Array.from({ length: total }, (_, at) =>
    Math.floor((((at + 1) * 0.618_033_988_7) % 1) * below),
  );
}

describe.each(PAGE_SIZES)('a damaged data file with pages of %i bytes', (pageBytes) => {
  const original = `${directory}/original-${pageBytes}.mdb`;
  let liveBytes = 0;

  beforeAll(async () => {
    const data = emptyDirectory();
    await createDataFile(data, pageBytes);
    const disk = await openLmdbDisk({ directory: data, mapBytes: 2 ** 34, fatal });
    const channel = await openStore(disk);
    for (let number = 1; number < BLOCKS; number += 1) {
      await new Promise<void>((done) => channel.store.commit([nextWrite(channel, number)], done));
    }
    await disk.close();
    copyFileSync(`${data}/data.mdb`, original);
    const header = readFileSync(original);
    const lastPages = [0, 1].map((page) => header.readBigUInt64LE(page * pageBytes + 144));
    liveBytes = (Math.max(...lastPages.map(Number)) + 1) * pageBytes;
    truncateSync(original, liveBytes);
  });

  const run = (jobs: readonly Job[]): Promise<Outcome[]> =>
    runJobs(reader, directory, original, BLOCKS, jobs);

  test('reads back unchanged if nothing was damaged', async () => {
    expect(await run([{}])).toEqual([{ job: 0, result: 'same' }]);
  });

  test('never returns wrong bytes after a bit flip anywhere in its pages', async () => {
    const jobs = sampleOffsets(300, liveBytes).map((offset, at) => ({
      flip: { offset, bit: at % 8 },
    }));
    const outcomes = await run(jobs);
    expect(outcomes.filter(({ result }) => result === 'wrong' || result === 'error')).toEqual([]);
    expect(count(outcomes, 'refused')).toBeGreaterThan(150);
    // A length that points beyond the file causes a bus error in LMDB, which returns no wrong data
    // either.
    expect(count(outcomes, 'died')).toBeLessThan(5);
  }, 60_000);

  test('that was truncated anywhere is rejected with a message, without a crash', async () => {
    const inSecondHeader = [pageBytes, pageBytes + 167, 2 * pageBytes - 1];
    const lengths = [
      1,
      23,
      167,
      168,
      pageBytes - 1,
      ...inSecondHeader,
      2 * pageBytes,
      liveBytes - 1,
    ];
    const jobs = [...lengths, ...sampleOffsets(40, liveBytes)].map((truncateTo) => ({
      truncateTo,
    }));
    const outcomes = await run(jobs);
    expect(outcomes.filter(({ result }) => result !== 'refused')).toEqual([]);
    for (const { code, detail } of outcomes) {
      expect(code).toMatch(/^DATA_FILE_(DAMAGED|UNUSABLE)$/);
      expect(detail).toMatch(/^The data file .* (is damaged|cannot be used): it .*\.$/);
    }
  }, 30_000);

  test('never returns wrong bytes after a bit flip in its headers', async () => {
    const offsets = [0, pageBytes].flatMap((page) => sampleOffsets(60, 168).map((at) => page + at));
    const jobs = offsets.map((offset, at) => ({ flip: { offset, bit: at % 8 } }));
    const outcomes = await run(jobs);
    expect(outcomes.filter(({ result }) => result === 'wrong' || result === 'error')).toEqual([]);
  }, 60_000);
});

describe("another application's file", () => {
  const foreign = {
    text: Buffer.from('root:x:0:0\n'.repeat(2_000)),
    zeros: Buffer.alloc(3 * FOREIGN_PAGE_BYTES),
    'a database of another format': otherFormat(),
    'a database of another byte order': Buffer.from(header(0xdec0efbe)),
  };
  test.each(Object.entries(foreign))('is rejected with a message: %s', async (name, bytes) => {
    const directory = emptyDirectory();
    writeFileSync(`${directory}/data.mdb`, bytes);
    const opened = openLmdbDisk({ directory: directory, mapBytes: 2 ** 30, fatal });
    await expect(opened).rejects.toBeInstanceOf(StoreError);
    const code = name === 'zeros' ? 'DATA_FILE_DAMAGED' : 'DATA_FILE_UNUSABLE';
    await expect(opened).rejects.toMatchObject({ code });
    await expect(opened).rejects.toThrow(/: it.* (format|begin like a data file)/);
    expect(Buffer.compare(readFileSync(`${directory}/data.mdb`), bytes)).toBe(0);
  });

  test("is rejected if it is a valid database that lacks the store's own record", async () => {
    const directory = emptyDirectory();
    const disk = await openLmdbDisk({ directory: directory, mapBytes: 2 ** 30, fatal });
    const put = { type: 'put', key: Buffer.from('theirs'), value: Buffer.from('x') } as const;
    await new Promise<void>((done) => disk.commit([put], done));
    expect(() => Store.open(disk, { directory: () => 1 })).toThrow(/first record is missing/);
    await disk.close();
  });
});

function header(magic: number): Buffer {
  const bytes = Buffer.alloc(4 * FOREIGN_PAGE_BYTES);
  for (const page of [0, FOREIGN_PAGE_BYTES]) {
    bytes.writeUInt16LE(8, page + 18);
    bytes.writeUInt32LE(magic, page + 24);
    bytes.writeUInt32LE(2, page + 28);
    bytes.writeUInt32LE(FOREIGN_PAGE_BYTES, page + 48);
  }
  return bytes;
}

function otherFormat(): Buffer {
  const bytes = header(0xbeefc0de);
  for (const page of [0, FOREIGN_PAGE_BYTES]) bytes.writeUInt32LE(1, page + 28);
  return bytes;
}
