import { readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { checkout, packageFolders } from './checkout.ts';

const textOf = (path: string): string => readFileSync(join(checkout, path), 'utf8');

const linked = Array.from(
  textOf('docs/internals/architecture.md').matchAll(/\]\(\.\.\/\.\.\/([^)#]+)\)/g),
  ([, path = '']) => path,
);

test('the code tour lists 16 files to read, with fewer than 4,000 lines in total', () => {
  const files = new Set(linked.filter((path) => path.endsWith('.ts')));
  expect(files.size).toBe(16);
  const lines = Array.from(files, (path) => textOf(path).split('\n').length - 1);
  expect(lines.reduce((sum, each) => sum + each)).toBeLessThan(4_000);
});

test('docs/internals/architecture.md describes every other package and orderer directory', () => {
  const foldersIn = (folder: string): string[] =>
    readdirSync(join(checkout, folder), { withFileTypes: true })
      .filter((entry) => entry.isDirectory())
      .map(({ name }) => `${folder}/${name}`);
  const isNamed = (folder: string): boolean =>
    linked.some((path) => `${path}/`.startsWith(`${folder}/`));
  const folders = [...packageFolders.values(), ...foldersIn('packages/orderer/src')];
  expect(folders.filter((folder) => !isNamed(folder))).toEqual([]);
});
