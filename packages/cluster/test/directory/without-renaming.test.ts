/** What a command writes where the user says, on a file system that cannot rename, such as a mounted bucket. */
import fs, { mkdirSync, readdirSync, readFileSync, writeFileSync } from 'node:fs';
import { syncBuiltinESMExports } from 'node:module';
import { join } from 'node:path';
import { writeOutputFile } from '@cairn/toolkit';
import { expect, onTestFinished, test, vi } from 'vitest';
import { temporaryFolder } from '../../../../test/support/folder.ts';
import { moveDirectory } from '../../src/directory/move-directory.ts';

/** A folder in which every rename fails with this code. */
function folderThatAnswers(inside: string): string {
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

test('the file of --out is written under its name', () => {
  const bucket = folderThatAnswers('ENOSYS');
  writeOutputFile(join(bucket, 'proof'), Buffer.from('new'));
  expect(readdirSync(bucket)).toEqual(['proof']);
  expect(readFileSync(join(bucket, 'proof'), 'utf8')).toBe('new');
});

test('the file of --out stays as it was if a disk that can rename has failed', () => {
  const path = join(folderThatAnswers('ENOSPC'), 'proof');
  writeFileSync(path, 'old');
  expect(() => writeOutputFile(path, Buffer.from('new'))).toThrow(/the disk is full/);
  expect(readFileSync(path, 'utf8')).toBe('old');
});

test('a backup is copied under its name', async () => {
  const data = temporaryFolder();
  mkdirSync(join(data, 'newest'));
  writeFileSync(join(data, 'newest', 'data.mdb'), 'blocks');
  const bucket = folderThatAnswers('ENOSYS');
  const moved = await moveDirectory(join(data, 'newest'), bucket);
  expect(readFileSync(join(moved, 'data.mdb'), 'utf8')).toBe('blocks');
  expect([readdirSync(data), readdirSync(bucket)]).toEqual([[], ['newest']]);
});
