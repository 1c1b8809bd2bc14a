import { closeSync, existsSync, openSync, readFileSync, symlinkSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { temporaryFolder } from '@cairn/test/support/folder';
import { expect, test } from 'vitest';
import { finishInPlaceWrite, listFileStems, readInPlaceFile, writeInPlace } from '../src/files.ts';

test.each(['shorter', 'a text that is longer'])(
  'a file is updated in place, so programs that have it open see the change: %s',
  (text) => {
    const path = join(temporaryFolder(), 'file');
    writeInPlace(path, 'first text');
    const open = openSync(path, 'r');
    writeInPlace(path, text);
    expect(readFileSync(open, 'utf8')).toBe(text);
    closeSync(open);
    expect(existsSync(`${path}.next`)).toBe(false);
  },
);

test('an interrupted in-place write is not lost', () => {
  const path = join(temporaryFolder(), 'file');
  expect(readInPlaceFile(path)).toBeNull();
  writeFileSync(path, 'half of th');
  writeFileSync(`${path}.next`, 'half of the text');
  expect(readInPlaceFile(path)).toBe('half of the text');
});

test.each(['', '\0\0\0'])('a blank pending copy %j never replaces the file', (blank) => {
  const path = join(temporaryFolder(), 'file');
  writeFileSync(path, 'users');
  writeFileSync(`${path}.next`, blank);
  expect(readInPlaceFile(path)).toBe('users');
  finishInPlaceWrite(path);
  expect([readFileSync(path, 'utf8'), existsSync(`${path}.next`)]).toEqual(['users', false]);
});

test('files that editors and operating systems leave in a directory are ignored', () => {
  const folder = temporaryFolder();
  symlinkSync('me@host.1', join(folder, '.#orders.yaml'));
  for (const name of ['._orders.yaml', '.orders.yaml.swp', 'orders.yaml~', 'Thumbs.db', '#x.yaml#'])
    writeFileSync(join(folder, name), '\0');
  writeFileSync(join(folder, 'orders.yaml'), '');
  expect(listFileStems(folder, '.yaml')).toEqual(['orders']);
});
