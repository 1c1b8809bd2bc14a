/**
 * Builds the packages. Other scripts that need a build call this one first, so it is plain
 * JavaScript.
 *
 *   npm run build                    build everything that changed
 *   npm run build -- packages/cli    build one package and its dependencies
 */
import '../../packages/cli/bin/node-version.js';
import { spawnSync } from 'node:child_process';
import { existsSync, readdirSync } from 'node:fs';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { parseArgs } from 'node:util';
import { exitOnUsageError, printHelp } from './help.js';

export const checkout = fileURLToPath(new URL('../../', import.meta.url));

/** Returns the path of a development tool, or exits with an error if it is not installed. */
export function requireTool(...path) {
  const tool = join(checkout, 'node_modules', ...path);
  if (existsSync(tool)) return tool;
  const sentence = existsSync(join(checkout, 'node_modules'))
    ? 'The compiler is not installed, because npm omits it with NODE_ENV=production or --omit=dev.'
    : 'The dependencies are not installed.';
  process.stderr.write(`${sentence} Run "npm ci --include=dev" first.\n`);
  process.exit(1);
}

/** Exits with an error if a package was added after the dependencies were installed. */
function requireLinks() {
  const isMissing = (name) =>
    existsSync(join(checkout, 'packages', name, 'package.json')) &&
    !existsSync(join(checkout, 'node_modules', '@cairn', name));
  const missing = readdirSync(join(checkout, 'packages')).filter(isMissing);
  if (missing.length === 0) return;
  process.stderr.write(`packages/${missing[0]} is not installed yet. Run "npm ci" first.\n`);
  process.exit(1);
}

/**
 * Builds the given packages and their dependencies, or all packages by default. turbo skips those
 * that are unchanged. Exits if the build fails.
 */
export function build(...packages) {
  const turbo = requireTool('.bin', 'turbo');
  requireLinks();
  const filters = packages.map((path) => `--filter=./${path}`);
  const shown = ['--output-logs=errors-only', '--log-order=grouped', '--env-mode=loose'];
  const parameters = ['run', 'build', ...shown, ...filters];
  const env = { ...process.env, TURBO_TELEMETRY_DISABLED: '1', npm_config_loglevel: 'silent' };
  const options = { cwd: checkout, env, encoding: 'utf8' };
  const { status, stdout, stderr } = spawnSync(turbo, parameters, options);
  if (status === 0) return;
  process.stderr.write(`${stdout}${stderr}`);
  process.exit(status ?? 1);
}

if (process.argv[1] === fileURLToPath(import.meta.url)) {
  if (process.argv.includes('--help')) printHelp('deploy/local/build.js');
  try {
    build(...parseArgs({ allowPositionals: true }).positionals);
  } catch (error) {
    exitOnUsageError(error);
  }
}
