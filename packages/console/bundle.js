/**
 * Bundles the compiled console into one script, and writes it with its HTML and CSS as a module
 * that the gateway imports. The console is then available wherever the gateway is, including the
 * bundled CLI.
 *
 * This file is plain JavaScript so that it can run without being compiled.
 */
import { createHash } from 'node:crypto';
import { readFileSync, writeFileSync } from 'node:fs';
import { fileURLToPath } from 'node:url';
import { gzipSync } from 'node:zlib';
import { rolldown } from 'rolldown';

const pathOf = (name) => fileURLToPath(new URL(name, import.meta.url));
const output = pathOf('dist/files.js');

const bundle = await rolldown({
  input: pathOf('dist/main.js'),
  platform: 'browser',
  tsconfig: false,
  // The client library imports a NATS client, which the browser does not need.
  treeshake: { moduleSideEffects: (id) => id.includes('/console/') },
  logLevel: 'silent',
});
const { output: chunks } = await bundle.generate({ format: 'esm', minify: true });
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
  .replace('SCRIPT', addPart('js', 'text/javascript', chunks[0].code))
  .replace('STYLE', addPart('css', 'text/css', style));
writeFileSync(
  output,
  `export const page = ${JSON.stringify(page)};
export const parts = ${JSON.stringify(parts, null, 2)};
`,
);
