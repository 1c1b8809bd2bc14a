/**
 * npm run release: Sets a new version in all packages, commits it and tags it.
 *
 *   npm run release -- 0.2.0       list the changes under "Unreleased" in CHANGELOG.md first
 *
 * This script publishes nothing. After you push the tag, run this in the CI job that the registry
 * trusts:
 *
 *   npm run pack && for file in ./release/*.tgz; do npm publish --provenance "$file"; done
 *
 * Without `./`, npm interprets the path as a GitHub repository. Outside a trusted job, omit
 * `--provenance`.
 */
import { spawnSync } from 'node:child_process';
import { existsSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { parseArgs } from 'node:util';
import { build, checkout, packageFolders } from '../build/build.js';
import { exitOnUsageError, printHelp } from '../build/help.js';
import { unsupported } from './supported.js';

function stop(sentence) {
  process.stderr.write(`${sentence}\n`);
  process.exit(2);
}

function run(command, ...words) {
  const { status, stdout, stderr } = spawnSync(command, words, { cwd: checkout, encoding: 'utf8' });
  if (status !== 0) stop(`${command} ${words.join(' ')} failed.\n${stderr ?? ''}`);
  return stdout;
}

function change(path, edit) {
  const file = join(checkout, path);
  writeFileSync(file, edit(readFileSync(file, 'utf8')));
}

/** All Cairn packages share one version, and depend on each other at exactly that version. */
function setVersion(version) {
  for (const folder of ['.', ...packageFolders().values(), 'grafana', 'test', 'tools']) {
    change(join(folder, 'package.json'), (text) =>
      text.replace(/("version"|"@cairn\/\w+"): "[^"]*"/g, `$1: "${version}"`),
    );
  }
  run('npm', 'install', '--package-lock-only', '--ignore-scripts', '--no-audit', '--no-fund');
}

/**
 * Adds this release to test/releases: its data and its public names. The tests build its library
 * from the commit that adds the data, so that must be the release commit.
 */
function keepRelease(version) {
  build();
  const releases = join(checkout, 'test', 'releases');
  const data = join(releases, version, 'data');
  run('node', 'tools/release/write-data.js', '--from', checkout, '--to', data);
  run('node', 'tools/dist/release/record-api.js', version);
  run('git', 'add', join(releases, version));
}

function release(version) {
  if (!/^\d+\.\d+\.\d+$/.test(version)) stop('Give the new version: npm run release -- 0.2.0');
  if (run('git', 'status', '--porcelain') !== '') stop('Commit your changes first.');
  const program = `test/releases/${version}/programs/library.mjs`;
  if (version.endsWith('.0') && !existsSync(join(checkout, program))) {
    stop(`${program} does not exist. Write it with the calls that ${version} introduces.`);
  }
  const heading = '## Unreleased\n';
  if (/## Unreleased\s+(## |$)/.test(readFileSync(join(checkout, 'CHANGELOG.md'), 'utf8'))) {
    stop('CHANGELOG.md has no entries under "Unreleased".');
  }
  const today = new Date().toISOString().slice(0, 10);
  const old = unsupported(today);
  if (old.length > 0) stop(old.join('\n'));
  change('CHANGELOG.md', (text) => text.replace(heading, `${heading}\n## ${version}, ${today}\n`));
  setVersion(version);
  keepRelease(version);
  run('git', 'commit', '--all', '--message', `chore: release ${version}`);
  // `git push --follow-tags` pushes only annotated tags.
  run('git', 'tag', '--annotate', `--message=v${version}`, `v${version}`);
  process.stdout.write(`v${version} is committed and tagged. Push it: git push --follow-tags\n`);
}

if (process.argv.includes('--help')) printHelp('tools/release/release.js');
try {
  const { positionals } = parseArgs({ allowPositionals: true });
  release(positionals[0] ?? '');
} catch (error) {
  exitOnUsageError(error);
}
