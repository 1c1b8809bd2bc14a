/**
 * npm run pack: Creates the published packages: `@cairn/client`, `@cairn/cli` and `@cairn/testing`.
 *
 *   npm run pack                   write them to ./release
 *   npm run pack -- --to DIR       write them to another directory
 *   npm run pack -- --built        skip the build
 *
 * A software bill of materials (SBOM) is written next to each tarball, as `.cdx.json`. The offline
 * proof verifier is written to the same directory, as `cairn-verifier.html`.
 *
 * Each package keeps the directory layout of this checkout, so relative paths still resolve. The
 * library includes the Cairn packages that it uses, and the CLI and the test ledger are bundled.
 * Only third-party libraries are listed as dependencies.
 */
import { execFileSync, spawnSync } from 'node:child_process';
import {
  cpSync,
  existsSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  rmSync,
  writeFileSync,
} from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join, posix, relative, resolve, sep } from 'node:path';
import { parseArgs } from 'node:util';
import { build, checkout, checkTypes, isMain, npmCommand, packageFolders } from '../local/build.js';
import { exitOnUsageError, printHelp } from '../local/help.js';
import { packedPages } from './manual.js';

const read = (path) => readFileSync(join(checkout, path), 'utf8');
const folders = packageFolders();
const manifestOf = (workspace) => JSON.parse(read(`${folders.get(workspace)}/package.json`));
const dependenciesOf = (workspace) => manifestOf(workspace).dependencies ?? {};
const filesIn = (folder) =>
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

/**
 * Lists the sources, for source maps and editors, and their compiled files. The list is derived
 * from the sources, because `dist` may contain stale output.
 */
export function libraryFiles(workspace) {
  const sources = filesIn(`${folders.get(workspace)}/src`);
  const built = sources.flatMap((path) => {
    const base = path.replace('/src/', '/dist/').replace(/\.ts$/, '');
    return [`${base}.js`, `${base}.js.map`, `${base}.d.ts`, `${base}.d.ts.map`];
  });
  return [...sources, ...built];
}

