import fs, { mkdirSync, rmSync } from 'node:fs';
import { syncBuiltinESMExports } from 'node:module';
import { temporaryFolder } from '@cairn/test/support/folder';
import { pretendPlatform } from '@cairn/test/support/pretend-platform';
import { afterAll, expect, onTestFinished, test, vi } from 'vitest';
import { type DiskOperation, openLmdbDisk, type StoreError } from '../../src/index.ts';

const directory = temporaryFolder(afterAll);

test.each([
  ['removed', false],
  ['removed and made again', true],
])('a data directory that is %s fails the disk with one message', async (name, isMadeAgain) => {
  const path = `${directory}/${name.replaceAll(' ', '-')}`;
  const failures: StoreError[] = [];
  const disk = await openLmdbDisk({
    directory: path,
    mapBytes: 2 ** 30,
    fatal: (error) => failures.push(error),
  });
  expect(disk.freeBytes()).toBeGreaterThan(0);
  rmSync(path, { recursive: true });
  if (isMadeAgain) mkdirSync(path);
  expect([disk.freeBytes(), disk.freeBytes()], 'nothing more is written').toEqual([0, 0]);
  expect(failures.map(({ code }) => code)).toEqual(['DATA_FILE_UNUSABLE']);
  expect(failures[0]?.message).toContain(`The data directory ${path} is gone`);
});

test('space from removed records is reused, and the file keeps its size', async () => {
  const disk = await openLmdbDisk({
    directory: `${directory}/reused`,
    mapBytes: 2 ** 30,
    fatal: (error) => {
      throw error;
    },
  });
  const recordBytes = 100_000;
  const keys = Array.from({ length: 100 }, (_, at) => Uint8Array.of(1, at));
  const commit = (operations: readonly DiskOperation[]): Promise<void> =>
    new Promise((done) => disk.commit(operations, done));
  const write = () =>
    commit(keys.map((key) => ({ type: 'put', key, value: new Uint8Array(recordBytes).fill(1) })));
  await write();
  const { before, used } = { before: disk.diskBytes(), used: disk.reusableBytes() };
  expect(used).toBeLessThan(recordBytes);
  await commit(keys.map((key) => ({ type: 'remove', key })));
  expect(disk.diskBytes()).toBeGreaterThanOrEqual(before);
  expect(disk.reusableBytes()).toBeGreaterThan(99 * recordBytes);
  // LMDB reuses pages two transactions after they were freed.
  for (const key of [Uint8Array.of(2), Uint8Array.of(3)]) {
    await commit([{ type: 'put', key, value: key }]);
  }
  await write();
  expect(disk.reusableBytes()).toBeLessThan(2 * recordBytes);
  expect(disk.diskBytes()).toBeLessThan(before * 1.1);
  await disk.close();
});

test("on macOS, a commit is done only after the drive's cache is flushed, and a failed flush is fatal", async () => {
  const [fatal, done] = [vi.fn(), vi.fn()];
  const disk = await openLmdbDisk({ directory: `${directory}/macos`, mapBytes: 2 ** 30, fatal });
  pretendPlatform('darwin');
  const fsync = vi.spyOn(fs, 'fsync');
  syncBuiltinESMExports();
  onTestFinished(() => {
    fsync.mockRestore();
    syncBuiltinESMExports();
  });
  const commitUntilFlush = (key: Uint8Array) =>
    new Promise<fs.NoParamCallback>((resolve) => {
      fsync.mockImplementationOnce((_, finish) => resolve(finish));
      disk.commit([{ type: 'put', key, value: key }], done);
    });

  const finishFirst = await commitUntilFlush(Uint8Array.of(1));
  expect(disk.get(Uint8Array.of(1)), 'the meta page is written before the flush').toBeDefined();
  expect(done).not.toHaveBeenCalled();
  finishFirst(null);
  const finishSecond = await commitUntilFlush(Uint8Array.of(2));
  finishSecond(new Error('EIO'));
  await expect.poll(() => fatal).toHaveBeenCalledOnce();
  expect(done).toHaveBeenCalledOnce();
});
