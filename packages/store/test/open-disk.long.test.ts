/** Every way of opening a data directory sees the commits in its write-ahead log. */
import fs, {
  cpSync,
  existsSync,
  readdirSync,
  readFileSync,
  rmSync,
  truncateSync,
  writeFileSync,
} from 'node:fs';
import { syncBuiltinESMExports } from 'node:module';
import { join } from 'node:path';
import { realClock } from '@cairn/platform';
import type { Index, MemberId, Term } from '@cairn/raft';
import { flipBits, readDataFile, regionsOf } from '@cairn/test/support/bit-flips';
import { fatal } from '@cairn/test/support/fatal';
import { temporaryFolder } from '@cairn/test/support/folder';
import { pretendPlatform } from '@cairn/test/support/pretend-platform';
import { afterEach, beforeEach, describe, expect, onTestFinished, test, vi } from 'vitest';
import { storeKey } from '../src/format/keys.ts';
import { readIntact, u32 } from '../src/format/records.ts';
import {
  type Disk,
  downgradeData,
  emptyLog,
  renumberData,
  restoreData,
  withLmdbDisk,
} from '../src/index.ts';
import { type LmdbDiskOptions, openDataFile } from '../src/lmdb/lmdb-disk.ts';
import { firstWrong, nextWrite, openAsOrderer, openStore } from './support/fixture.ts';

const BLOCKS = 12;
const INTACT = { blocks: BLOCKS, fault: null, isRenumbered: false };
const RENUMBERED = { ...INTACT, isRenumbered: true };
/** Block 1 changes the vote, so it is the last one in the data file. */
const WITHOUT_LOG = { ...RENUMBERED, blocks: 2 };

// The timer of the transfer must not empty the log before a test has copied it.
beforeEach(() => {
  vi.spyOn(realClock, 'after').mockReturnValue({ cancel() {} });
});
afterEach(() => {
  vi.restoreAllMocks();
  syncBuiltinESMExports();
});

async function running(options: Partial<LmdbDiskOptions> = {}) {
  const directory = temporaryFolder();
  const disk = await openAsOrderer({ directory, fatal, ...options });
  onTestFinished(() => disk.close());
  const channel = await openStore(disk);
  const write = (number: number) =>
    new Promise<void>((done) => channel.store.commit([nextWrite(channel, number)], done));
  for (let number = 1; number < BLOCKS; number += 1) await write(number);
  return { directory, disk, channel, write };
}

/** Copies the files of a running orderer, but not the marker that shows a crash. */
async function crashed(source?: string) {
  const [from, directory] = [source ?? (await running()).directory, temporaryFolder()];
  for (const name of ['data.mdb', 'data.wal']) cpSync(join(from, name), join(directory, name));
  return { directory, data: join(directory, 'data.mdb'), log: join(directory, 'data.wal') };
}

async function inspect(disk: Disk) {
  const channel = await openStore(disk);
  const blocks = channel.load().newestNumber + 1;
  return {
    blocks,
    fault: firstWrong(channel, blocks),
    isRenumbered: channel.directory !== 87_654_321,
  };
}

async function restart(directory: string) {
  const disk = await openAsOrderer({ directory, fatal });
  return inspect(disk).finally(() => disk.close());
}

/** Returns the format as an earlier release reads it. */
async function formatOf(directory: string) {
  const file = await openDataFile({ directory, fatal, readOnly: true });
  const format = readIntact(file, storeKey(), u32);
  await file.close();
  return format;
}

const filesIn = (directory: string) =>
  readdirSync(directory)
    .filter((name) => /^(?!lock).*\.(mdb|wal)$/.test(name))
    .sort();

test('a clean stop leaves only a data file in the earlier format', async () => {
  const { directory, disk } = await running();
  await disk.close();
  expect([filesIn(directory), await formatOf(directory)]).toEqual([['data.mdb'], 3]);
  expect(await restart(directory)).toEqual(INTACT);
});

