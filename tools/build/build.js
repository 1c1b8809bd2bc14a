/**
 * Builds the packages, without checking their types. Other scripts that need a build call this one
 * first, so it is plain JavaScript.
 *
 *   npm run build                    build everything that changed
 *   npm run build -- packages/cli    build one package and its dependencies
 */
import '../../packages/cli/bin/node-version.js';
import { spawnSync } from 'node:child_process';
import { existsSync, readdirSync, realpathSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { parseArgs } from 'node:util';
import { exitOnUsageError, printHelp } from './help.js';

export const checkout = fileURLToPath(new URL('../../', import.meta.url));

/** Returns whether Node.js was started with this module, possibly through a symbolic link. */
export const isMain = (url) =>
  existsSync(process.argv[1] ?? '') && realpathSync(process.argv[1]) === fileURLToPath(url);

/** Returns the program and arguments that run npm. On Windows, `npm` itself needs a shell. */
export function npmCommand(...words) {
  if (process.platform !== 'win32') return ['npm', words];
  const bundled = join(dirname(process.execPath), 'node_modules', 'npm', 'bin', 'npm-cli.js');
  const { npm_execpath: script = bundled } = process.env;
  return [process.execPath, [script, ...words]];
}

/**
 * Returns the path of a development tool's script, or exits with an error if it is not installed.
 * Run the script with Node.js, because the shims in `.bin` need a shell on Windows.
 */
export function requireTool(...path) {
  const tool = join(checkout, 'node_modules', ...path);
  if (existsSync(tool)) return tool;
  const sentence = existsSync(join(checkout, 'node_modules'))
    ? 'The compiler is not installed, because npm omits it with NODE_ENV=production or --omit=dev.'
    : 'The dependencies are not installed.';
  process.stderr.write(`${sentence} Run "npm ci --include=dev" first.\n`);
  process.exit(1);
}

/** Maps the name of each package, without `@cairn/`, to its directory in the checkout. */
export function packageFolders() {
  const entries = ['packages', 'packages/integrations']
    .filter((parent) => existsSync(join(checkout, parent)))
    .flatMap((parent) =>
      readdirSync(join(checkout, parent)).map((name) => [name, `${parent}/${name}`]),
    );
  return new Map(entries.filter(([, path]) => existsSync(join(checkout, path, 'package.json'))));
}

/** Exits with an error if a package was added or moved after the dependencies were installed. */
function requireLinks() {
  const missing = [...packageFolders()].find(
    ([name]) => !existsSync(join(checkout, 'node_modules', '@cairn', name, 'package.json')),
  );
  if (missing === undefined) return;
  process.stderr.write(`${missing[1]} is not installed yet. Run "npm ci" first.\n`);
  process.exit(1);
}

/**
 * Builds the given packages and their dependencies, or all packages by default. turbo skips those
 * that are unchanged. Exits if the build fails.
 */
export function build(...packages) {
  const turbo = requireTool('turbo', 'bin', 'turbo');
  requireLinks();
  const filters = packages.map((path) => `--filter=./${path}`);
  const shown = ['--output-logs=errors-only', '--log-order=grouped', '--env-mode=loose'];
  const parameters = [turbo, 'run', 'build', ...shown, ...filters];
  const env = { ...process.env, TURBO_TELEMETRY_DISABLED: '1', npm_config_loglevel: 'silent' };
  // The build needs no network, and each of its processes would parse these certificates at startup.
  delete env.NODE_EXTRA_CA_CERTS;
  const options = { cwd: checkout, env, encoding: 'utf8' };
  const { status, stdout, stderr } = spawnSync(process.execPath, parameters, options);
  if (status === 0) return;
  process.stderr.write(`${stdout}${stderr}`);
  process.exit(status ?? 1);
}

/**
 * Checks the types of the given packages and their dependencies, or of all packages by default, and
 * writes their declaration files. Exits if there is a type error.
 */
export function checkTypes(...packages) {
  const parameters = [requireTool('typescript', 'bin', 'tsc'), '--build', ...packages];
  const { status } = spawnSync(process.execPath, parameters, { cwd: checkout, stdio: 'inherit' });
  if (status !== 0) process.exit(status ?? 1);
}

if (isMain(import.meta.url)) {
  if (process.argv.includes('--help')) printHelp('tools/build/build.js');
  try {
    build(...parseArgs({ allowPositionals: true }).positionals);
  } catch (error) {
    exitOnUsageError(error);
  }
}
