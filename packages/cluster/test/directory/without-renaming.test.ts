/** Tests commands that write to a file system without renames, such as a mounted bucket. */
import fs, { mkdirSync, readdirSync, readFileSync, writeFileSync } from 'node:fs';
import { syncBuiltinESMExports } from 'node:module';
import { join } from 'node:path';
import { temporaryFolder } from '@cairn/test/support/folder';
import { expect, onTestFinished, test, vi } from 'vitest';
import { moveDirectory } from '../../src/directory/move-directory.ts';

/** Returns a directory in which every rename fails with this code. */
function folderThatReturns(inside: string): string {
  const folder = temporaryFolder();
  const rename = vi.spyOn(fs, 'renameSync').mockImplementation((from) => {
    const code = String(from).startsWith(folder) ? inside : 'EXDEV';
    throw Object.assign(new Error(code), { code, syscall: 'rename' });
  });
  syncBuiltinESMExports();
  onTestFinished(() => {
    rename.mockRestore();
    syncBuiltinESMExports();
  });
  return folder;
}

test('a backup is copied directly to its final name', async () => {
  const data = temporaryFolder();
  mkdirSync(join(data, 'newest'));
  writeFileSync(join(data, 'newest', 'data.mdb'), 'blocks');
  const bucket = folderThatReturns('ENOSYS');
  const moved = await moveDirectory(join(data, 'newest'), bucket);
  expect(readFileSync(join(moved, 'data.mdb'), 'utf8')).toBe('blocks');
  expect([readdirSync(data), readdirSync(bucket)]).toEqual([[], ['newest']]);
});
