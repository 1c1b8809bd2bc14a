/** Pauses the process that copies a backup, while the orderer keeps writing to the data file. */
import { execFileSync } from 'node:child_process';
import { existsSync, mkdirSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { fatal } from '@cairn/test/support/fatal';
import { temporaryFolder } from '@cairn/test/support/folder';
import { hasProgram } from '@cairn/test/support/programs';
import { afterEach, describe, expect, test, vi } from 'vitest';
import type { Disk } from '../../src/disk.ts';
import { numberedKey, TABLES } from '../../src/format/keys.ts';
import { copyInChildProcess } from '../../src/lmdb/copy-process.ts';
import { openDataFile } from '../../src/lmdb/lmdb-disk.ts';

const source = fileURLToPath(new URL('../support/pause-copy.c', import.meta.url));
const keys = Array.from({ length: 40 }, (_, number) => numberedKey(0, TABLES.block, number));

/** Each commit overwrites every record with the next version, and frees the pages of the last. */
async function increment(disk: Disk, commits: number): Promise<void> {
  for (let count = 0; count < commits; count++) {
    const value = new Uint8Array(20_000).fill((disk.get(keys[0]!)?.[0] ?? 0) + 1);
    const puts = keys.map((key) => ({ type: 'put', key, value }) as const);
    await new Promise<void>((done) => disk.commit(puts, done));
  }
}

/** Checks every page, and returns the distinct versions in the records. */
async function versionsIn(directory: string): Promise<number[]> {
  const disk = await openDataFile({ directory, fatal, readOnly: true });
  const versions = new Set(keys.flatMap((key) => [...new Set(disk.get(key)!)]));
  await disk.close();
  return [...versions];
}

/** Opens a data file at version 3, whose next copy pauses at `step`. */
async function setUp(step: 'opening' | 'copying') {
  const folder = temporaryFolder();
  const [library, pauseFile] = [join(folder, 'pause-copy.so'), join(folder, 'paused')];
  const directory = join(folder, 'data');
  execFileSync('gcc', ['-shared', '-fPIC', '-o', library, source]);
  const disk = await openDataFile({ directory, fatal });
  await increment(disk, 3);
  vi.stubEnv('LD_PRELOAD', library);
  vi.stubEnv('PAUSE_FILE', pauseFile);
  vi.stubEnv('PAUSE_WHILE', step);
  return {
    disk,
    directory,
    backup: join(folder, 'backup'),
    untilPaused: () => expect.poll(() => existsSync(pauseFile)).toBe(true),
    resume: () => rmSync(pauseFile),
  };
}

describe.skipIf(!hasProgram('gcc') || process.platform !== 'linux')('a copying process', () => {
  afterEach(() => void vi.unstubAllEnvs());

  test.each([
    ['opening', 10],
    ['copying', 3],
  ] as const)(
    'that pauses while %s delays no commit, and copies version %i',
    async (step, version) => {
      const { disk, directory, backup, untilPaused, resume } = await setUp(step);
      const copying = disk.copyTo(backup);
      await untilPaused();
      await increment(disk, 7);
      resume();
      await copying.finally(() => disk.close());
      expect(await versionsIn(backup)).toEqual([version]);
      expect(await versionsIn(directory)).toEqual([10]);
    },
  );

  test('that outlives its orderer undoes no commit, and leaves no usable backup', async () => {
    const { disk, directory, backup, untilPaused, resume } = await setUp('opening');
    mkdirSync(backup);
    // The disk does not know of this process, so closing the disk leaves it running.
    const { signal } = new AbortController();
    const orphan = copyInChildProcess({ from: directory, to: backup, mapBytes: 2 ** 30, signal });
    await untilPaused();
    await disk.close();
    const restarted = await openDataFile({ directory, fatal });
    await increment(restarted, 1);
    resume();
    await orphan;
    const version = restarted.get(keys[0]!)![0];
    await restarted.close();
    expect(version).toBe(4);
    await expect(versionsIn(backup)).rejects.toMatchObject({ code: 'DATA_FILE_DAMAGED' });
  });
});
