/**
 * npm run check: Checks formatting and lint rules (Biome), types, unused code (knip), and the
 * published packages (publint and attw).
 *
 * The first run installs the linters in `tools/check`. `npm run format` applies the automatic fixes.
 */
import { spawnSync } from 'node:child_process';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { parseArgs } from 'node:util';
import { build, checkout, checkTypes, npmCommand, requireTool } from '../build/build.js';
import { exitOnUsageError, printHelp } from '../build/help.js';
import { buildPackages, pack } from '../release/pack.js';

function run(program, parameters) {
  const { status } = spawnSync(program, parameters, { cwd: checkout, stdio: 'inherit' });
  if (status !== 0) process.exit(status ?? 1);
}

const node = (...parameters) => run(process.execPath, parameters);

async function checkPackages() {
  const directory = mkdtempSync(join(tmpdir(), 'cairn-check-'));
  process.on('exit', () => rmSync(directory, { recursive: true }));
  for (const built of await buildPackages()) {
    const tarball = pack(built, directory);
    node('tools/check/node_modules/publint/src/cli.js', tarball, '--strict', '--level=warning');
    if (built.manifest.types === undefined) continue;
    // The profile excludes TypeScript's `node10` resolution, which does not read `exports`.
    node(
      'tools/check/node_modules/@arethetypeswrong/cli/dist/index.js',
      tarball,
      '--profile=node16',
    );
  }
}

if (process.argv.includes('--help')) printHelp('tools/check/check.js');
try {
  parseArgs();
} catch (error) {
  exitOnUsageError(error);
}
node(requireTool('@biomejs', 'biome', 'bin', 'biome'), 'check', '.');
checkTypes();
build();
node('tools/check/conventions.js');
const { preparePreview } = await import('@cairn/grafana');
await preparePreview();
node(requireTool('typescript', 'bin', 'tsc'), '-p', 'test/tsconfig.packages.json');
// Unlike `npm ci`, this does nothing if the locked versions are already installed.
const install = [
  'install',
  '--prefix=tools/check',
  '--include=dev',
  '--no-save',
  '--ignore-scripts',
];
run(...npmCommand(...install, '--no-audit', '--no-fund'));
node('tools/check/node_modules/knip/bin/knip.js', '--no-progress');
await checkPackages();
