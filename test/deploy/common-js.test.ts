/** Tests `require` of the library, including on Node.js versions that cannot require ES modules. */
import { spawnSync } from 'node:child_process';
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { checkout } from '../docs/checkout.ts';
import { makeGuardedDirectory } from '../support/guarded-directory.ts';

/** The manifest that `npm run pack` writes for the library. */
const packed = JSON.parse(
  spawnSync(
    process.execPath,
    [
      ...['--input-type=module', '-e'],
      `import { libraryExports } from ${JSON.stringify(join(checkout, 'deploy/release/pack.js'))};
       console.log(JSON.stringify(libraryExports()));`,
    ],
    { encoding: 'utf8' },
  ).stdout,
) as { readonly exports: object; readonly written: Readonly<Record<string, string>> };

test('reports the required Node.js version if `require` cannot load ES modules', () => {
  const guarded = makeGuardedDirectory('cairn-common-js-');
  const fileOf = (name: string) => join(guarded.path, name);
  writeFileSync(fileOf('package.json'), '{"type":"module"}');
  writeFileSync(fileOf('index.js'), "export const word = 'loaded';");
  writeFileSync(fileOf('index.cjs'), packed.written['./packages/client/dist/index.cjs']!);
  writeFileSync(fileOf('program.cjs'), "console.log(require('./index.cjs').word);");
  const run = (...flags: string[]) =>
    spawnSync(process.execPath, [...flags, fileOf('program.cjs')], { encoding: 'utf8' });
  expect(run().stdout).toBe('loaded\n');
  expect(run('--no-experimental-require-module').stderr).toMatch(
    /Error: require\('@cairn\/client'\) needs Node\.js 20\.19, 22\.12 or newer; this is \d/,
  );
  guarded.remove();
});

test('this repository has the same exports as the package', () => {
  const manifest = JSON.parse(readFileSync(join(checkout, 'package.json'), 'utf8'));
  expect(manifest.exports).toEqual(packed.exports);
});

test('the private entry point is not published, and released internals are deprecated', () => {
  expect(Object.keys(packed.exports)).toEqual(['.', './administration', './verification']);
  const types = packed.written['./packages/client/dist/index.d.cts'];
  expect(types).toMatch(/@deprecated.*\n *export declare const hasVote:/);
  expect(types).toMatch(/;\nexport declare const connect:/);
});
