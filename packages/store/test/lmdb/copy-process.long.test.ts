/** The process that copies a backup opens the data file while the orderer is writing to it. */
import { execFileSync } from 'node:child_process';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { fatal } from '@cairn/test/support/fatal';
import { temporaryFolder } from '@cairn/test/support/folder';
import { hasProgram } from '@cairn/test/support/programs';
import { afterEach, describe, expect, test, vi } from 'vitest';
import { numberedKey, TABLES } from '../../src/format/keys.ts';
import { openDataFile } from '../../src/lmdb/lmdb-disk.ts';

const source = fileURLToPath(new URL('../support/slow-map.c', import.meta.url));
const keyOf = (number: number) => numberedKey(0, TABLES.block, number);
const value = new Uint8Array(5_000).fill(7);

/** Checks every page, and returns the number of records before the first gap. */
async function countRecords(directory: string): Promise<number> {
  const disk = await openDataFile({ directory, fatal, readOnly: true });
  let count = 0;
  while (disk.get(keyOf(count)) !== undefined) count++;
  await disk.close();
  return count;
}

async function startWriting(openDelayMs: number) {
  const folder = temporaryFolder();
  const [library, directory] = [join(folder, 'slow-map.so'), join(folder, 'data')];
  const delay = `-DDELAY_MICROSECONDS=${1_000 * openDelayMs}`;
  execFileSync('gcc', ['-shared', '-fPIC', delay, '-o', library, source]);
  const disk = await openDataFile({ directory, fatal, stallMs: 27_000 });
  vi.stubEnv('LD_PRELOAD', library);
  let [acknowledged, isWriting] = [0, true];
  async function append(): Promise<void> {
    const put = { type: 'put', key: keyOf(acknowledged), value } as const;
    await new Promise<void>((done) => disk.commit([put], done));
    acknowledged++;
  }
  await append();
  const writing = (async () => {
    while (isWriting) await append();
  })();
  return {
    async backUpAndCheck(name: string): Promise<void> {
      const before = acknowledged;
      await disk.copyTo(join(folder, name));
      expect(await countRecords(join(folder, name))).toBeGreaterThanOrEqual(before);
    },
    async stopAndCheck(): Promise<void> {
      isWriting = false;
      await writing;
      await disk.close();
      expect(await countRecords(directory)).toBe(acknowledged);
    },
  };
}

describe.skipIf(!hasProgram('gcc') || process.platform !== 'linux')('a copying process', () => {
  afterEach(() => void vi.unstubAllEnvs());

  test('that is slow to open the data file undoes no commit', async () => {
    const { backUpAndCheck, stopAndCheck } = await startWriting(200);
    for (const round of [1, 2, 3, 4]) await backUpAndCheck(`alone${round}`);
    await Promise.all(['first', 'second'].map(backUpAndCheck));
    await stopAndCheck();
  });

  test('that hangs while it opens the data file is stopped, and commits continue', async () => {
    const { backUpAndCheck, stopAndCheck } = await startWriting(60_000);
    await expect(backUpAndCheck('backup')).rejects.toThrow('did not open the data file in 9 s');
    await stopAndCheck();
  });
});
