/**
 * Generates clients from /openapi.json with real generators, and runs them against a cluster. The
 * generators are large, so the test installs them on demand. NSwag needs the .NET 10 SDK.
 */
import { once } from 'node:events';
import { cpSync, readFileSync, writeFileSync } from 'node:fs';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, onTestFinished, test } from 'vitest';
import { checkout } from '../docs/checkout.ts';
import { type GuardedDirectory, makeGuardedDirectory } from '../support/guarded-directory.ts';
import { run } from './other-languages.ts';
import { type LocalCluster, startLocalCluster } from './support.ts';

const generators = [
  'openapi-typescript@7.13.0',
  'openapi-fetch@0.17.0',
  'openapi-typescript-codegen@0.31.0',
  'orval@8.53.0',
  'swagger-typescript-api@13.15.0',
];

const env = {
  ...Object.fromEntries(Object.entries(process.env).filter(([name]) => !/^npm_/.test(name))),
  DOTNET_CLI_TELEMETRY_OPTOUT: '1',
  DOTNET_CLI_WORKLOAD_UPDATE_NOTIFY_DISABLE: '1',
  DOTNET_SYSTEM_GLOBALIZATION_INVARIANT: '1',
};

const hasDotnet = await run('dotnet', ['--version'], { env }).then(
  ({ stdout }) => stdout.startsWith('10.'),
  () => false,
);
if (!hasDotnet) process.stderr.write('SKIPPED: the NSwag client needs the .NET 10 SDK\n');

describe('a generated client submits JSON and exact bytes, appends, and reads blocks', () => {
  let cluster: LocalCluster;
  let directory: GuardedDirectory;
  let url: string;
  let isInstalled: boolean;

  const exec = (command: string, ...words: readonly string[]): Promise<string> =>
    run(command, words, { cwd: directory.path, env, timeout: 240_000 }).then(
      ({ stdout }) => stdout,
      (error) => Promise.reject(new Error(`${error.message}\n${error.stdout}`)),
    );
  const copy = (name: string, to = name): void =>
    cpSync(join(checkout, 'test/data/generated-clients', `${name}.txt`), join(directory.path, to));
  const ownTool = (name: string): string => join(checkout, 'node_modules', '.bin', name);

  beforeAll(async () => {
    directory = makeGuardedDirectory('cairn-generated-');
    cluster = await startLocalCluster(1);
    url = cluster.clusterJson().console!;
    const document = await (await fetch(`${url}/openapi.json`)).text();
    writeFileSync(join(directory.path, 'openapi.json'), document);
    writeFileSync(join(directory.path, 'package.json'), '{ "type": "module" }');
    const flags = ['--prefer-offline', '--no-audit', '--ignore-scripts', '--fetch-retries=0'];
    const packages = [...generators, ...(hasDotnet ? ['nswag@14.8.0'] : [])];
    isInstalled = await exec('npm', 'install', ...flags, ...packages).then(
      () => true,
      () => false,
    );
  }, 360_000);
  afterAll(async () => {
    await cluster?.close();
    await directory?.remove();
  }, 60_000);

  async function runTypeScript(name: string): Promise<string> {
    copy(`${name}.ts`);
    const types = ['--types', 'node', '--typeRoots', join(checkout, 'node_modules', '@types')];
    const options = ['--strict', '--skipLibCheck', '--module', 'nodenext', '--target', 'es2022'];
    await exec(ownTool('tsc'), ...options, ...types, `${name}.ts`);
    return await exec(process.execPath, `${name}.js`, url);
  }

  const clients: Readonly<Record<string, () => Promise<string>>> = {
    async fetch() {
      await exec('node_modules/.bin/openapi-typescript', 'openapi.json', '-o', 'cairn.d.ts');
      return await runTypeScript('fetch');
    },
    async orval() {
      const files = ['--input', './openapi.json', '--output', 'orval-api.ts'];
      await exec('node_modules/.bin/orval', ...files, '--client', 'fetch');
      return await runTypeScript('orval');
    },
    async codegen() {
      const files = ['--input', 'openapi.json', '--output', 'codegen-api'];
      await exec('node_modules/.bin/openapi', ...files, '--useOptions');
      // The generated imports have no file extensions, so they must be compiled as CommonJS.
      writeFileSync(join(directory.path, 'codegen-api/package.json'), '{ "type": "commonjs" }');
      return await runTypeScript('codegen');
    },
    async swagger() {
      const words = ['generate', '-p', 'openapi.json', '-o', '.', '-n', 'Api.ts'];
      await exec('node_modules/.bin/swagger-typescript-api', ...words);
      return await runTypeScript('swagger');
    },
    async nswag() {
      const nswag = 'node_modules/nswag/bin/binaries/Net100/dotnet-nswag.dll';
      const files = ['/input:openapi.json', '/output:app/Client.cs', '/namespace:Ledger'];
      const options = ['/JsonLibrary:SystemTextJson', '/GenerateOptionalParameters:true'];
      for (const name of ['Program.cs', 'app.csproj']) copy(name, `app/${name}`);
      await exec('dotnet', nswag, 'openapi2csclient', ...files, ...options);
      await exec('dotnet', 'build', 'app', '-o', 'out', '-nodeReuse:false');
      return await exec('dotnet', 'out/app.dll', url);
    },
  };

  async function payloadOf(id: string): Promise<string> {
    const response = await fetch(`${url}/v1/channels/mychannel/transactions/${id}?payload`);
    return atob(((await response.json()) as { payload: string }).payload);
  }

  test("the manual's example does not follow a redirect", async ({ skip }) => {
    skip(!isInstalled, 'the generators could not be installed from the npm registry');
    const proxy = createServer((request, response) => {
      response.writeHead(301, { location: `${url}${request.url}` }).end();
    }).listen(0, '127.0.0.1');
    onTestFinished(() => void proxy.close());
    await once(proxy, 'listening');
    const page = readFileSync(join(checkout, 'docs/reference/http.md'), 'utf8');
    const example = /import createClient[^`]+/.exec(page)![0].replace(/import type.*|<paths>/g, '');
    const runAt = (baseUrl: string): Promise<string> => {
      writeFileSync(join(directory.path, 'manual.js'), example.replace(/http:[^']+/, baseUrl));
      return exec(process.execPath, 'manual.js');
    };
    const { port } = proxy.address() as AddressInfo;
    await expect(runAt(`http://127.0.0.1:${port}`)).rejects.toThrow('unexpected redirect');
    expect(await runAt(url)).toBe('payment-21\n');
  }, 60_000);

  test.for(Object.keys(clients))('%s', { timeout: 300_000 }, async (name, { skip }) => {
    skip(!isInstalled, 'the generators could not be installed from the npm registry');
    skip(name === 'nswag' && !hasDotnet, 'NSwag needs the .NET 10 SDK');
    expect(await clients[name]!()).toBe(`${name}-bytes true BAD_ID ${name}@1\n`);
    expect(await payloadOf(`${name}-json`)).toBe('{"pay":5}');
    expect(await payloadOf(`${name}-bytes`)).toBe('\x00\xff"\n');
    expect(await payloadOf(`${name}@1`)).toBe('{"eventId":"a"}');
  });
});
