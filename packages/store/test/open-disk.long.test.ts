/** Every way of opening a data directory sees the commits in its write-ahead log. */
import { createHash } from 'node:crypto';
import fs, {
  cpSync,
  existsSync,
  mkdirSync,
  readdirSync,
  readFileSync,
  renameSync,
  rmSync,
  symlinkSync,
  truncateSync,
  writeFileSync,
} from 'node:fs';
import { syncBuiltinESMExports } from 'node:module';
import { dirname, join } from 'node:path';
import { realClock } from '@cairn/platform';
import type { Index, MemberId, Term } from '@cairn/raft';
import { flipBits, readDataFile, regionsOf } from '@cairn/test/support/bit-flips';
import { fatal } from '@cairn/test/support/fatal';
import { temporaryFolder } from '@cairn/test/support/folder';
import { damageFile } from '@cairn/test/support/page-damage';
import { pretendPlatform } from '@cairn/test/support/pretend-platform';
import { canReadDirectly, failReads, lastRecordIn } from '@cairn/test/support/read-errors';
import { afterEach, beforeEach, describe, expect, onTestFinished, test, vi } from 'vitest';
import { commitDurably, remove } from '../src/disk.ts';
import { requireStoreRecord } from '../src/format/catalog.ts';
import { numberedKey, scrubKey, storeKey, TABLES } from '../src/format/keys.ts';
import { readIntact, u32 } from '../src/format/records.ts';
import {
  type Disk,
  downgradeData,
  downgradeTo,
  renumberData,
  restoreData,
  withLmdbDisk,
} from '../src/index.ts';
import { type DataFile, type LmdbDiskOptions, openDataFile } from '../src/lmdb/lmdb-disk.ts';
import { LOG_BYTES, setLogAside } from '../src/wal/log-file.ts';
import { encodeFiller, SECTOR_BYTES } from '../src/wal/log-format.ts';
import type { LogOptions } from '../src/wal/logged-disk.ts';
import { firstWrong, nextWrite, openAsOrderer, openStore } from './support/fixture.ts';

/** Block 10 is a config block, which would bypass the log. */
const BLOCKS = 9;
const INTACT = { blocks: BLOCKS, fault: null, isRenumbered: false };
const RENUMBERED = { ...INTACT, isRenumbered: true };
/** Block 1 changes the vote, so it is the last one in the data file. */
const WITHOUT_LOG = { ...RENUMBERED, blocks: 2 };

// The timer of the transfer must not empty the log before a test has copied it.
beforeEach(() => {
  vi.spyOn(realClock, 'after').mockReturnValue({ cancel() {} });
});
afterEach(() => {
  vi.useRealTimers();
  vi.restoreAllMocks();
  syncBuiltinESMExports();
});

