/**
 * npm run check: Checks formatting, lint rules (Biome) and types.
 *
 * `npm run format` applies the automatic fixes.
 */
import { spawnSync } from 'node:child_process';
import { parseArgs } from 'node:util';
import { build, checkout, checkTypes, requireTool } from './build.js';
import { exitOnUsageError, printHelp } from './help.js';

function run(...parameters) {
  const { status } = spawnSync(process.execPath, parameters, { cwd: checkout, stdio: 'inherit' });
  if (status !== 0) process.exit(status ?? 1);
}

if (process.argv.includes('--help')) printHelp('deploy/local/check.js');
try {
  parseArgs();
} catch (error) {
  exitOnUsageError(error);
}
run(requireTool('@biomejs', 'biome', 'bin', 'biome'), 'check', '.');
checkTypes();
build();
const { preparePreview } = await import('@cairn/grafana');
await preparePreview();
run(requireTool('typescript', 'bin', 'tsc'), '-p', 'test/tsconfig.packages.json');
