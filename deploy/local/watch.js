/**
 * `npm run watch` builds the packages and runs `grafana/src/watch/main.ts`, which documents the
 * options. This file is plain JavaScript, because it runs before the build.
 */
import { build } from '../../tools/build/build.js';
import { printHelp } from '../../tools/build/help.js';

if (process.argv.includes('--help')) printHelp('grafana/src/watch/main.ts');
build('packages/cli', process.argv.includes('--replay') ? 'test' : 'grafana');
await import('../../grafana/dist/watch/main.js');