test('a backup is one file in the earlier format, with the logged commits', async () => {
  const backup = join(temporaryFolder(), 'backup');
  await (await running()).disk.copyTo(backup);
  expect([filesIn(backup), await formatOf(backup)]).toEqual([['data.mdb'], 3]);
  expect(await restart(backup)).toEqual(INTACT);
});

describe('after a crash', () => {
  test.each([
    ['a start', restart, INTACT],
    ['a downgrade to 0.9', emptyLog, INTACT],
    ['a downgrade to 0.5', (directory: string) => downgradeData(directory, () => {}), INTACT],
    ['a new identity', (directory: string) => renumberData(directory, 5), RENUMBERED],
  ])('%s replays the log, and lowers the gate', async (_, action, expected) => {
    const { directory } = await crashed();
    expect(await formatOf(directory)).toBe(6);
    await action(directory);
    expect([filesIn(directory), await formatOf(directory)]).toEqual([['data.mdb'], 3]);
    expect(await restart(directory)).toEqual(expected);
  });

  test('a reader and a restore see the log, and change neither file', async () => {
    const { directory, data, log } = await crashed();
    const read = () => Buffer.concat([readFileSync(data), readFileSync(log)]);
    const before = read();
    expect(await withLmdbDisk({ directory, fatal, readOnly: true }, inspect)).toEqual(INTACT);
    const { directory: to } = await crashed();
    const restored = await restoreData({
      from: directory,
      to,
      directoryId: 5,
      replacedName: 'replaced-1.mdb',
    });
    expect(restored).toEqual({ damage: [], damagedIndexes: [] });
    expect(read().equals(before)).toBe(true);
    expect(filesIn(to)).toEqual(['data.mdb', 'replaced-1.mdb', 'replaced-1.wal']);
    expect(await restart(to)).toEqual(RENUMBERED);
  });

  test.each([
    ['its log', INTACT, ['damaged-1.mdb', 'damaged-1.wal', 'data.mdb']],
    ['no log', WITHOUT_LOG, ['damaged-1.mdb', 'data.mdb']],
  ])('a damaged file with %s is salvaged and kept', async (which, expected, files) => {
    const { directory, data, log } = await crashed();
    if (which === 'no log') rmSync(log);
    const leaf = regionsOf(readDataFile(data)).find(({ name }) => name === 'header of leaf page')!;
    flipBits(data, [(leaf.start + 18) * 8 + 6]);
    expect([await restart(directory), filesIn(directory)]).toEqual([expected, files]);
  });

  test('an unreadable sector of the log is replaced by its copy', async () => {
    const { directory, log } = await crashed();
    const original = fs.readSync;
    const failing = (
      descriptor: number,
      bytes: Buffer,
      start: number,
      length: number,
      offset: number,
    ) => {
      if (offset === 0 && fs.fstatSync(descriptor).ino === ino)
        throw Object.assign(new Error('EIO'), { code: 'EIO' });
      return original(descriptor, bytes, start, length, offset);
    };
    const { ino } = fs.statSync(log);
    vi.spyOn(fs, 'readSync').mockImplementation(failing as typeof fs.readSync);
    syncBuiltinESMExports();
    expect(await restart(directory)).toEqual(INTACT);
  });

  test('a log beside a lowered gate is kept, but not replayed', async () => {
    const { directory, log } = await crashed();
    const bytes = readFileSync(log);
    rmSync(log);
    await restart(directory);
    writeFileSync(log, bytes);
    expect(await restart(directory)).toEqual(WITHOUT_LOG);
    expect(readFileSync(join(directory, filesIn(directory)[1]!)).equals(bytes)).toBe(true);
  });
});

