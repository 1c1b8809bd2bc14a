/** The saved code of each release must run with the dependency versions that it was released with. */
import { existsSync, readdirSync, readFileSync } from 'node:fs';
import { createRequire, isBuiltin } from 'node:module';
import { join } from 'node:path';
import { describe, expect, test } from 'vitest';

const files = readdirSync(import.meta.dirname)
  .flatMap((release) => ['library.js', 'rules.js'].map((name) => join(release, 'programs', name)))
  .filter((file) => existsSync(join(import.meta.dirname, file)));

function installedVersion(name: string, importer: string): string | undefined {
  const manifest = createRequire(importer)
    .resolve.paths(name)
    ?.map((folder) => join(folder, name, 'package.json'))
    .find((path) => existsSync(path));
  return manifest && JSON.parse(readFileSync(manifest, 'utf8')).version;
}

describe.each(files)('%s', (file) => {
  const path = join(import.meta.dirname, file);
  const code = readFileSync(path, 'utf8');
  const captures = (pattern: RegExp) => [...code.matchAll(pattern)].map((match) => match[1]!);

  test("contains only Cairn's own code", () => {
    // The bundler precedes each module with a comment that gives its path.
    const sources = captures(/^\/\/ (\S+)$/gm);
    expect(sources).toContainEqual(expect.stringMatching(/^packages\/ledger\//));
    expect(sources.filter((source) => source.includes('node_modules'))).toEqual([]);
  });

  test('imports the exact versions that the release used', () => {
    const imported = captures(/^import .*"((?:@[^/]+\/)?[^/"]+)[^"]*";$/gm);
    const installed = [...new Set(imported.filter((name) => !isBuiltin(name)))].map(
      (name) => `${name} ${installedVersion(name, path)}`,
    );
    const remedy = 'Keep the old version installed: see deploy/release/keep-library.js.';
    expect(installed.sort(), remedy).toEqual(captures(/^\/\/ Requires (.*)$/gm));
  });
});
