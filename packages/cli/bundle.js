/**
 * Joins the built command and its libraries into a few files, which Node.js loads in half the time
 * of several hundred. The last step of a build; `bin/cairn.js` starts them.
 *
 * Plain JavaScript, because nothing is built before it.
 */
import {
  mkdirSync,
  readdirSync,
  readFileSync,
  renameSync,
  rmSync,
  statSync,
  writeFileSync,
} from 'node:fs';
import { join, relative } from 'node:path';
import { fileURLToPath } from 'node:url';
import { rolldown } from 'rolldown';

const dist = fileURLToPath(new URL('./dist', import.meta.url));
const folder = join(dist, 'bundle');
const KEPT_MS = 7 * 24 * 3_600_000;

/** Modules name files relative to themselves: these are found from the new location, too. */
const keepModuleUrls = {
  name: 'keep-module-urls',
  transform(code, id) {
    if (!code.includes('import.meta.url')) return null;
    const modulePath = JSON.stringify(relative(folder, id));
    return code.replaceAll('import.meta.url', `new URL(${modulePath}, import.meta.url).href`);
  },
};

/**
 * Importing `node:http` reads all its exports, which loads a WebSocket client.
 * `require` does not.
 */
const HTTP_SHIM = '\0http.cjs';
const requireHttp = {
  name: 'require-http',
  resolveId: {
    filter: { id: /^(node:)?http$/ },
    handler: (_id, _importer, { kind }) => (kind === 'import-statement' ? HTTP_SHIM : null),
  },
  load: (id) => (id === HTTP_SHIM ? "module.exports = require('node:http');" : null),
};

/** The licences of all libraries in the bundle, as they demand it. */
function licencesOf(chunks) {
  const modules = chunks.flatMap(({ moduleIds }) => moduleIds);
  const folders = modules.flatMap(
    (id) => /^.*[\\/]node_modules[\\/](?:@[^\\/]+[\\/])?[^\\/]+/.exec(id) ?? [],
  );
  return [...new Set(folders)].sort().map((path) => {
    const { name, version, license } = JSON.parse(readFileSync(join(path, 'package.json')));
    const file = readdirSync(path).find((each) => /^licen[cs]e/i.test(each));
    const text = file === undefined ? '' : readFileSync(join(path, file), 'utf8').trim();
    return `${name} ${version} (${license})\n\n${text}\n`;
  });
}

function write(name, code) {
  const path = join(folder, name);
  writeFileSync(`${path}.new`, code);
  renameSync(`${path}.new`, path);
}

const bundle = await rolldown({
  input: join(dist, 'main.js'),
  platform: 'node',
  tsconfig: false,
  // A part of it is native code.
  external: ['lmdb'],
  plugins: [keepModuleUrls, requireHttp],
  logLevel: 'silent',
});
const { output } = await bundle.generate({
  format: 'esm',
  chunkFileNames: '[name]-[hash].js',
  // Every command loads these modules, which is faster from one file without comments than from 40.
  codeSplitting: { groups: [{ name: 'startup', tags: ['$initial'] }] },
  comments: false,
});
mkdirSync(folder, { recursive: true });
write('LICENSES.txt', licencesOf(output).join(`\n${'-'.repeat(80)}\n\n`));
// `npm run pack` needs this list, because the directory also holds chunks of older builds.
write('chunks.json', JSON.stringify(output.map(({ fileName }) => fileName)));
// The entry last: a command that starts meanwhile gets files of one build.
for (const { fileName, code, isEntry } of output) if (!isEntry) write(fileName, code);
for (const { fileName, code, isEntry } of output) if (isEntry) write(fileName, code);

// A running command may still load a part of an older build.
for (const name of readdirSync(folder)) {
  const path = join(folder, name);
  if (Date.now() - statSync(path).mtimeMs > KEPT_MS) rmSync(path, { force: true });
}
