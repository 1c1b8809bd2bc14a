/**
 * Builds the code and the type declarations of the published libraries with rolldown. Each builder
 * returns the contents of its files, keyed by their paths in the package.
 *
 * `require` and `import` share one copy of both, so that `instanceof` works and classes are
 * assignable across the two. The code is an ES module, which Node.js can require. The declarations
 * are CommonJS, because TypeScript with `module: node16` cannot require those of an ES module.
 */
import { readdirSync, readFileSync } from 'node:fs';
import { isAbsolute, join, posix, relative, sep } from 'node:path';
import { checkout, packageFolders } from '../build/build.js';

const folders = packageFolders();

export const readJson = (path) => JSON.parse(readFileSync(join(checkout, path), 'utf8'));
export const manifestOf = (workspace) => readJson(`${folders.get(workspace)}/package.json`);
export const dependenciesOf = (workspace) => manifestOf(workspace).dependencies ?? {};
export const filesIn = (folder) =>
  readdirSync(join(checkout, folder), { recursive: true, withFileTypes: true })
    .filter((entry) => entry.isFile())
    .map(({ parentPath, name }) => relative(checkout, join(parentPath, name)).replaceAll(sep, '/'));

/** Returns a package and all Cairn packages that it depends on. */
export function workspacesOf(workspace, known = new Set()) {
  if (known.has(workspace)) return known;
  known.add(workspace);
  for (const name of Object.keys(dependenciesOf(workspace))) {
    if (name.startsWith('@cairn/')) workspacesOf(name.slice('@cairn/'.length), known);
  }
  return known;
}

/** `@cairn/client` stays external, so that the test ledger uses the application's own classes. */
const external = (name) =>
  name === '@cairn/client' ||
  !(isAbsolute(name) || name.startsWith('.') || name.startsWith('@cairn/'));

async function bundle(options) {
  // A static import would fail in a clone whose dependencies are not installed yet.
  const { build } = await import('rolldown');
  const shared = { cwd: checkout, platform: 'node', tsconfig: false, write: false, external };
  return (await build({ ...shared, checks: { pluginTimings: false }, ...options })).output;
}

const contentsOf = (output, folder = '.') =>
  Object.fromEntries(
    output.map(({ fileName, code, source }) => [posix.join(folder, fileName), code ?? source]),
  );

/**
 * Generates the entry point for `require`. Some unsupported versions of Node.js cannot `require` an
 * ES module, so they fail before the library's own version check. Jest has its own `require`, which
 * can fail with the same code on any Node.js. Its error lists the remedies, so it is rethrown.
 * Jest 30 overrides `process.features.require_module`, so only the version tells the cases apart.
 */
export function commonJsEntry(name, specifier) {
  const needed = manifestOf('client').engines.node.replace('>=', '');
  return `'use strict';
try {
  module.exports = require('./${name}.js');
} catch (error) {
  const { node } = process.versions;
  const isSupported = node.localeCompare('${needed}', 'en', { numeric: true }) >= 0;
  if (error.code !== 'ERR_REQUIRE_ESM' || isSupported) throw error;
  throw new Error(\`${specifier} needs Node.js ${needed} or newer; this is \${node}. Install a newer version from https://nodejs.org.\`);
}
`;
}

/**
 * The plugin loses the `type` modifier of a re-export from another chunk. Without it, a program could
 * compile although it constructs a class that the entry point does not export at runtime.
 */
function markTypeExports(declarations, values) {
  const mark = (specifier) =>
    specifier.startsWith('type ') || values.includes(specifier.split(' ').at(-1))
      ? specifier
      : `type ${specifier}`;
  return declarations.replace(/(?<=^export \{ ).+(?= \};$)/m, (list) =>
    list.split(', ').map(mark).join(', '),
  );
}

/** Bundles the declarations that `checkTypes` wrote, and adds the wrappers for the other format. */
async function buildEntryPoints(workspace, subpaths, folder) {
  const { dts } = await import('rolldown-plugin-dts');
  const input = {};
  const wrappers = [];
  for (const subpath of subpaths) {
    const name = subpath === '.' ? 'index' : posix.basename(subpath);
    input[name] = `./packages/${workspace}/dist/${name}.d.ts`;
    const specifier = posix.join('@cairn', workspace, subpath);
    wrappers.push(
      { fileName: `${name}.cjs`, code: commonJsEntry(name, specifier) },
      { fileName: `${name}.d.mts`, code: `export * from './${name}.cjs';\n` },
    );
  }
  const declarations = await bundle({
    input,
    plugins: [dts({ dtsOnly: true, generator: 'oxc', tsconfig: false })],
    output: { entryFileNames: '[name].d.cts', chunkFileNames: 'types-[hash].d.cts' },
  });
  return contentsOf([...declarations, ...wrappers], folder);
}

export const clientSources = () =>
  [...workspacesOf('client')]
    .flatMap((workspace) => filesIn(`${folders.get(workspace)}/src`))
    .filter((path) => path.endsWith('.ts'));

/**
 * Links the client to the Cairn packages that it uses. Every module keeps its path and its exports,
 * so a browser bundler can drop the unused ones, and prepare.js can replace them in a working clone.
 */
export async function buildClient() {
  const outputName = (source) => source.replace('/src/', '/dist/').slice(0, -'.ts'.length);
  const modules = await bundle({
    input: Object.fromEntries(clientSources().map((path) => [outputName(path), `./${path}`])),
    resolve: { conditionNames: ['cairn-source'] },
    transform: { target: 'es2026' },
    treeshake: { moduleSideEffects: (path) => path.endsWith('node-version.ts') },
    optimization: { inlineConst: false },
    output: { dir: '.', preserveModules: true, sourcemap: true, sourcemapExcludeSources: true },
  });
  const subpaths = Object.keys(readJson('package.json').exports);
  const entryPoints = await buildEntryPoints('client', subpaths, 'packages/client/dist');
  for (const { fileName, exports } of modules) {
    const path = fileName.replace(/\.js$/, '.d.cts');
    if (path in entryPoints) entryPoints[path] = markTypeExports(entryPoints[path], exports);
  }
  return { ...contentsOf(modules), ...entryPoints };
}

/**
 * Bundles the test ledger into one module, and also returns its imports. It contains only the parts
 * of the orderer that run in memory, so it needs neither LMDB nor NATS.
 */
export async function buildTestLedger() {
  const input = './packages/testing/dist/index.js';
  const output = await bundle({ input, treeshake: { moduleSideEffects: false } });
  const contents = { ...contentsOf(output), ...(await buildEntryPoints('testing', ['.'], '.')) };
  return { contents, imports: output[0].imports };
}
