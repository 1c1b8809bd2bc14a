/**
 * Bundles the compiled console into one script, and writes it with its HTML and CSS as a module
 * that the gateway imports. The console is then available wherever the gateway is, including the
 * bundled CLI. Also builds the offline verifier, as one self-contained HTML file.
 *
 * This file is plain JavaScript so that it can run without being compiled.
 */
import { createHash } from 'node:crypto';
import { readdirSync, readFileSync, writeFileSync } from 'node:fs';
import { fileURLToPath } from 'node:url';
import { gzipSync } from 'node:zlib';
import { rolldown } from 'rolldown';

const pathOf = (name) => fileURLToPath(new URL(name, import.meta.url));
const output = pathOf('dist/files.js');

async function bundleScript(entry) {
  const bundle = await rolldown({
    input: pathOf(entry),
    platform: 'browser',
    tsconfig: false,
    // The client library imports a NATS client, which the browser does not need.
    treeshake: { moduleSideEffects: (id) => /[\\/]packages[\\/]console[\\/]/.test(id) },
    logLevel: 'silent',
  });
  return (await bundle.generate({ format: 'esm', minify: true })).output[0];
}

const style = readFileSync(pathOf('src/style.css'), 'utf8')
  .replaceAll(/\/\*.*?\*\//gs, '')
  .replaceAll(/\s*\n\s*/g, '');

const parts = {};
function addPart(extension, type, text) {
  const hash = createHash('sha256').update(text).digest('hex').slice(0, 16);
  parts[`${hash}.${extension}`] = fileOf(type, text);
  return `ROOT/console/${hash}.${extension}`;
}

const fileOf = (type, text) => ({
  type: `${type}; charset=utf-8`,
  gzip: gzipSync(text, { level: 9 }).toString('base64'),
});

const page = readFileSync(pathOf('src/index.html'), 'utf8')
  .replace('SCRIPT', addPart('js', 'text/javascript', (await bundleScript('dist/main.js')).code))
  .replace('STYLE', addPart('css', 'text/css', style));

/** Returns the licenses of the third-party packages in a script, which must accompany each copy. */
function licensesOf({ modules }) {
  const folders = Object.entries(modules)
    .filter(([, { renderedLength }]) => renderedLength > 0)
    .flatMap(([id]) => /^.*node_modules[\\/](?:@[^\\/]+[\\/])?[^\\/]+/.exec(id) ?? []);
  const texts = [...new Set(folders)].sort().map((folder) => {
    const { name } = JSON.parse(readFileSync(`${folder}/package.json`, 'utf8'));
    const file = readdirSync(folder).find((each) => /^licen[sc]e/i.test(each));
    return `${name}\n\n${readFileSync(`${folder}/${file}`, 'utf8')}`;
  });
  return ['Cairn is licensed under the Apache License 2.0. This file also contains:', ...texts];
}

/** The Content Security Policy allows only the file's own script and style, and no requests. */
async function buildVerifier() {
  const chunk = await bundleScript('dist/offline.js');
  if (/<\/script|<!--/i.test(chunk.code)) throw new Error('The script cannot be inlined in HTML.');
  const allow = (text) => `'sha256-${createHash('sha256').update(text).digest('base64')}'`;
  const values = {
    POLICY: `default-src 'none'; script-src ${allow(chunk.code)}; style-src ${allow(style)}; img-src data:; base-uri 'none'; form-action 'none'`,
    '<!-- STYLE -->': `<style>${style}</style>`,
    '<!-- SCRIPT -->': `<script type="module">${chunk.code}</script>`,
    VERSION: JSON.parse(readFileSync(pathOf('package.json'), 'utf8')).version,
    LICENSES: licensesOf(chunk).join('\n\n'),
  };
  const placeholders = new RegExp(Object.keys(values).join('|'), 'g');
  return readFileSync(pathOf('src/offline.html'), 'utf8').replace(
    placeholders,
    (name) => values[name],
  );
}

const verifier = await buildVerifier();
writeFileSync(pathOf('dist/cairn-verifier.html'), verifier);
writeFileSync(
  output,
  `export const page = ${JSON.stringify(page)};
export const verifier = ${JSON.stringify(fileOf('text/html', verifier))};
export const parts = ${JSON.stringify(parts, null, 2)};
`,
);
