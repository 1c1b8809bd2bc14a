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
import { cpSync, mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join, resolve } from 'node:path';
import { parseArgs } from 'node:util';
import { build, checkout, checkTypes, isMain, npmCommand } from '../build/build.js';
import { exitOnUsageError, printHelp } from '../build/help.js';
import {
  buildClient,
  buildTestLedger,
  clientSources,
  dependenciesOf,
  filesIn,
  manifestOf,
  readJson,
  workspacesOf,
} from './libraries.js';
import { packedPages } from './manual.js';

/** The root manifest describes the library, because an installation from git uses that manifest. */
async function clientPackage() {
  const workspaces = [...workspacesOf('client')];
  const libraries = workspaces.flatMap((workspace) => Object.entries(dependenciesOf(workspace)));
  const { main, types, exports } = readJson('package.json');
  return {
    workspace: 'client',
    files: clientSources(),
    written: await buildClient(),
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

/** Returns the files that a deployment on machines installs. See docs/operations/deploy.md. */
const deploymentFiles = () =>
  [
    'deploy/systemd',
    'deploy/nats',
    'deploy/prometheus',
    'grafana/dashboards',
    'grafana/provisioning',
  ]
    .flatMap(filesIn)
    .filter((path) => !path.endsWith('/kustomization.yaml'));

function commandPackage() {
  const bundle = 'packages/cli/dist/bundle';
  const { lmdb } = manifestOf('store').dependencies;
  const { optionalDependencies } = manifestOf('platform');
  // The CLI reads these fields at run time.
  const { version, type, engines } = manifestOf('cli');
  const fields = JSON.stringify({ version, type, engines });
  return {
    workspace: 'cli',
    written: { 'packages/cli/package.json': fields, 'packages/platform/package.json': fields },
    files: [
      ...readJson(`${bundle}/chunks.json`).map((name) => `${bundle}/${name}`),
      ...filesIn('packages/cli/bin'),
      ...[`${bundle}/LICENSES.txt`, 'deploy/local/sample.txt'],
      ...filesIn('channels'),
      ...deploymentFiles(),
    ],
    manifest: {
      bin: { cairn: 'packages/cli/bin/cairn.js' },
      dependencies: { lmdb },
      optionalDependencies,
    },
  };
}

async function testingPackage() {
  const { contents, imports } = await buildTestLedger();
  const dependencies = [...workspacesOf('testing')]
    .flatMap((workspace) => Object.entries(dependenciesOf(workspace)))
    .filter(([name]) => imports.some((path) => `${path}/`.startsWith(`${name}/`)));
  const { '@cairn/client': clientVersion, ...libraries } = Object.fromEntries(dependencies);
  return {
    workspace: 'testing',
    files: [],
    libraries,
    written: contents,
    manifest: {
      main: './index.js',
      types: './index.d.cts',
      exports: {
        require: { types: './index.d.cts', default: './index.cjs' },
        types: './index.d.mts',
        default: './index.js',
      },
      dependencies: libraries,
      peerDependencies: { '@cairn/client': clientVersion },
    },
  };
}

/**
 * Returns the `repository` field, which npm compares with the provenance statement. A local path, or
 * the credentials in a remote's URL, must not be published.
 */
function repository() {
  const { stdout } = spawnSync('git', ['remote', 'get-url', 'origin'], { cwd: checkout });
  const hosted = /^(?:https:\/\/(?:[^@/]+@)?|git@)([\w.-]+)[/:]([\w./-]+?)(?:\.git)?\/?$/m;
  const [, host, path] = hosted.exec(`${stdout}`) ?? [];
  if (host === undefined) return {};
  return { repository: { type: 'git', url: `git+https://${host}/${path}.git` } };
}

/**
 * Returns a CycloneDX SBOM of everything that the package contains or installs, with versions,
 * licenses and checksums. `libraries` defaults to the dependencies of all its workspaces.
 *
 * npm's `--omit=dev` would also drop libraries that any other workspace uses for development.
 */
function billOfMaterials({ workspace, libraries, manifest }) {
  const words = ['sbom', '--sbom-format=cyclonedx', '--workspace', `packages/${workspace}`];
  const options = { cwd: checkout, encoding: 'utf8', maxBuffer: 64 * 1024 * 1024 };
  const bill = JSON.parse(execFileSync(...npmCommand(...words), options));
  const workspaces = [...workspacesOf(workspace)];
  const direct =
    libraries ??
    Object.assign({}, manifest.optionalDependencies, ...workspaces.map(dependenciesOf));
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

/** Returns the path of the tarball. */
export function pack({ workspace, files, written, manifest }, target) {
  const { name, version, description, license, type, engines } = manifestOf(workspace);
  const folder = mkdtempSync(join(tmpdir(), 'cairn-pack-'));
  try {
    for (const path of [...files, 'LICENSE']) cpSync(join(checkout, path), join(folder, path));
    for (const [path, text] of Object.entries({ ...written, ...packedPages(workspace) })) {
      mkdirSync(join(folder, dirname(path)), { recursive: true });
      writeFileSync(join(folder, path), text);
    }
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
    return join(target, `${name.slice(1).replace('/', '-')}-${version}.tgz`);
  } finally {
    rmSync(folder, { recursive: true });
  }
}

export const buildPackages = () =>
  Promise.all([clientPackage(), commandPackage(), testingPackage()]);

/** Prints the path of each tarball. */
async function packAll(directory) {
  const target = resolve(directory);
  mkdirSync(target, { recursive: true });
  const verifier = 'cairn-verifier.html';
  cpSync(join(checkout, 'packages/console/dist', verifier), join(target, verifier));
  for (const built of await buildPackages()) {
    const path = pack(built, target);
    writeFileSync(path.replace(/\.tgz$/, '.cdx.json'), billOfMaterials(built));
    process.stdout.write(`${path}\n`);
  }
}

if (isMain(import.meta.url)) {
  if (process.argv.includes('--help')) printHelp('tools/release/pack.js');
  try {
    const options = { to: { type: 'string', default: 'release' }, built: { type: 'boolean' } };
    const { values } = parseArgs({ options });
    if (!values.built) build();
    checkTypes('packages/client', 'packages/testing');
    await packAll(values.to);
  } catch (error) {
    exitOnUsageError(error);
  }
}