async function running(options: Partial<LmdbDiskOptions & LogOptions> = {}) {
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
function copyFiles(from: string) {
  const directory = temporaryFolder();
  for (const name of filesIn(from)) cpSync(join(from, name), join(directory, name));
  return { directory, data: join(directory, 'data.mdb'), log: join(directory, 'data.wal') };
}

const crashed = async () => copyFiles((await running()).directory);

function damagePageFlag(data: string): void {
  const leaf = regionsOf(readDataFile(data)).find(({ name }) => name === 'header of leaf page')!;
  flipBits(data, [(leaf.start + 18) * 8 + 6]);
}

/** Intercepts the next write to the log. Returns a function that ends it with this outcome. */
function holdWrite(): (error: Error | null) => void {
  const spy = vi.spyOn(fs, 'write').mockImplementationOnce(() => {});
  syncBuiltinESMExports();
  return (error) => {
    const [, , , length, , finish] = spy.mock.calls[0] as unknown[];
    (finish as (error: Error | null, count: unknown) => void)(error, length);
  };
}

async function inspect(disk: Disk) {
  const channel = await openStore(disk);
  const blocks = channel.load().newestNumber + 1;
  expect(requireStoreRecord(disk).directory).toBe(channel.directory);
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
    ['a downgrade to 0.9', (directory: string) => downgradeTo(directory, '0.9'), INTACT],
    ['a downgrade to 0.5', (directory: string) => downgradeData(directory, () => {}), INTACT],
    ['a new identity', (directory: string) => renumberData(directory, 5), RENUMBERED],
  ])('%s replays the log, and lowers the gate', async (_, action, expected) => {
    const { directory } = await crashed();
    expect(await formatOf(directory)).toBe(6);
    await action(directory);
    expect([filesIn(directory), await formatOf(directory)]).toEqual([['data.mdb'], 3]);
    expect(await restart(directory)).toEqual(expected);
  });

  test.each([
    ['its log', INTACT],
    ['no log', WITHOUT_LOG],
  ])('a replay with %s can be interrupted before any transaction', async (which, expected) => {
    const { directory, log } = await crashed();
    if (which === 'no log') rmSync(log);
    const prototype: DataFile = await withLmdbDisk(
      { directory: temporaryFolder(), fatal },
      Object.getPrototypeOf,
    );
    const { commit } = prototype;
    const copies: string[] = [];
    const spy = vi.spyOn(prototype, 'commit').mockImplementation(function (
      this: DataFile,
      ...request
    ) {
      copies.push(copyFiles(directory).directory);
      commit.apply(this, request);
    });
    await withLmdbDisk({ directory, fatal, acceptLostLog() {} }, () => spy.mockRestore());
    expect(copies.length).toBeGreaterThan(1);
    for (const copy of copies) expect(await restart(copy)).toEqual(expected);
  });

  test.each(['before', 'after'])(
    'a salvage from the older header keeps the logged blocks %s a replay',
    async (when) => {
      const { directory: live, disk, write } = await running();
      await new Promise<void>((done) => disk.commit([], done, { changesVote: true }));
      await write(BLOCKS);
      const { directory, data } = copyFiles(live);
      if (when === 'after') await downgradeTo(directory, '0.9');
      damageFile(data, () => 0, [{ target: 'newer header', kind: 'zeroed page' }]);
      // Before a replay, the direct commit is lost with its header, and the last block is beyond that gap.
      const blocks = when === 'after' ? BLOCKS + 1 : BLOCKS;
      expect(await restart(directory)).toEqual({ ...RENUMBERED, blocks });
    },
  );

  test('a downgrade to 0.9 converts no record', async () => {
    const { directory } = await crashed();
    const everything = { from: Uint8Array.of(0), to: Uint8Array.of(0xff), limit: 1_000 };
    const readAll = () =>
      withLmdbDisk({ directory, fatal, readOnly: true }, (disk) =>
        disk
          .range(everything)
          .map(({ key, value }) => createHash('sha256').update(key).update(value).digest('hex')),
      );
    const before = await readAll();
    await downgradeTo(directory, '0.9');
    expect(await readAll()).toEqual(before);
  });

  test('a log of another size is replayed', async () => {
    const { directory } = await running({ logBytes: LOG_BYTES + 2 * SECTOR_BYTES });
    expect(await restart(copyFiles(directory).directory)).toEqual(INTACT);
  });

  test('a log that cannot be opened does not count as lost', async () => {
    const { directory, log } = await crashed();
    rmSync(log);
    mkdirSync(log);
    await expect(restart(directory)).rejects.toMatchObject({ code: 'DATA_FILE_UNUSABLE' });
    expect(await formatOf(directory)).toBe(6);
  });

  test('a half-created log is deleted', async () => {
    const { directory, disk } = await running();
    await disk.close();
    const filler = Buffer.alloc(20_000, encodeFiller(new Uint8Array(16).fill(7)));
    writeFileSync(join(directory, 'data.wal'), filler.fill(0, 0, SECTOR_BYTES));
    expect([await restart(directory), filesIn(directory)]).toEqual([INTACT, ['data.mdb']]);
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
    damagePageFlag(data);
    expect([await restart(directory), filesIn(directory)]).toEqual([expected, files]);
  });

  test.for([
    ['with', true],
    ['without', false],
  ] as const)(
    'an unreadable sector is reported, and its copy is read %s direct I/O',
    async ([, isDirect], { skip }) => {
      const { directory, log } = await crashed();
      skip(isDirect && !canReadDirectly(log), 'This system has no direct I/O.');
      const bad = lastRecordIn(log);
      const cacheUnitBytes = isDirect ? 1024 * 1024 : SECTOR_BYTES;
      failReads(log, { from: bad.from, to: bad.from + 512, cacheUnitBytes, isDirect });
      const warn = vi.fn();
      expect(await withLmdbDisk({ directory, fatal, warn }, inspect)).toEqual(INTACT);
      expect(warn.mock.calls).toEqual([
        [expect.stringContaining(`4096 bytes are unreadable, starting at offset ${bad.from}.`)],
      ]);
      expect(`${warn.mock.lastCall}`.includes('Direct I/O is unavailable')).toBe(
        !isDirect && 'O_DIRECT' in fs.constants,
      );
    },
  );

  test('a last record with two unreadable copies does not count as torn', async () => {
    const { directory, log } = await crashed();
    failReads(log, lastRecordIn(log));
    await expect(downgradeTo(directory, '0.9')).rejects.toThrow(/cannot be read/);
    expect(await restart(directory)).toEqual({ ...RENUMBERED, blocks: BLOCKS - 1 });
    expect(filesIn(directory)[0]).toMatch(/^damaged-\d+\.wal$/);
  });

  test('a log that outlasts its replay or a stop is deleted without a warning', async () => {
    const { directory, log } = await crashed();
    const bytes = readFileSync(log);
    await downgradeTo(directory, '0.9');
    writeFileSync(log, bytes);
    expect([await restart(directory), filesIn(directory)]).toEqual([INTACT, ['data.mdb']]);
  });

  test.each([
    ['unreadable', (log: string) => failReads(log, { from: 0, to: LOG_BYTES })],
    ['erased', (log: string) => writeFileSync(log, readFileSync(log).fill(0, 0, SECTOR_BYTES))],
  ])('a leftover log with %s sectors is kept', async (_, damage) => {
    const { directory, log } = await crashed();
    const bytes = readFileSync(log);
    await downgradeTo(directory, '0.9');
    writeFileSync(log, bytes);
    damage(log);
    await restart(directory);
    expect(filesIn(directory)).toEqual(['data.mdb', expect.stringMatching(/^replaced-/)]);
  });

  test('a log beside a lowered gate is kept, but not replayed', async () => {
    const { directory, log } = await crashed();
    const bytes = readFileSync(log);
    rmSync(log);
    await restart(directory);
    writeFileSync(log, bytes);
    expect(await restart(directory)).toEqual(WITHOUT_LOG);
    expect(filesIn(directory)).toHaveLength(2);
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
    await expect(downgradeTo(directory, '0.9')).rejects.toThrow(/is missing/);
    await expect(renumberData(directory, 5)).rejects.toThrow(/is missing/);
    expect(await restart(directory)).toEqual(WITHOUT_LOG);
  });

  test.each(['start', 'salvage'])(
    'that is needed stops a %s, which changes nothing',
    async (step) => {
      const { directory, data, log } = await crashed();
      rmSync(log);
      if (step === 'salvage') damagePageFlag(data);
      const before = readFileSync(data);
      const opening = openAsOrderer({ directory, fatal, whyLogIsNeeded: () => 'It votes alone' });
      await expect(opening).rejects.toThrow(/is missing.*It votes alone/);
      expect([filesIn(directory), readFileSync(data).equals(before)]).toEqual([['data.mdb'], true]);
    },
  );

  test('is never overwritten', async () => {
    const { directory, log } = await crashed();
    const foreign = readFileSync((await crashed()).log);
    writeFileSync(log, foreign);
    expect(await restart(directory)).toEqual(WITHOUT_LOG);
    const [kept = ''] = filesIn(directory);
    expect(kept).toMatch(/^damaged-\d+\.wal$/);
    expect(readFileSync(join(directory, kept)).equals(foreign)).toBe(true);
  });

  test('does not replace a log that was kept under the same name', () => {
    const directory = temporaryFolder();
    for (const name of ['data.wal', 'damaged-1.wal']) writeFileSync(join(directory, name), name);
    setLogAside(directory, 'damaged-1');
    expect(filesIn(directory)).toEqual(['damaged-1-2.wal', 'damaged-1.wal']);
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

  test.each([
    ['term', { term: 4 as Term }],
    ['vote', { vote: 2 as MemberId }],
  ])('does not take a %s with it', async (_, change) => {
    const { directory: live, channel } = await running();
    const undecided = { ...channel.load().hard, term: 3 as Term, vote: 0 as MemberId };
    const hard = { ...undecided, ...change };
    for (const each of [undecided, hard]) {
      const write = { channel, hard: each, truncateFrom: 0 as Index, entries: [], index: null };
      await new Promise<void>((done) => channel.store.commit([write], done));
    }
    const { directory, log } = copyFiles(live);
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
    ['replaced', (log: string) => renameSync(copyFiles(dirname(log)).log, log)],
    [
      'unreachable',
      (log: string) => {
        rmSync(log);
        symlinkSync(log, log);
      },
    ],
  ])('that is %s is a fatal error, but loses nothing', async (_, damage) => {
    const fatal = vi.fn();
    const { directory, disk } = await running({ fatal });
    damage(join(directory, 'data.wal'));
    disk.freeBytes();
    await disk.close();
    expect(fatal.mock.calls).toMatchObject([[{ code: 'DATA_FILE_UNUSABLE' }]]);
    const copy = temporaryFolder();
    cpSync(join(directory, 'data.mdb'), join(copy, 'data.mdb'));
    expect(await restart(copy)).toEqual(INTACT);
  });

  test.each(['WRITE_FAILED', 'WRITE_STALLED'])('acknowledges nothing after %s', async (code) => {
    const [fatal, done] = [vi.fn(), vi.fn()];
    // The write shares the timer of the earlier writes, which adds up to a tenth to its timeout.
    vi.useFakeTimers({ toFake: ['setTimeout', 'clearTimeout'] });
    const { channel, disk } = await running({ fatal, stallMs: 30_000 });
    // A direct commit leaves no transfer pending, whose stall would hide that of the log.
    await commitDurably(disk, [{ type: 'remove', key: scrubKey() }]);
    const finishWrite = holdWrite();
    channel.store.commit([nextWrite(channel, BLOCKS)], done);
    if (code === 'WRITE_STALLED') vi.advanceTimersByTime(33_000);
    finishWrite(code === 'WRITE_FAILED' ? new Error('EIO') : null);
    expect([fatal.mock.calls, done.mock.calls]).toMatchObject([[[{ code }]], []]);
  });

  test('is kept if a write fails during a stop', async () => {
    const { directory, disk, write } = await running({ fatal() {} });
    const finishWrite = holdWrite();
    void write(BLOCKS);
    const closing = disk.close();
    finishWrite(new Error('ENOSPC'));
    await closing;
    expect(await restart(copyFiles(directory).directory)).toEqual(INTACT);
  });

  test('passes a large commit to the data file, with every earlier commit', async () => {
    const { directory: live, disk } = await running();
    const key = numberedKey(1, TABLES.block, 0);
    await commitDurably(disk, [{ type: 'put', key, value: new Uint8Array(128 * 1024) }]);
    const { directory, log } = copyFiles(live);
    rmSync(log);
    expect(await restart(directory)).toEqual(RENUMBERED);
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
    expect(await restart(copyFiles(directory).directory)).toEqual({
      ...INTACT,
      blocks: BLOCKS + 1,
    });
  });

  test.each(['logged', 'direct'])(
    "waits for the drive's cache on macOS after a %s commit",
    async (kind) => {
      const [fatal, done] = [vi.fn(), vi.fn()];
      const { disk } = await running({ fatal });
      pretendPlatform('darwin');
      vi.spyOn(fs, 'fsync').mockImplementation((_, finish) => finish(new Error('EIO')));
      syncBuiltinESMExports();
      disk.commit([remove(numberedKey(1, TABLES.log, 0))], done, {
        changesVote: kind === 'direct',
      });
      await expect.poll(() => fatal.mock.calls.length + done.mock.calls.length).toBe(1);
      expect(done).not.toHaveBeenCalled();
    },
  );

  test('is abandoned if the disk fills up while it is created', async () => {
    const original = fs.writeFileSync;
    vi.spyOn(fs, 'writeFileSync').mockImplementation((file, content) => {
      original(file, content);
      if (Buffer.byteLength(content) === 2 * SECTOR_BYTES)
        throw Object.assign(new Error('ENOSPC'), { code: 'ENOSPC' });
    });
    syncBuiltinESMExports();
    const { directory, disk } = await running();
    expect([filesIn(directory), await inspect(disk)]).toEqual([['data.mdb'], INTACT]);
  });

  test('does not exist on a nearly full disk', async () => {
    const { directory, disk } = await running({ mapBytes: 24 * 1024 * 1024 });
    expect([existsSync(join(directory, 'data.wal')), await inspect(disk)]).toEqual([false, INTACT]);
  });
});
