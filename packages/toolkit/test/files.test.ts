import {
  closeSync,
  existsSync,
  mkdirSync,
  openSync,
  readFileSync,
  statSync,
  symlinkSync,
  writeFileSync,
} from 'node:fs';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { temporaryFolder } from '../../../test/support/folder.ts';
import {
  listFileStems,
  readInPlaceFile,
  writeFileAtomically,
  writeInPlace,
  writeOutputFile,
} from '../src/files.ts';

const BYTES = Buffer.from('new');

test('an output file is replaced, keeps its mode, and a link to it stays a link', () => {
  const folder = temporaryFolder();
  const file = join(folder, 'file');
  writeFileSync(file, 'old', { mode: 0o600 });
  symlinkSync(file, join(folder, 'link'));
  writeOutputFile(join(folder, 'link'), BYTES);
  expect(readFileSync(file, 'utf8')).toBe('new');
  expect(statSync(file).mode & 0o777).toBe(0o600);
});

test('an output that is no file stays what it is', () => {
  writeOutputFile('/dev/null', BYTES);
  expect(statSync('/dev/null').isCharacterDevice()).toBe(true);
  const folder = join(temporaryFolder(), 'folder');
  mkdirSync(folder);
  expect(() => writeOutputFile(folder, BYTES)).toThrow(/it is a directory/);
});

test('directories on the way to an output file are not made', () => {
  const folder = join(temporaryFolder(), 'missing');
  expect(() => writeOutputFile(join(folder, 'file'), BYTES)).toThrow(/no such file or directory/);
  expect(existsSync(folder)).toBe(false);
});

test.each(['shorter', 'a text that is longer'])(
  'a file changes in place, for programs that have it open or mounted: %s',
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

test('a write in place that was interrupted is not lost', () => {
  const path = join(temporaryFolder(), 'file');
  expect(readInPlaceFile(path)).toBeNull();
  writeFileSync(path, 'half of th');
  writeFileSync(`${path}.next`, 'half of the text');
  expect(readInPlaceFile(path)).toBe('half of the text');
});

test('a link to a file that is replaced stays a link', () => {
  const folder = temporaryFolder();
  writeFileSync(join(folder, 'file'), 'old');
  symlinkSync(join(folder, 'file'), join(folder, 'link'));
  writeFileAtomically(join(folder, 'link'), 'new');
  expect(readFileSync(join(folder, 'file'), 'utf8')).toBe('new');
});

test('files that editors and systems leave in a folder are not read', () => {
  const folder = temporaryFolder();
  symlinkSync('me@host.1', join(folder, '.#orders.yaml'));
  for (const name of ['._orders.yaml', '.orders.yaml.swp', 'orders.yaml~', 'Thumbs.db', '#x.yaml#'])
    writeFileSync(join(folder, name), '\0');
  writeFileSync(join(folder, 'orders.yaml'), '');
  expect(listFileStems(folder, '.yaml')).toEqual(['orders']);
});
