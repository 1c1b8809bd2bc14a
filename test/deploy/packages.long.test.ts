/**
 * Installs the published packages into an empty project. The CLI must start a cluster there, and
 * the code in the READMEs must run against it as TypeScript and as JavaScript.
 */
import { spawnSync } from 'node:child_process';
import { existsSync, mkdirSync, readdirSync, readFileSync, writeFileSync } from 'node:fs';
import { dirname, join, resolve } from 'node:path';
import { rolldown } from 'rolldown';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { anyFreePorts, commandsIn } from '../cli/support.ts';
import { checkout } from '../docs/checkout.ts';
import { startCluster } from '../support/cluster.ts';
import { cairn as runProgram } from '../support/command.ts';
import { type GuardedDirectory, makeGuardedDirectory } from '../support/guarded-directory.ts';
import { type GuardedProcess, startGuarded } from '../support/guarded-process.ts';
import { until } from '../support/until.ts';

const pages = ['README.md', 'packages/client/README.md'];
const snippets = pages.flatMap((page) => {
  const text = readFileSync(join(checkout, page), 'utf8');
  const found = [...text.matchAll(/^```ts\n(.*?)^```$/gms)];
  return found.map(([, code = ''], i) => ({ name: `${page} ${i + 1}`, code }));
});

let directory: GuardedDirectory;
let project: string;
let up: GuardedProcess;

/** Excludes npm's variables and the developer's own settings. */
const environment = Object.fromEntries(
  Object.entries(process.env).filter(([name]) => !/^(CAIRN_|NATS_URL|npm_|NODE_ENV)/.test(name)),
);

function run(command: string, ...words: readonly string[]) {
  const options = { cwd: project, env: environment, encoding: 'utf8', timeout: 180_000 } as const;
  const { status, stdout, stderr } = spawnSync(command, words, options);
  return { status, output: `${stdout}${stderr}` };
}

function done(command: string, ...words: readonly string[]): string {
  const { status, output } = run(command, ...words);
  if (status === 0) return output;
  throw new Error(`${command} ${words.join(' ')} ended with ${status}:\n${output}`);
}

const install = ['install', '--prefer-offline', '--no-audit', '--no-fund', '--fetch-retries=0'];

/** These versions are not in the local cache, so installing them fails without the registry. */
const oldCompiler = ['typescript@5.0.4', '@types/node@20.19.25'];
let hasOldCompiler: boolean;

beforeAll(async () => {
  directory = makeGuardedDirectory('cairn-install-');
  project = join(directory.path, 'project');
  mkdirSync(project);
  writeFileSync(join(project, 'package.json'), '{ "type": "module" }');
  const packing = [join(checkout, 'tools', 'release', 'pack.js'), '--built', '--to', '..'];
  const tarballs = done(process.execPath, ...packing).match(/^.+\.tgz$/gm)!;
  hasOldCompiler = run('npm', ...install, ...tarballs, ...oldCompiler).status === 0;
  if (!hasOldCompiler) done('npm', ...install, ...tarballs);
  // The example of monitoring imports it.
  done('npm', ...install, 'prom-client@15.1.3');
  const outputFile = join(directory.path, 'up.log');
  const cairn = join(project, 'node_modules', '.bin', 'cairn');
  up = await startGuarded({
    command: '/bin/sh',
    parameters: [
      '-c',
      'cd "$0" && exec "$@"',
      project,
      cairn,
      'up',
      '--orderers',
      '1',
      ...anyFreePorts,
    ],
    outputFile,
    environment,
  });
  const output = () => readFileSync(outputFile, 'utf8');
  await until('cairn up is ready', () => !up.isRunning() || output().includes('Ready.'), 60_000);
  expect(output()).toContain('Ready.');
  const { nats } = JSON.parse(readFileSync(join(project, '.cairn', 'cluster.json'), 'utf8'));
  for (const [i, { code }] of snippets.entries()) {
    const here = code
      .replace('nats://127.0.0.1:4222', nats)
      .replace(", 'orderer2', 'orderer3'", '');
    for (const end of ['ts', 'js']) writeFileSync(join(project, `snippet${i}.${end}`), here);
  }
}, 400_000);

afterAll(async () => {
  up?.signal('SIGTERM');
  await up?.ended;
  await directory?.remove();
});

const strict = [
  '--strict',
  '--skipLibCheck',
  'false',
  '--target',
  'es2022',
  ...['--lib', 'es2022'],
  '--module',
  'nodenext',
];
const sources = snippets.map((_, i) => `snippet${i}.ts`);