/** Rewrites imports of Cairn packages to relative paths. */
export function withRelativeImports(path, text) {
  return text.replace(/(['"])@cairn\/(\w+)(\/[\w-]+)?\1/g, (_, quote, workspace, part = '') => {
    const file = posix.join(
      folders.get(workspace),
      manifestOf(workspace).exports[`.${part}`].default,
    );
    const place = posix.relative(posix.dirname(path), file);
    return `${quote}${place.startsWith('.') ? place : `./${place}`}${quote}`;
  });
}

/**
 * Returns the entry file and the chunks that it loads. The directory may also contain stale chunks.
 */
function bundledFiles(path = 'packages/cli/dist/bundle/main.js', known = new Set()) {
  if (known.has(path)) return known;
  known.add(path);
  for (const [, name] of read(path).matchAll(/["']\.\/([\w.-]+\.js)["']/g)) {
    const part = posix.join(posix.dirname(path), name);
    if (existsSync(join(checkout, part))) bundledFiles(part, known);
  }
  return known;
}

/** Lists the exports of one of the library's modules, each with its doc comment. */
function exportsOf(path) {
  const text = read(path);
  const modules = [...text.matchAll(/^export \* from '(.+)';/gm)];
  const lists = [...text.matchAll(/^export (type )?{([^}]*)}/gm)];
  return [
    ...modules.flatMap(([, place]) => exportsOf(posix.join(posix.dirname(path), place))),
    ...lists.flatMap(([, areTypes, names]) =>
      Array.from(
        names.matchAll(/(\/\*\*.*\*\/\s*)?(type )?(?:\w+ as )?(\w+)/g),
        ([, comment = '', isType, name]) => ({
          name,
          comment,
          isType: Boolean(areTypes ?? isType),
        }),
      ),
    ),
  ];
}

/**
 * Generates CommonJS type declarations, because TypeScript with `module: node16` cannot use those
 * of ES modules. Exports with PascalCase names are treated as classes, which are both types and
 * values.
 */
function commonJsTypes(entry) {
  const lines = exportsOf(`packages/client/src/${entry}.ts`).flatMap(
    ({ name, comment, isType }) => {
      const type = `${comment}export type ${name} = client.${name};`;
      const value = `${comment}export declare const ${name}: typeof client.${name};`;
      if (isType) return [type];
      return /^[A-Z].*[a-z]/.test(name) ? [type, value] : [value];
    },
  );
  const origin = `import type * as client from './${entry}.js' with { 'resolution-mode': 'import' };`;
  return `${[origin, ...lines].join('\n')}\n`;
}

/**
 * Generates the entry point for `require`. Node.js 22.0 to 22.11 cannot `require` an ES module, and
 * their own error mentions neither this package nor the version that can.
 */
function commonJsEntry(name, place) {
  return `'use strict';
try {
  module.exports = require('./${name}.js');
} catch (error) {
  if (error.code !== 'ERR_REQUIRE_ESM') throw error;
  const { node } = process.versions;
  throw new Error(
    \`require('${place}') needs Node.js 20.19, 22.12 or newer; this is \${node}. Update it, or write: await import('${place}')\`,
  );
}
`;
}

/** Returns the library's published exports map, and the generated CommonJS files keyed by path. */
export function libraryExports() {
  const exports = {};
  const written = {};
  const { './internal': _, ...published } = manifestOf('client').exports;
  for (const [place, { default: file }] of Object.entries(published)) {
    const name = posix.basename(file, '.js');
    const entry = `./packages/client/dist/${name}`;
    written[`${entry}.d.cts`] = commonJsTypes(name);
    written[`${entry}.cjs`] = commonJsEntry(name, posix.join('@cairn/client', place));
    exports[place] = {
      require: { types: `${entry}.d.cts`, default: `${entry}.cjs` },
      types: `${entry}.d.ts`,
      default: `${entry}.js`,
    };
  }
  return { exports, written };
}

function clientPackage() {
  const workspaces = [...workspacesOf('client')];
  const libraries = workspaces.flatMap((workspace) => Object.entries(dependenciesOf(workspace)));
  const { exports, written } = libraryExports();
  const { default: main, types } = exports['.'];
  return {
    workspace: 'client',
    files: workspaces.flatMap(libraryFiles),
    written,
    manifest: {
      main,
      types,
      exports,
      // Lets browser bundlers drop the code that `verification` does not use, such as the NATS
      // client and file access.
      sideEffects: ['./packages/client/dist/node-version.js'],
      dependencies: Object.fromEntries(libraries.filter(([name]) => !name.startsWith('@cairn/'))),
    },
  };
}

function commandPackage() {
  const { lmdb } = manifestOf('store').dependencies;
  const { optionalDependencies } = manifestOf('platform');
  return {
    workspace: 'cli',
    files: [
      ...bundledFiles(),
      ...filesIn('packages/cli/bin'),
      ...['packages/cli/package.json', 'packages/platform/package.json'],
      ...['packages/cli/dist/bundle/LICENSES.txt', 'deploy/local/sample.txt'],
      ...filesIn('channels'),
    ],
    manifest: {
      bin: { cairn: 'packages/cli/bin/cairn.js' },
      dependencies: { lmdb },
      optionalDependencies,
    },
  };
}

/** The test ledger is one module, which loads the application's own copy of the library. */
function testingPackage() {
  const options = { encoding: 'utf8', maxBuffer: 64 * 1024 * 1024 };
  const script = join(checkout, 'packages/testing/bundle.js');
  const { code, imports } = JSON.parse(execFileSync(process.execPath, [script], options));
  const dependencies = [...workspacesOf('testing')]
    .flatMap((workspace) => Object.entries(dependenciesOf(workspace)))
    .filter(([name]) => imports.some((path) => `${path}/`.startsWith(`${name}/`)));
  const { '@cairn/client': clientVersion, ...libraries } = Object.fromEntries(dependencies);
  const types = read('packages/testing/dist/index.d.ts').replace(/^\/\/# sourceMappingURL.*/m, '');
  return {
    workspace: 'testing',
    files: [],
    libraries,
    written: {
      'index.js': code,
      'index.d.ts': types,
      'index.cjs': commonJsEntry('index', '@cairn/testing'),
      'index.d.cts': types,
    },
    manifest: {
      main: './index.js',
      types: './index.d.ts',
      exports: {
        require: { types: './index.d.cts', default: './index.cjs' },
        types: './index.d.ts',
        default: './index.js',
      },
      dependencies: libraries,
      peerDependencies: { '@cairn/client': clientVersion },
    },
  };
}

/** Returns the `repository` field, which npm compares with the provenance statement. */
function repository() {
  const { stdout, status } = spawnSync('git', ['remote', 'get-url', 'origin'], { cwd: checkout });
  return status === 0 ? { repository: `git+${stdout.toString().trim()}` } : {};
}

/**
 * Returns a CycloneDX SBOM of everything that the package contains or installs, with versions,
 * licenses and checksums. `libraries` defaults to the dependencies of all its workspaces.
 *
 * npm's `--omit=dev` would also drop libraries that any other workspace uses for development.
 */
function billOfMaterials(workspace, libraries, optional) {
  const words = ['sbom', '--sbom-format=cyclonedx', '--workspace', `packages/${workspace}`];
  const options = { cwd: checkout, encoding: 'utf8', maxBuffer: 64 * 1024 * 1024 };
  const bill = JSON.parse(execFileSync(...npmCommand(...words), options));
  const workspaces = [...workspacesOf(workspace)];
  const direct = libraries ?? Object.assign({}, optional, ...workspaces.map(dependenciesOf));
  const used = new Set([
    ...workspaces.map((each) => `@cairn/${each}@${manifestOf(each).version}`),
    ...Object.entries(direct).map(([name, version]) => `${name}@${version}`),
  ]);
  const edges = new Map(bill.dependencies.map(({ ref, dependsOn }) => [ref, dependsOn]));
  for (const ref of used) {
    if (!ref.startsWith('@cairn/')) for (const each of edges.get(ref) ?? []) used.add(each);
  }
  bill.components = bill.components.filter((component) => used.has(component['bom-ref']));
  bill.dependencies = bill.dependencies
    .filter(({ ref }) => used.has(ref))
    .map(({ ref, dependsOn }) => ({ ref, dependsOn: dependsOn.filter((each) => used.has(each)) }));
  return `${JSON.stringify(bill, null, 2)}\n`;
}

/** Writes a bill of materials beside the tarball. Returns the path of the tarball. */
function pack({ workspace, files, written = {}, manifest, libraries }, target) {
  const { name, version, description, license, type, engines } = manifestOf(workspace);
  const folder = mkdtempSync(join(tmpdir(), 'cairn-pack-'));
  try {
    for (const path of files) {
      mkdirSync(join(folder, dirname(path)), { recursive: true });
      const isLibrary = /\/dist\/.*\.(js|d\.ts)$/.test(path) && workspace === 'client';
      if (isLibrary) writeFileSync(join(folder, path), withRelativeImports(path, read(path)));
      else cpSync(join(checkout, path), join(folder, path));
    }
    for (const [path, text] of Object.entries({ ...written, ...packedPages(workspace) })) {
      mkdirSync(join(folder, dirname(path)), { recursive: true });
      writeFileSync(join(folder, path), text);
    }
    cpSync(join(checkout, 'LICENSE'), join(folder, 'LICENSE'));
    const about = { name, version, description, license, type, engines, ...repository() };
    const publishConfig = { access: 'public' };
    const keywords = ['ledger', 'blocks', 'ordering', 'raft', 'nats'];
    const whole = { ...about, keywords, ...manifest, publishConfig };
    writeFileSync(join(folder, 'package.json'), `${JSON.stringify(whole, null, 2)}\n`);
    const words = ['pack', '--ignore-scripts', '--pack-destination', target];
    const { status, stderr } = spawnSync(...npmCommand(...words), {
      cwd: folder,
      encoding: 'utf8',
    });
    if (status !== 0) throw new Error(stderr);
    // Derive the file name as npm does, because npm's output differs between versions.
    const path = join(target, `${name.slice(1).replace('/', '-')}-${version}.tgz`);
    const bill = billOfMaterials(workspace, libraries, manifest.optionalDependencies);
    writeFileSync(path.replace(/\.tgz$/, '.cdx.json'), bill);
    return path;
  } finally {
    rmSync(folder, { recursive: true });
  }
}

/** Returns the paths of the tarballs. */
export function packAll(directory) {
  const target = resolve(directory);
  mkdirSync(target, { recursive: true });
  const verifier = 'cairn-verifier.html';
  cpSync(join(checkout, 'packages/console/dist', verifier), join(target, verifier));
  return [clientPackage(), commandPackage(), testingPackage()].map((one) => pack(one, target));
}

if (isMain(import.meta.url)) {
  if (process.argv.includes('--help')) printHelp('deploy/release/pack.js');
  try {
    const options = { to: { type: 'string', default: 'release' }, built: { type: 'boolean' } };
    const { values } = parseArgs({ options });
    if (!values.built) build();
    checkTypes('packages/client', 'packages/testing');
    for (const path of packAll(values.to)) process.stdout.write(`${path}\n`);
  } catch (error) {
    exitOnUsageError(error);
  }
}
