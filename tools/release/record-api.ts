/**
 * Appends the names that a release adds to `public-api.txt`. `npm run release` runs this script.
 *
 *   node tools/dist/release/record-api.js RELEASE [CHECKOUT]
 */
import { appendFileSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { checkout } from '../checkout.ts';
import { formatPaths, listPaths, parsePaths } from './public-api.ts';

const [release, sources = checkout] = process.argv.slice(2);
if (release === undefined) throw new Error('Specify the release, such as 0.9.0.');
const file = join(checkout, 'test', 'releases', 'public-api.txt');
const recorded = new Set(parsePaths(readFileSync(file, 'utf8')));
const added = listPaths(sources).filter((path) => !recorded.has(path));
appendFileSync(file, `\n# ${release}\n${formatPaths(added)}`);
