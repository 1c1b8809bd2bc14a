/**
 * Builds this repository as a package when npm installs it into another project from a git URL or a
 * local clone. npm also runs this script for installs inside the clone, where it does nothing.
 *
 *   npm install --allow-git=all git+https://...    install the library and the CLI as one package
 *   npm install --omit=optional ...                omit the native code that only servers use
 *   npm run prepare                                do nothing
 */
import { spawnSync } from 'node:child_process';
import { existsSync, writeFileSync } from 'node:fs';
import { isAbsolute, join, relative } from 'node:path';
import { parseArgs } from 'node:util';
import { build, checkout, checkTypes, npmCommand } from '../build/build.js';
import { exitOnUsageError, printHelp } from '../build/help.js';
import { buildClient } from './libraries.js';

/** Returns true if npm was invoked outside this checkout, according to INIT_CWD. */
function isInstalledElsewhere() {
  const { INIT_CWD = checkout } = process.env;
  // On Windows, the path to another drive is absolute.
  const path = relative(checkout, INIT_CWD);
  return path.startsWith('..') || isAbsolute(path);
}

/**
 * When npm installs from the path of a fresh clone, it does not install the clone's own
 * dependencies.
 */
function installDependencies() {
  if (existsSync(join(checkout, 'node_modules'))) return;
  const words = ['ci', '--include=dev', '--ignore-scripts', '--no-audit', '--no-fund'];
  const { status } = spawnSync(...npmCommand(...words), { cwd: checkout, stdio: 'inherit' });
  if (status !== 0) process.exit(status ?? 1);
}

if (process.argv.includes('--help')) printHelp('tools/release/prepare.js');
try {
  parseArgs({ options: {} });
} catch (error) {
  exitOnUsageError(error);
}
if (isInstalledElsewhere()) {
  installDependencies();
  build('packages/cli');
  checkTypes('packages/client');
  // The other project has no workspace links, so it needs the published form of the library.
  for (const [path, text] of Object.entries(await buildClient())) {
    writeFileSync(join(checkout, path), text);
  }
}
