/**
 * Builds a release's client library, orderer, CLI and block validation rules from the git history.
 *
 * The bundles contain only Cairn's own code. They import their dependencies from npm, so
 * test/package.json must list the exact versions in the release's lock file. To list a second
 * version of a package, use an alias such as "nats-2.29.3": "npm:nats@2.29.3".
 */
import { execFileSync, spawnSync } from 'node:child_process';
import { createHash } from 'node:crypto';
import { existsSync, mkdirSync, mkdtempSync, readFileSync, renameSync, rmSync } from 'node:fs';
import { isBuiltin } from 'node:module';
import { join } from 'node:path';
import { type Plugin, rolldown } from 'rolldown';
import type { TestContext } from 'vitest';
import { checkout } from '../docs/checkout.ts';

/** Later releases need no row: `npm run release` adds their data in the release commit. */
const commits: Readonly<Record<string, string>> = {
  ff68859: 'ff68859a16c32f0cd492080d4eeda03571beff90',
  '4d049dd': '4d049dd2fae5d3be1ab98b94395c95d560f5df43',
  '0.3.0': '8176ecc67ec2681459d597c069a840081b575d05',
  '0.4.0': 'b0dd8a3f2179185470b672de154af783198440d4',
  '0.5.0': 'c0c8d796003a4bc121efc7bf977b296ddb879b26',
  '0.6.0': 'd20c10245489a7fc28319136228cd755a87399de',
};

/** The paths of each part's module, which differ between releases. */
const entryPoints = {
  library: ['packages/client/src/index.ts'],
  rules: ['packages/ledger/src/validation/chain.ts', 'packages/ledger/src/chain.ts'],
  orderer: ['packages/testing/src/memory-orderer.ts'],
  cli: ['packages/cli/src/index.ts'],
};

type Part = keyof typeof entryPoints;

/** The cache is inside node_modules, so that the bundles can import the installed packages. */
export const releaseCache = join(checkout, 'node_modules', '.cache', 'cairn-releases');

const readJson = (...path: string[]) => JSON.parse(readFileSync(join(...path), 'utf8'));

/** Returns the command's output, or an empty string if it fails or git is not installed. */
function git(...parameters: string[]): string {
  const { status, stdout } = spawnSync('git', parameters, { cwd: checkout, encoding: 'utf8' });
  return status === 0 ? stdout.trim() : '';
}

/** Returns the release's commit, or an empty string if the history does not contain it. */
function findCommit(release: string): string {
  const pinned = commits[release];
  if (pinned !== undefined) return git('rev-parse', '--verify', '--quiet', `${pinned}^{commit}`);
  const data = `test/releases/${release}/data`;
  const added = git('log', '-1', '--format=%H', '--diff-filter=A', '--', data);
  // The oldest commit of a shallow clone has no parent, and appears to add every file.
  return added !== '' && git('rev-parse', '--verify', '--quiet', `${added}^`) !== '' ? added : '';
}

/** Returns the name or alias under which test/package.json installs this version of a package. */
function findInstalledName(name: string, version: string): string {
  const { dependencies, devDependencies } = readJson(checkout, 'test', 'package.json');
  const alias = `npm:${name}@${version}`;
  const [installed] =
    Object.entries({ ...dependencies, ...devDependencies }).find(
      ([key, range]) => range === alias || (key === name && range === version),
    ) ?? [];
  if (installed !== undefined) return installed;
  // The orderer's dependencies are installed for its own package.
  const current = readJson(checkout, 'package-lock.json').packages[`node_modules/${name}`];
  if (current?.version === version) return name;
  throw new Error(
    `An earlier release requires ${name} ${version}. Add "${name}-${version}": "${alias}" to the devDependencies in test/package.json, and run "npm install".`,
  );
}

/** Resolves Cairn's packages to the release's sources, and leaves npm packages out of the bundle. */
function resolveImports(sources: string): Plugin {
  const locked = readJson(sources, 'package-lock.json').packages;
  return {
    name: 'resolve-imports',
    resolveId(specifier) {
      if (/^[./]/.test(specifier) || isBuiltin(specifier)) return null;
      const [, name = '', subpath] = /^((?:@[^/]+\/)?[^/]+)(.*)$/.exec(specifier) ?? [];
      // The console exists only as a build result. A gateway imports it when a browser requests it.
      if (specifier === '@cairn/console') return { id: specifier, external: true };
      if (name.startsWith('@cairn/')) {
        const folder = join(sources, locked[`node_modules/${name}`].resolved);
        const { exports } = readJson(folder, 'package.json');
        return join(folder, exports[`.${subpath}`]['cairn-source']);
      }
      const installed = findInstalledName(name, locked[`node_modules/${name}`].version);
      return { id: `${installed}${subpath}`, external: true };
    },
    // This module reads the package.json beside it, which a bundle does not have.
    load: (id) =>
      id.endsWith('platform/src/version.ts')
        ? `export const version = '${locked[''].version}', commit = () => null, commitHash = commit;`
        : null,
  };
}

async function build(commit: string, part: Part, file: string): Promise<void> {
  mkdirSync(releaseCache, { recursive: true });
  const sources = mkdtempSync(join(releaseCache, 'sources-'));
  try {
    const archive = join(sources, 'sources.tar');
    const paths = ['package-lock.json', 'packages/*/package.json', 'packages/*/src/*'];
    execFileSync('git', ['archive', '--output', archive, commit, '--', ...paths], {
      cwd: checkout,
    });
    execFileSync('tar', ['-xf', archive, '-C', sources]);
    const input = entryPoints[part].map((path) => join(sources, path)).find(existsSync);
    if (input === undefined)
      throw new Error(`Commit ${commit} has no ${entryPoints[part].join(' or ')}.`);
    const bundle = await rolldown({
      cwd: sources,
      input,
      platform: 'node',
      tsconfig: false,
      logLevel: 'silent',
      plugins: [resolveImports(sources)],
    });
    const built = join(sources, 'bundle.mjs');
    await bundle.write({ file: built, format: 'esm', codeSplitting: false, comments: false });
    await bundle.close();
    // Test files run in parallel, and none of them may see a partly written bundle.
    renameSync(built, file);
  } finally {
    rmSync(sources, { recursive: true, force: true });
  }
}

/** The cache key also covers this file and the list of installed versions. */
function cachedPath(commit: string, part: Part): string {
  const key = createHash('sha256')
    .update(commit)
    .update(readFileSync(import.meta.filename))
    .update(readFileSync(join(checkout, 'test', 'package.json')))
    .digest('hex');
  return join(releaseCache, `${part}-${commit.slice(0, 8)}-${key.slice(0, 16)}.mjs`);
}

/** If the release's commit is missing, the calling test fails in CI and is skipped elsewhere. */
export function requireCommit(release: string, skip: TestContext['skip']): string {
  const commit = findCommit(release);
  if (commit === '') {
    const message = `The git history does not contain release ${release}. Use a full clone, or run "git fetch --unshallow".`;
    if (process.env.CI === 'true') throw new Error(message);
    skip(message);
  }
  return commit;
}

/** Returns the path of an ES module with one part of a release, building it on first use. */
export async function releasedCode(
  release: string,
  part: Part,
  skip: TestContext['skip'],
): Promise<string> {
  const commit = requireCommit(release, skip);
  const file = cachedPath(commit, part);
  if (!existsSync(file)) await build(commit, part, file);
  return file;
}
