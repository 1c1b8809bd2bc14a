/** Free space, and the unit in which a file system counts its blocks. */
import childProcess, { execFileSync } from 'node:child_process';
import fs from 'node:fs';
import { syncBuiltinESMExports } from 'node:module';
import { tmpdir } from 'node:os';
import { expect, onTestFinished, test, vi } from 'vitest';
import { blockBytesOf, freeBytesAt } from '../src/free-space.ts';

/** A one-terabyte folder that Docker Desktop shares with a container. */
const shared = { bsize: 1_048_576, blocks: 244_199_454, bavail: 200_919_585 };
const ofShared = `Filesystem     1024-blocks      Used Available Capacity Mounted on
grpcfuse         976797816 157703540 803678340      17% /src
`;
const never = (): never => {
  throw new Error('df is not needed');
};

test("blocks are counted in the file system's unit, not in its preferred I/O size", () => {
  expect(blockBytesOf({ ...shared, frsize: 4_096 }, never)).toBe(4_096);
  expect(blockBytesOf(shared, () => ofShared)).toBe(4_096);
  expect(blockBytesOf({ ...shared, frsize: 0 }, () => ofShared)).toBe(4_096);
});

test('df is not needed if the preferred I/O size equals the block size', () => {
  expect(blockBytesOf({ bsize: 4_096, blocks: 100, bavail: 10 }, never)).toBe(4_096);
});

test('the block size is unknown if df is missing or reports no size', () => {
  const unknown = 'Filesystem 1024-blocks Used Available Capacity Mounted on\nx - - - - /src\n';
  for (const text of ['', unknown]) expect(blockBytesOf(shared, () => text)).toBeNull();
});

test('a failed df is retried with backoff, and only its success is cached', () => {
  vi.spyOn(fs, 'statfsSync').mockReturnValue(shared as fs.StatsFs);
  const [df, now] = [vi.spyOn(childProcess, 'spawnSync'), vi.spyOn(performance, 'now')];
  syncBuiltinESMExports();
  onTestFinished(() => {
    vi.restoreAllMocks();
    syncBuiltinESMExports();
  });
  const blockBytesAt = (nowMs: number, stdout: string): number => {
    now.mockReturnValue(nowMs);
    df.mockReturnValue({ stdout } as childProcess.SpawnSyncReturns<string>);
    return freeBytesAt('/src') / shared.bavail;
  };
  for (const nowMs of [0, 999, 1_000, 2_999]) expect(blockBytesAt(nowMs, '')).toBe(shared.bsize);
  for (const nowMs of [3_000, 60_000]) expect(blockBytesAt(nowMs, ofShared)).toBe(4_096);
  expect(df).toHaveBeenCalledTimes(3);
});

test('df reports the same free space for a directory of this machine', () => {
  const line = execFileSync('df', ['-Pk', tmpdir()], { encoding: 'utf8' }).split('\n')[1]!;
  const kibibytes = Number(line.trim().split(/\s+/).at(-3));
  const ratio = freeBytesAt(tmpdir()) / (kibibytes * 1_024);
  expect(ratio).toBeGreaterThan(0.5);
  expect(ratio).toBeLessThan(2);
});
