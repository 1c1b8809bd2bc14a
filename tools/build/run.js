/**
 * Builds the packages and runs a TypeScript script, on behalf of `npm run NAME`.
 *
 *   node tools/build/run.js test/chaos/main.ts --seconds 20
 *
 * With `--help`, it only prints the script's header comment.
 */
import { join } from 'node:path';
import { pathToFileURL } from 'node:url';
import { build, checkout } from './build.js';
import { exitOnUsageError, printHelp } from './help.js';

/** Returns the path of the compiled script. */
function builtPath(path) {
  const inFolder = /^(test|tools)\//.test(path)
    ? path.replace('/', '/dist/')
    : path.replace('/src/', '/dist/');
  return join(checkout, inFolder.replace(/\.ts$/, '.js'));
}

const [entry = '', ...words] = process.argv.slice(2);
if (words.includes('--help')) printHelp(entry);
build();
const { makeLoopbackReachable } = await import('../../packages/platform/dist/loopback.js');
makeLoopbackReachable();
process.argv = [process.execPath, builtPath(entry), ...words];
await import(pathToFileURL(builtPath(entry)).href).catch(exitOnUsageError);
