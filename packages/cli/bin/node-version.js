/**
 * Ends the process with a sentence if this release of Node.js is too old. Imported first by
 * everything that people start, because an old release cannot even read the other modules.
 */
import { readFileSync } from 'node:fs';

const manifest = JSON.parse(readFileSync(new URL('../package.json', import.meta.url), 'utf8'));
const needed = manifest.engines.node.replace('>=', '');
const [major, minor] = process.versions.node.split('.').map(Number);
const [majorMin, minorMin] = needed.split('.').map(Number);
if (major < majorMin || (major === majorMin && minor < minorMin)) {
  process.stderr.write(
    `cairn: needs Node.js ${needed} or newer; this is ${process.versions.node}. Install a newer version from https://nodejs.org.\n`,
  );
  process.exit(1);
}
