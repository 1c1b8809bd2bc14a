/**
 * The gaps that pruning leaves in the data file must be reused, and the gaps that a removed channel
 * leaves must not slow down other commits.
 */
import { existsSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { seededBelow } from '@cairn/test/support/bit-flips';
import { fatal } from '@cairn/test/support/fatal';
import { temporaryFolder } from '@cairn/test/support/folder';
import { afterAll, expect, onTestFinished, test, vi } from 'vitest';
import type { DiskRecord } from '../../src/disk.ts';
import { numberedKey, TABLES } from '../../src/format/keys.ts';
import { type DiskOperation, openLmdbDisk } from '../../src/index.ts';
import { FreeListPolicy, LARGE_LIMITS, SMALL_LIMITS } from '../../src/lmdb/free-list-policy.ts';

const BLOCKS = 8_000;
const BATCH = 250;
const directory = temporaryFolder(afterAll);
const IO_COUNTERS = '/proc/self/io';
const writtenBytes = (): number =>
  Number(/wchar: (\d+)/.exec(readFileSync(IO_COUNTERS, 'utf8'))![1]);

test('the file of a pruned channel stops growing, and stays readable meanwhile', async () => {
  const [KEPT, STEP, TURNOVERS] = [6_144, 8, 5];
  const options = { directory: join(directory, 'pruned'), fatal };
  const disk = await openLmdbDisk(options);
  const [below, content] = [seededBelow(1), new Uint8Array(24_000)];
  const commit = (
    first: number,
    count: number,
    operationFor: (key: Uint8Array) => DiskOperation,
  ) => {
    const keys = [TABLES.block, TABLES.log, TABLES.number].flatMap((table) =>
      Array.from({ length: count }, (_, at) => numberedKey(0, table, first + at)),
    );
    return new Promise<void>((done) => disk.commit(keys.map(operationFor), done));
  };
  const put = (key: Uint8Array): DiskOperation => {
    const bytes = key[5] === TABLES.block ? 9_000 + below(15_000) : 50;
    return { type: 'put', key, value: content.subarray(0, bytes) };
  };
  await commit(0, STEP, put);
  // LMDB is reopened along the way. A read in any turn of the event loop must not notice.
  let [height, failedReads] = [STEP, 0];
  const read = (): void => {
    if (disk.get(numberedKey(0, TABLES.log, height - 1)) === undefined) failedReads += 1;
    // The limits change soon after pruning begins, and this loop keeps a core busy.
    if (height < 1.25 * KEPT) setImmediate(read);
  };
  const sizes: number[] = [];
  while (sizes.length < TURNOVERS) {
    await commit(height, STEP, put);
    height += STEP;
    if (height === KEPT) read();
    for (let at = 256; height % 256 === 0 && height > KEPT && at > 0; at -= 16) {
      await commit(height - KEPT - at, 16, (key) => ({ type: 'remove', key }));
    }
    if (height % KEPT === 0) sizes.push(disk.diskBytes());
  }
  const liveBytes = disk.diskBytes() - disk.reusableBytes();
  await disk.close();
  expect(failedReads).toBe(0);
  expect(sizes.at(-1)! / sizes[2]!).toBeLessThan(1.02);
  expect(sizes.at(-1)! / liveBytes).toBeLessThan(1.15);
  // A read-only disk checks every page and the free list.
  await (await openLmdbDisk({ ...options, readOnly: true })).close();
}, 600_000);

test('backups that overlap a change of the limits are complete snapshots', async () => {
  const keyOf = (number: number) => numberedKey(0, TABLES.block, number);
  const value = new Uint8Array(5_000).fill(7);
  const isIntact = (record: DiskRecord, number: number) =>
    Buffer.compare(record.key, keyOf(number)) === 0 && Buffer.compare(record.value, value) === 0;
  // The policy requests other limits in every transaction, so each one tries to reopen LMDB.
  const observe = vi.spyOn(FreeListPolicy.prototype, 'observe');
  observe.mockImplementation(function (this: FreeListPolicy) {
    this.limits = {
      ...(this.limits.maxFreeSpaceToLoad === SMALL_LIMITS.maxFreeSpaceToLoad
        ? LARGE_LIMITS
        : SMALL_LIMITS),
    };
  });
  onTestFinished(() => observe.mockRestore());
  // Each round has a new disk. Otherwise, the writes during one copy would prolong the next.
  for (let round = 0; round < 6; round += 1) {
    const disk = await openLmdbDisk({ directory: join(directory, `copied${round}`), fatal });
    let [height, isWriting] = [0, true];
    const append = async (): Promise<void> => {
      const put = { type: 'put', key: keyOf(height), value } as const;
      await new Promise<void>((done) => disk.commit([put], done));
      height += 1;
    };
    await append();
    const writing = (async () => {
      while (isWriting) await append();
    })();
    // The second copy starts while the disk is reopening after the first.
    for (const name of ['first', 'second']) {
      const [acknowledged, path] = [height, join(directory, `${name}${round}`)];
      await disk.copyTo(path);
      const copy = await openLmdbDisk({ directory: path, fatal, readOnly: true });
      const records = copy.range({ from: keyOf(0), to: keyOf(2 ** 32), limit: 2 ** 32 });
      await copy.close();
      expect(records.length).toBeGreaterThanOrEqual(acknowledged);
      expect(records.every(isIntact)).toBe(true);
    }
    isWriting = false;
    await writing;
    await disk.close();
    expect(height).toBeGreaterThan(2);
  }
}, 120_000);

test('a commit does not rewrite the whole free list after a removal', async ({ skip }) => {
  skip(!existsSync(IO_COUNTERS), 'only Linux counts the bytes that a process writes');
  const disk = await openLmdbDisk({ directory: join(directory, 'removed'), fatal });
  const commit = (operations: readonly DiskOperation[]) =>
    new Promise<void>((done) => disk.commit(operations, done));
  const heights = [0, 0];
  const append = (slot: number, bytes: number): DiskOperation => {
    const key = numberedKey(slot, TABLES.block, heights[slot]!++);
    return { type: 'put', key, value: new Uint8Array(bytes) };
  };
  const measureCommits = async (): Promise<number> => {
    const start = writtenBytes();
    // If a block is too large for every gap, LMDB loads the free list up to a size limit, and
    // rewrites the loaded part. Later commits scan the loaded part, so the bytes written are a
    // proxy for their CPU time.
    for (let at = 0; at < 20; at++) await commit([append(0, 120_000)]);
    return writtenBytes() - start;
  };
  for (let first = 0; first < BLOCKS; first += BATCH) {
    await commit(Array.from({ length: 2 * BATCH }, (_, at) => append(at % 2, 3_000)));
  }
  const before = await measureCommits();
  for (let first = 0; first < BLOCKS; first += BATCH) {
    const keys = Array.from({ length: BATCH }, (_, at) => numberedKey(1, TABLES.block, first + at));
    await commit(keys.map((key) => ({ type: 'remove', key })));
  }
  const after = await measureCommits();
  await disk.close();
  expect(after).toBeLessThan(1.5 * before);
});
