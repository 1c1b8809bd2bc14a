import { readFileSync } from 'node:fs';
import { Worker } from 'node:worker_threads';
import { temporaryFolder } from '@cairn/test/support/folder';
import { afterAll, describe, expect, test, vi } from 'vitest';
import { type CachedRange, commitDurably } from '../../src/disk.ts';
import { FileCache } from '../../src/lmdb/file-cache.ts';
import { openDataFile } from '../../src/lmdb/lmdb-disk.ts';
import { createWalk } from '../../src/lmdb/prefetch-walk.ts';
import { createDataFile, PAGE_SIZES } from '../support/page-sizes.ts';

const root = temporaryFolder(afterAll);
const RECORDS = 3_000;

const keyOf = (number: number): string => `key-${String(number).padStart(5, '0')}`;
const numberOf = (key: string): number => Number(key.slice('key-'.length));
/** Some values need overflow pages at every page size. */
const valueAt = (number: number): Buffer =>
  Buffer.alloc(number % 100 === 50 ? 70_000 : 300, `<${number}>`);

/** Returns the numbers of the records whose complete value is in these bytes. */
function recordsIn(bytes: Buffer): number[] {
  return [...bytes.toString('latin1').matchAll(/<(\d+)>(?:<\1>)+/g)].flatMap((match) => {
    const number = Number(match[1]);
    const value = valueAt(number);
    return value.equals(bytes.subarray(match.index, match.index + value.length)) ? [number] : [];
  });
}

async function openFilled(name: string, pageBytes: number) {
  const directory = `${root}/${name}`;
  await createDataFile(directory, pageBytes);
  const disk = await openDataFile({
    directory,
    mapBytes: 2 ** 30,
    fatal: expect.unreachable as never,
  });
  const put = (_: unknown, number: number) =>
    ({ type: 'put', key: Buffer.from(keyOf(number)), value: valueAt(number) }) as const;
  await commitDurably(disk, Array.from({ length: RECORDS }, put));
  return { disk, path: `${directory}/data.mdb` };
}

describe.each(PAGE_SIZES)('with pages of %i bytes', (pageBytes) => {
  test('a walk reads every value in the range that it returns, and survives damage', async () => {
    const { disk, path } = await openFilled(`${pageBytes}`, pageBytes);
    await disk.close();
    const file = readFileSync(path);
    let reads: Buffer[] = [];
    const walk = createWalk((target, position) => {
      reads.push(file.subarray(position, position + target.length));
      return reads.at(-1)!.copy(target);
    }, pageBytes);
    for (const number of [0, 49, 50, 51, 1_234, RECORDS - 1]) {
      for (const recordsMax of [1, 200]) {
        reads = [];
        const { first, last } = walk({ key: keyOf(number), recordsMax });
        expect([first <= keyOf(number), last >= keyOf(number)]).toEqual([true, true]);
        const found = new Set(reads.flatMap(recordsIn));
        const length = numberOf(last) + 1 - numberOf(first);
        const range = Array.from({ length }, (_, at) => numberOf(first) + at);
        expect(range.filter((record) => !found.has(record))).toEqual([]);
        if (recordsMax === 1) expect(reads.length).toBeLessThanOrEqual(6);
        else if (number === 0) expect(numberOf(last)).toBeGreaterThan(150);
      }
    }
    expect(walk({ key: 'missing', recordsMax: 1 }).last).toBe('missing');
    for (let at = 2 * pageBytes; at < file.length; at += pageBytes)
      file.fill(0xff, at + 20, at + 64);
    const key = keyOf(1_234);
    expect(walk({ key, recordsMax: 200 })).toEqual({ first: key, last: key });
  });
});

test('a failed thread is reported once, and its prefetches still complete', async () => {
  const errors: unknown[] = [];
  const cache = new FileCache(-1, 4_096, (error) => errors.push(error));
  const prefetch = () => new Promise((done) => cache.prefetch(keyOf(0), 1, done));
  // A request that is not an object makes the thread throw.
  const { postMessage } = Worker.prototype;
  const spy = vi.spyOn(Worker.prototype, 'postMessage').mockImplementation(function (this: Worker) {
    postMessage.call(this, null);
  });
  await prefetch();
  await prefetch();
  spy.mockRestore();
  await cache.close();
  expect(errors).toHaveLength(1);
});

test.runIf(process.platform === 'linux')('a thread reserves little address space', async () => {
  const sizeKiB = () =>
    Number(/^VmSize:\s+(\d+)/m.exec(readFileSync('/proc/self/status', 'utf8'))![1]);
  const cache = new FileCache(-1, 4_096);
  const beforeKiB = sizeKiB();
  await new Promise((done) => cache.prefetch(keyOf(0), 1, done));
  const grownMiB = (sizeKiB() - beforeKiB) / 1024;
  await cache.close();
  expect(grownMiB).toBeLessThan(400);
});

test('a disk prefetches in threads, and drops unfinished prefetches when it closes', async () => {
  const { disk } = await openFilled('threads', 4_096);
  const numbers = [10, 1_010, 2_010];
  const prefetch = (number: number) =>
    new Promise<CachedRange>((done) => disk.pageCache!.prefetch(keyOf(number), 20, done));
  const ranges = await Promise.all(numbers.map(prefetch));
  const counts = ranges.map(({ last }, at) => numberOf(last) + 1 - numbers[at]!);
  expect(counts.filter((count) => count < 20 || count > 40)).toEqual([]);
  const late: CachedRange[] = [];
  disk.pageCache!.prefetch(keyOf(0), 1, (range) => late.push(range));
  await disk.close();
  expect(late).toEqual([]);
});
