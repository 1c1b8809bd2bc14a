/**
 * Runs each release's programs against the current service, with both the current library and the
 * release's own. They also run with the NATS users of the first release.
 *
 * The first release's library rejects configurations with unknown fields, so it can verify only
 * channels from that time. `verification.mjs` therefore runs only with the current library. The
 * current NATS users get no replies without an inbox prefix, so programs that lack one run only
 * with the old users.
 */
import { execFile } from 'node:child_process';
import {
  existsSync,
  mkdirSync,
  readdirSync,
  readFileSync,
  symlinkSync,
  writeFileSync,
} from 'node:fs';
import { delimiter, join } from 'node:path';
import { promisify } from 'node:util';
import { loadOrdererConfig } from '@cairn/daemon/config';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { checkout } from '../docs/checkout.ts';
import { startCluster, type TestCluster } from '../support/cluster.ts';
import { type GuardedDirectory, makeGuardedDirectory } from '../support/guarded-directory.ts';
import { releasedCode } from './released-code.ts';
import { isReleased, releaseNames } from './support.ts';

const folderOf = (release: string) => join(import.meta.dirname, release, 'programs');

/** A patch release may have no programs. */
const releases = releaseNames
  .map((name) => ({ name, folder: folderOf(name) }))
  .filter(({ folder }) => existsSync(folder));

/** The basic calls, which the library of every later release must also be able to make. */
const basicProgram = join(folderOf('4d049dd'), 'library.mjs');

const programsOf = (folder: string) => readdirSync(folder).filter((file) => file.endsWith('.mjs'));

/** Release `ff68859` did not document an inbox prefix. */
const hasOldUsers = (folder: string) => readdirSync(folder).includes('users.conf');

let cluster: TestCluster;
let guarded: GuardedDirectory;

beforeAll(async () => {
  guarded = makeGuardedDirectory('cairn-programs-');
  const bin = join(guarded.path, 'bin');
  mkdirSync(bin);
  symlinkSync(join(checkout, 'packages', 'cli', 'bin', 'cairn.js'), join(bin, 'cairn'));
  cluster = await startCluster({ orderers: 1 });
});

afterAll(async () => {
  await cluster?.close();
  await guarded?.remove();
});

/** Returns a project that has installed the given released library, or else the current one. */
function makeProject(name: string, folder: string, releasedLibrary?: string): string {
  const isCurrent = releasedLibrary === undefined;
  const project = join(guarded.path, `${name}-${isCurrent ? 'today' : 'then'}`);
  if (existsSync(project)) return project;
  const modules = join(project, 'node_modules');
  const library = join(modules, '@cairn', 'client');
  mkdirSync(isCurrent ? join(modules, '@cairn') : library, { recursive: true });
  if (isCurrent) symlinkSync(join(checkout, 'packages', 'client'), library);
  else {
    const manifest = { type: 'module', exports: './library.js' };
    writeFileSync(join(library, 'package.json'), JSON.stringify(manifest));
    symlinkSync(releasedLibrary, join(library, 'library.js'));
  }
  symlinkSync(join(checkout, 'node_modules', 'nats'), join(modules, 'nats'));
  symlinkSync(join(checkout, 'packages', 'testing'), join(modules, '@cairn', 'testing'));
  symlinkSync(cluster.directory, join(project, '.cairn'));
  for (const file of programsOf(folder)) {
    writeFileSync(join(project, file), readFileSync(join(folder, file)));
  }
  return project;
}

/** Runs the programs, and throws with the output of any that fails. */
async function run(project: string, ...files: readonly string[]): Promise<void> {
  const others = Object.entries(process.env).filter(([name]) => !/^(CAIRN_|NATS_)/.test(name));
  const path = [join(guarded.path, 'bin'), process.env.PATH].join(delimiter);
  const env = { ...Object.fromEntries(others), PATH: path };
  const start = (file: string) => promisify(execFile)(process.execPath, [file], options);
  const options = { cwd: project, env, timeout: 80_000 };
  await Promise.all(files.map(start));
}

describe.each(releases)('programs written against $name', ({ name, folder }) => {
  test('run with the current library', async () => {
    const needsPrefix = (file: string) => file === 'nats.mjs' && hasOldUsers(folder);
    const files = programsOf(folder).filter((file) => !needsPrefix(file));
    await run(makeProject(name, folder), ...files);
  });
});

/** The first release's library needs its own NATS users, which the last test provides. */
const withLibrary = releases.filter(({ name, folder }) => isReleased(name) && !hasOldUsers(folder));

describe.each(withLibrary)('programs written against $name', ({ name, folder }) => {
  test('run with the library of their release', async ({ skip }) => {
    const library = await releasedCode(name, 'library', skip);
    const project = makeProject(name, folder, library);
    writeFileSync(join(project, 'basic.mjs'), readFileSync(basicProgram));
    await run(project, 'basic.mjs', 'library.mjs');
  });
});

const withSettings = releases.filter(({ folder }) => existsSync(join(folder, 'orderer.yaml')));

describe.each(withSettings)('settings of $name', ({ name, folder }) => {
  test('are read from a file and from variables', () => {
    const lines = readFileSync(join(folder, 'settings.env'), 'utf8').trim().split('\n');
    const environment = Object.fromEntries(lines.map((line) => line.split('=')));
    // The file only has to exist. Its content does not matter.
    writeFileSync(join(cluster.directory, 'channels', 'mychannel.genesis'), '', { flag: 'a' });
    const path = join(cluster.directory, 'orderers', `${name}.yaml`);
    writeFileSync(path, readFileSync(join(folder, 'orderer.yaml')));
    expect(loadOrdererConfig(path, {})).toMatchObject({ name: 'orderer1', http: { port: 8081 } });
    expect(loadOrdererConfig(path, environment)).toMatchObject({
      name: 'orderer2',
      prefix: 'ledger',
      log: { level: 'warn' },
      nats: { servers: ['nats://nats1:4222', 'nats://nats2:4222'] },
    });
  });
});

const blockOfUser = /\{ # (\w+)\s+nkey: (\w+)/g;

/** Returns the old users file with this cluster's keys. */
function withKeysOf(today: string, then: string): string {
  const keys = new Map([...today.matchAll(blockOfUser)].map(([, name, key]) => [name, key]));
  return then.replace(blockOfUser, (_, name) => `{ # ${name}\n nkey: ${keys.get(name)}`);
}

test('programs of all releases run with the NATS users of the first release', async ({ skip }) => {
  const [oldest] = releases.filter(({ folder }) => hasOldUsers(folder));
  const library = await releasedCode(oldest!.name, 'library', skip);
  const users = readFileSync(join(oldest!.folder, 'users.conf'), 'utf8');
  const file = join(cluster.directory, 'nats', 'nats-server.conf');
  writeFileSync(file, withKeysOf(readFileSync(file, 'utf8'), users));
  await cluster.stop('orderer1');
  await cluster.stopNats();
  await cluster.startNats();
  await cluster.start('orderer1');
  await cluster.settled();
  const project = makeProject(oldest!.name, oldest!.folder);
  await run(project, ...programsOf(oldest!.folder));
  await run(makeProject(oldest!.name, oldest!.folder, library), 'library.mjs');
  for (const { name, folder } of releases) await run(makeProject(name, folder), 'library.mjs');
});
