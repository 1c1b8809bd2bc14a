import { readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { checkout, packageFolders } from './checkout.ts';

const textOf = (path: string): string => readFileSync(join(checkout, path), 'utf8');

const linked = Array.from(
  textOf('docs/internals/architecture.md').matchAll(/\]\(\.\.\/\.\.\/([^)#]+)\)/g),
  ([, path = '']) => path,
);

test('each step of the code tour links to the file that defines its functions', () => {
  const stepPattern = /^\| .+ \| (`.+`) \| \[.+\]\(\.\.\/\.\.\/(.+\.ts)\) \|$/gm;
  const steps = [...textOf('docs/internals/architecture.md').matchAll(stepPattern)];
  expect(steps).not.toEqual([]);
  const missing = steps.flatMap(([, names = '', path = '']) =>
    (names.match(/[#\w]+/g) ?? [])
      .filter((name) => {
        const definition = `(class|function) ${name}\\b|^  (async |readonly )?${name}( = )?[(<]`;
        return !new RegExp(definition, 'm').test(textOf(path));
      })
      .map((name) => `${path}: ${name}`),
  );
  expect(missing).toEqual([]);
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
