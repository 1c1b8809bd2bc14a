/** Free space, and the unit in which a file system counts its blocks. */
import { execFileSync } from 'node:child_process';
import fs from 'node:fs';
import { syncBuiltinESMExports } from 'node:module';
import { tmpdir } from 'node:os';
import { expect, onTestFinished, test, vi } from 'vitest';
import { freeBytesAt } from '../src/free-space.ts';

test.each([
  ["the file system's unit, not its preferred I/O size", { bsize: 1_048_576, frsize: 4_096 }],
  ['the preferred I/O size if the file system reports no unit', { bsize: 4_096, frsize: 0 }],
])('blocks are counted in %s', (_, sizes) => {
  vi.spyOn(fs, 'statfsSync').mockReturnValue({ ...sizes, bavail: 1_000 } as fs.StatsFs);
  syncBuiltinESMExports();
  onTestFinished(() => {
    vi.restoreAllMocks();
    syncBuiltinESMExports();
  });
  expect(freeBytesAt('/src')).toBe(4_096_000);
});

test('df reports the same free space for a directory of this machine', () => {
  const line = execFileSync('df', ['-Pk', tmpdir()], { encoding: 'utf8' }).split('\n')[1]!;
  const kibibytes = Number(line.trim().split(/\s+/).at(-3));
  const ratio = freeBytesAt(tmpdir()) / (kibibytes * 1_024);
  expect(ratio).toBeGreaterThan(0.5);
  expect(ratio).toBeLessThan(2);
});
