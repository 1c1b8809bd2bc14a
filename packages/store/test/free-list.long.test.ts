/** The gaps that a removed channel leaves in the data file must not slow down other commits. */
import { existsSync, readFileSync } from 'node:fs';
import { afterAll, expect, test } from 'vitest';
import { type DiskOperation, openLmdbDisk } from '../src/index.ts';
import { numberedKey, TABLES } from '../src/keys.ts';
import { temporaryDirectory } from './support/children.ts';

const BLOCKS = 8_000;
const BATCH = 250;
const directory = temporaryDirectory(afterAll);
const IO_COUNTERS = '/proc/self/io';
const writtenBytes = (): number =>
  Number(/wchar: (\d+)/.exec(readFileSync(IO_COUNTERS, 'utf8'))![1]);

test('a commit does not rewrite the whole free list after a removal', async ({ skip }) => {
  skip(!existsSync(IO_COUNTERS), 'only Linux counts the bytes that a process writes');
  const fatal = (error: Error): never => {
    throw error;
  };
  const disk = await openLmdbDisk({ directory, fatal });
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