test('the offline verifier is written next to the packages', () => {
  const html = readFileSync(join(directory.path, 'cairn-verifier.html'), 'utf8');
  expect(html).toContain('<title>Cairn proof verifier</title>');
});

test('each package has a software bill of materials', () => {
  const files = readdirSync(directory.path).filter((name) => name.endsWith('.cdx.json'));
  expect(files).toHaveLength(3);
  for (const file of files) {
    const { components } = JSON.parse(readFileSync(join(directory.path, file), 'utf8'));
    expect(components).toContainEqual(
      expect.objectContaining({ name: '@noble/hashes', licenses: [{ license: { id: 'MIT' } }] }),
    );
  }
});

describe('in an empty project', () => {
  test.each(snippets.map(({ name }, i) => [name, i] as const))('%s runs', (_name, i) => {
    // A program that follows a channel runs until Ctrl-C. Without `--foreground`, `timeout` can
    // deliver the signal twice, and the second signal kills the program.
    const isEndless = snippets[i]!.code.includes('SIGINT');
    const program = [process.execPath, `snippet${i}.js`];
    const [command, ...words] = isEndless
      ? ['timeout', '--foreground', '--preserve-status', '-s', 'INT', '10', ...program]
      : program;
    const { status, output } = run(command!, ...words);
    expect([status, output]).toEqual([0, expect.stringMatching(/\d/)]);
    expect(output).not.toMatch(/error|warning/i);
    expect(output, 'an error code').not.toMatch(/[A-Z]+_[A-Z]+/);
  });

  test('the types compile with the current TypeScript', () => {
    const compiler = join(checkout, 'node_modules', 'typescript', 'bin', 'tsc');
    const types = ['--typeRoots', join(checkout, 'node_modules', '@types'), '--types', 'node'];
    done(process.execPath, compiler, '--noEmit', ...strict, ...types, ...sources);
  });

  test('the types compile with TypeScript 5.0, and its output runs', (context) => {
    if (!hasOldCompiler) context.skip('the registry cannot be reached');
    done(
      process.execPath,
      'node_modules/typescript/bin/tsc',
      '--outDir',
      'built',
      ...strict,
      ...sources,
    );
    expect(done(process.execPath, 'built/snippet0.js')).toMatch(/^height \d+/);
  });

  test('CommonJS loads the library, with its types', () => {
    const folder = join(project, 'common');
    mkdirSync(folder);
    writeFileSync(join(folder, 'package.json'), '{ "type": "commonjs" }');
    const code = `import { CairnError, type Client, type ConnectOptions, connect } from '@cairn/client';
import { type ClusterStatus, clusterStatus } from '@cairn/client/administration';
import { ChannelPin } from '@cairn/client/verification';
const options: ConnectOptions = { servers: 'nats://127.0.0.1:1' };
const isUp = (client: Client): boolean => client.connected;
const status: ClusterStatus = clusterStatus([], [], []);
console.log(status.channels.length, new ChannelPin('mychannel', null).height);
connect(options).then(isUp, (error) => console.log(error instanceof CairnError && error.code));
`;
    writeFileSync(join(folder, 'index.ts'), code);
    const compiler = join(checkout, 'node_modules', 'typescript', 'bin', 'tsc');
    const types = ['--typeRoots', join(checkout, 'node_modules', '@types'), '--types', 'node'];
    const words = [...strict.slice(0, -1), 'node16', ...types, 'common/index.ts'];
    done(process.execPath, compiler, ...words);
    expect(done(process.execPath, 'common/index.js')).toBe('0 0\nNO_NATS\n');
  });

  test('require and import submit and fetch, and share one copy of the code and the types', () => {
    const common = `import { type Client, connect } from '@cairn/client';
export const open = (): Promise<Client> => connect();
`;
    const module = `import { Client, connect, textOf } from '@cairn/client';
import { open } from './open.cjs';
const clients: Client[] = [await open(), await connect()];
for (const [at, client] of clients.entries()) {
  const channel = client.channel('mychannel');
  const block = await channel.block((await channel.submit('format ' + at)).block);
  console.log(client instanceof Client, block.transactions.map(textOf).join());
  await client.close();
}
`;
    writeFileSync(join(project, 'open.cts'), common);
    writeFileSync(join(project, 'both.mts'), module);
    const compiler = join(checkout, 'node_modules', 'typescript', 'bin', 'tsc');
    const types = ['--typeRoots', join(checkout, 'node_modules', '@types'), '--types', 'node'];
    done(process.execPath, compiler, ...strict.slice(0, -1), 'node16', ...types, 'both.mts');
    expect(done(process.execPath, 'both.mjs')).toBe('true format 0\ntrue format 1\n');
  });

  test('require and import attribute the authors of the test ledger', () => {
    const body = `startTestLedger({ writers: ['acme-shop'] }).then(async (ledger) => {
  await ledger.channel.submit('pay 5', { id: 'payment-17', author: ledger.author('acme-shop') });
  const writerOf = createWriterLookup(ledger.organizations);
  const writer: Writer | null = writerOf((await ledger.channel.lookup('payment-17'))!);
  console.log(writer?.organization, formatAuthorKey(parseAuthorKey(writer!.key)) === writer?.key);
  await ledger.close();
});`;
    const code = `import { createWriterLookup, formatAuthorKey, parseAuthorKey, type Writer } from '@cairn/client/verification';
import { startTestLedger } from '@cairn/testing';
${body}`;
    const files = ['authors.cts', 'authors.mts'];
    for (const file of files) writeFileSync(join(project, file), code);
    const compiler = join(checkout, 'node_modules', 'typescript', 'bin', 'tsc');
    const types = ['--typeRoots', join(checkout, 'node_modules', '@types'), '--types', 'node'];
    done(process.execPath, compiler, ...strict.slice(0, -1), 'node16', ...types, ...files);
    for (const file of ['authors.cjs', 'authors.mjs']) {
      expect(done(process.execPath, file)).toBe('acme true\n');
    }
  });

  test('the CLI submits and fetches', () => {
    const cairn = (...words: readonly string[]) =>
      done('node_modules/.bin/cairn', ...words, '-c', 'mychannel', '--dir', '.cairn');
    const [, block = ''] = /of block ([\d,]+)/.exec(cairn('submit', 'from the CLI')) ?? [];
    expect(cairn('fetch', block.replaceAll(',', ''))).toContain('from the CLI');
  });

  test('require reports the Node.js version that it needs if it cannot load ES modules', () => {
    const older = "Object.defineProperty(process.versions, 'node', { value: '22.11.0' })";
    const words = ['--no-experimental-require-module', '-e', `${older}; require('@cairn/client')`];
    expect(run(process.execPath, ...words).output).toMatch(
      /Error: @cairn\/client needs Node\.js 26\.1 or newer; this is \d/,
    );
  });

  test('the private entry point is not published, and released internals are deprecated', () => {
    const { output } = run(process.execPath, '-e', "require('@cairn/client/internal')");
    expect(output).toContain('ERR_PACKAGE_PATH_NOT_EXPORTED');
    const entry = join(project, 'node_modules/@cairn/client/packages/client/dist/index.d.cts');
    expect(readFileSync(entry, 'utf8')).toMatch(/@deprecated.*\nexport declare const findTarget:/);
  });

  test('proofs verify in a browser bundle without Node.js APIs', async () => {
    const input = join(project, 'browser.js');
    writeFileSync(
      input,
      "export { createWriterLookup, LightClient, verifyProof } from '@cairn/client/verification';\n",
    );
    const bundle = await rolldown({ input, platform: 'browser', logLevel: 'silent' });
    const { output } = await bundle.generate({ format: 'esm' });
    expect(output[0].exports.toSorted()).toEqual([
      'LightClient',
      'createWriterLookup',
      'verifyProof',
    ]);
    expect(output[0].code.match(/node:[a-z]+|\brequire\(/g)).toBeNull();
  });

  test('the CLI package has the files for a deployment on machines', () => {
    const folder = join(project, 'node_modules', '@cairn', 'cli');
    expect(readdirSync(folder, { recursive: true })).toEqual(
      expect.arrayContaining([
        'deploy/systemd/cairn@.service',
        'deploy/nats/nats-tls.conf',
        'deploy/prometheus/alerts.rules.yml',
        'deploy/prometheus/alertmanagers/none.json',
        'grafana/dashboards/overview.json',
        'grafana/provisioning/dashboards/cairn.yaml',
        'grafana/provisioning/datasources/prometheus.yaml',
        'docs/operations/backup.md',
        'docs/operations/recover.md',
      ]),
    );
  });

  test('the client package has the programs that the audit trail guide copies', () => {
    const filesIn = (root: string) => {
      const folder = join(root, 'docs/examples/audit-trail');
      return readdirSync(folder).map((name) => [name, readFileSync(join(folder, name), 'utf8')]);
    };
    expect(filesIn(join(project, 'node_modules', '@cairn', 'client'))).toEqual(filesIn(checkout));
  });

  test('every relative link leads to a file in the same package', () => {
    for (const name of ['client', 'cli', 'testing']) {
      const folder = join(project, 'node_modules', '@cairn', name);
      const files = readdirSync(folder, { recursive: true, encoding: 'utf8' });
      const targets = files
        .filter((file) => file.endsWith('.md') && !file.startsWith('node_modules'))
        .flatMap((file) => {
          const links = readFileSync(join(folder, file), 'utf8').match(/(?<=\]\()[^)#]+/g) ?? [];
          const relative = links.filter((link) => !/^https?:/.test(link));
          return relative.map((link) => join(dirname(file), link));
        });
      expect(targets.length).toBeGreaterThan(0);
      expect(targets.filter((target) => !files.includes(target))).toEqual([]);
    }
  });

  test('every source map refers to an existing source, and every package has a license', () => {
    for (const name of ['client', 'cli', 'testing']) {
      const folder = join(project, 'node_modules', '@cairn', name);
      expect(existsSync(join(folder, 'LICENSE'))).toBe(true);
      const files = readdirSync(folder, { recursive: true, encoding: 'utf8' });
      for (const file of files.filter((path) => /\.(js|d\.ts)$/.test(path))) {
        const path = join(folder, file);
        const [, map] = /\/\/# sourceMappingURL=(\S+)\s*$/.exec(readFileSync(path, 'utf8')) ?? [];
        if (map === undefined) continue;
        const from = resolve(dirname(path), map);
        const { sources: named } = JSON.parse(readFileSync(from, 'utf8')) as { sources: string[] };
        for (const source of named)
          expect(existsSync(resolve(dirname(from), source)), source).toBe(true);
      }
    }
  });
});

const TENANT_SERVICE = `import { connect } from '@cairn/client';
const [servers, credentials] = process.argv.slice(2);
const client = await connect({ servers, credentials });
const [members, timeoutMs] = [['orderer1', 'orderer2', 'orderer3'], 120_000];
const ids = [];
async function addTenant(number) {
  const name = 'tenant-' + number;
  const created = await client.createChannel(name, { members, timeoutMs });
  await client.channel(name, created).submit('welcome', { timeoutMs });
  ids[number] = created.channelId;
}
await Promise.all([0, 1, 2, 3].map(async (lane) => {
  for (let number = lane; number < 20; number += 4) await addTenant(number);
}));
console.log(JSON.stringify(ids));
await client.close();
`;

test('two services create the same channels during a restart, and the CLI removes them', async (context) => {
  const cluster = await startCluster({ orderers: 3 });
  context.onTestFinished(() => cluster.close());
  const program = join(project, 'tenant-service.js');
  writeFileSync(program, TENANT_SERVICE);
  const serve = (user: string) =>
    runProgram([cluster.natsUrl, join(cluster.directory, 'keys', `${user}.nk`)], { program });
  expect((await serve('client')).stderr).toMatch(/requires an administrator login.*NOT_ALLOWED/s);

  const client = await cluster.sdk();
  const services = Promise.all([serve('admin'), serve('admin')]);
  await until(
    'the first tenant exists',
    async () => (await client.listChannels()).length > 1,
    60_000,
  );
  await cluster.kill('orderer1');
  expect((await client.listChannels()).length).toBeLessThan(21);
  await cluster.start('orderer1');
  const [first, second] = await services;
  expect(first, first.stderr).toMatchObject({ exitCode: 0 });
  expect(second).toEqual(first);
  const ids: string[] = JSON.parse(first.stdout);
  expect(new Set(ids).size).toBe(20);

  const cli = commandsIn(cluster.directory);
  for (const [number, channelId] of ids.entries()) {
    const name = `tenant-${number}`;
    await cli.done('channel', 'freeze', '-c', name);
    await cli.done('channel', 'remove', '-c', name, '--yes');
    await expect(client.channel(name, { channelId }).height()).rejects.toMatchObject({
      code: 'CHANNEL_REMOVED',
    });
  }
  expect(await client.listChannels()).toEqual(['mychannel']);
}, 400_000);