describe('a lost log', () => {
  test('fails readers and downgrades, and gives an orderer a new identity', async () => {
    const { directory, log } = await crashed();
    rmSync(log);
    await expect(withLmdbDisk({ directory, fatal, readOnly: true }, inspect)).rejects.toThrow(
      /is missing/,
    );
    await expect(emptyLog(directory)).rejects.toThrow(/is missing/);
    expect(await restart(directory)).toEqual(WITHOUT_LOG);
  });

  test('is never overwritten', async () => {
    const { directory, log } = await crashed();
    const foreign = readFileSync((await crashed()).log);
    writeFileSync(log, foreign);
    expect(await restart(directory)).toEqual(WITHOUT_LOG);
    const [kept = ''] = filesIn(directory);
    expect(kept).toMatch(/^damaged-\d+\.wal$/);
    expect(readFileSync(join(directory, kept)).equals(foreign)).toBe(true);
  });

  test('is only a warning for a restore', async () => {
    const [{ directory: from, log }, to] = [await crashed(), temporaryFolder()];
    rmSync(log);
    const { lostLog } = await restoreData({ from, to, directoryId: 5, replacedName: null });
    expect([lostLog, await restart(to)]).toEqual([
      expect.stringContaining('is missing'),
      WITHOUT_LOG,
    ]);
  });

  test('does not take a vote with it', async () => {
    const { directory: live, channel } = await running();
    const hard = { ...channel.load().hard, term: 3 as Term, vote: 2 as MemberId };
    const vote = { channel, hard, truncateFrom: 0 as Index, entries: [], index: null };
    await new Promise<void>((done) => channel.store.commit([vote], done));
    const { directory, log } = await crashed(live);
    rmSync(log);
    const options = { directory, fatal, readOnly: true, acceptLostLog() {} };
    expect(
      await withLmdbDisk(options, async (disk) => (await openStore(disk)).load().hard),
    ).toEqual(hard);
  });
});

describe('a running log', () => {
  test.each([
    ['deleted', rmSync],
    ['truncated', truncateSync],
  ])('that is %s is a fatal error, but loses nothing', async (_, damage) => {
    const fatal = vi.fn();
    const { directory, disk } = await running({ fatal });
    damage(join(directory, 'data.wal'));
    disk.freeBytes();
    await expect.poll(() => fatal.mock.calls).toMatchObject([[{ code: 'DATA_FILE_UNUSABLE' }]]);
    const copy = temporaryFolder();
    cpSync(join(directory, 'data.mdb'), join(copy, 'data.mdb'));
    expect(await restart(copy)).toEqual(INTACT);
  });

  test('resumes a short write', async () => {
    const { directory, write } = await running();
    const original = fs.write;
    const shortened = (
      descriptor: number,
      bytes: Buffer,
      start: number,
      length: number,
      offset: number,
      done: () => void,
    ) => original(descriptor, bytes, start, Math.min(length, 1_000), offset, done);
    vi.spyOn(fs, 'write').mockImplementation(shortened as typeof fs.write);
    syncBuiltinESMExports();
    await write(BLOCKS);
    expect(await restart((await crashed(directory)).directory)).toEqual({
      ...INTACT,
      blocks: BLOCKS + 1,
    });
  });

  test("waits for the drive's cache on macOS", async () => {
    const [fatal, done] = [vi.fn(), vi.fn()];
    const { write } = await running({ fatal });
    pretendPlatform('darwin');
    vi.spyOn(fs, 'fsync').mockImplementation((_, finish) => finish(new Error('EIO')));
    syncBuiltinESMExports();
    void write(BLOCKS).then(done);
    await expect.poll(() => fatal.mock.calls.length + done.mock.calls.length).toBe(1);
    expect(done).not.toHaveBeenCalled();
  });

  test('does not exist on a nearly full disk', async () => {
    const { directory, disk } = await running({ mapBytes: 24 * 1024 * 1024 });
    expect([existsSync(join(directory, 'data.wal')), await inspect(disk)]).toEqual([false, INTACT]);
  });
});
