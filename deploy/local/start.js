/**
 * `npm start` builds Cairn, starts a cluster on this machine, and submits a few transactions.
 *
 *   npm start                    run NATS and five orderers until you press Ctrl-C
 *   npm start -- --exit          stop the cluster after submitting the transactions
 *   npm start -- --http-port 0   use any free HTTP port
 *
 * The other options are those of `cairn up` in docs/reference/cli.md.
 */
// This file is plain JavaScript, because it runs before the build.
import '../../tools/build/require-posix.js';
import { build } from '../../tools/build/build.js';
import { printHelp } from '../../tools/build/help.js';

if (process.argv.includes('--help')) printHelp('deploy/local/start.js');

const startMs = performance.now();
process.stdout.write('Building ... ');
build('packages/cli');
process.stdout.write(`done in ${((performance.now() - startMs) / 1000).toFixed(1)} s\n`);

const { main } = await import('../../packages/cli/dist/index.js');
await main(['tour', ...process.argv.slice(2)]);
