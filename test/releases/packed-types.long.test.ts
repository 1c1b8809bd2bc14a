/**
 * Programs that compiled against earlier releases still compile against the packed type
 * declarations, for Node.js and for a browser. `skipLibCheck` is off, so the declarations themselves
 * are checked too. Deprecation marks must also survive the packing.
 */
import { execFileSync, spawnSync } from 'node:child_process';
import { mkdirSync, symlinkSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { API } from 'typescript/sync';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { checkout } from '../docs/checkout.ts';
import { type GuardedDirectory, makeGuardedDirectory } from '../support/guarded-directory.ts';

const nodeProgram = `
import { readFile } from 'node:fs/promises';
import { CairnError, connect, isReceipt, jsonOf, type Receipt, type VerifiedBlock } from '@cairn/client';
import { clusterStatus } from '@cairn/client/administration';
import { verifyProof } from '@cairn/client/verification';
import { startTestLedger } from '@cairn/testing';

export async function pay(id: string | undefined, signal?: AbortSignal): Promise<Receipt> {
  const genesis = await readFile('payments.genesis');
  const channel = (await connect({ servers: 'nats://example' })).channel('payments', { genesis });
  for await (const { outcome } of channel.submitMany([{ id, payload: Buffer.from('a') }])) {
    console.log(isReceipt(outcome) ? outcome.block : outcome.error.code);
  }
  let blocks: AsyncIterableIterator<VerifiedBlock> = channel.blocks({ since: 0, until: new Date() });
  blocks = channel.follow({ from: 'oldest', until: signal });
  for await (const { transactions } of blocks) console.log(transactions.map(jsonOf));
  const payload: Uint8Array = verifyProof(await channel.prove('a'), { genesis }).payload;
  await (await startTestLedger()).channel.key('a').append(payload, { after: 0, signal });
  console.log(clusterStatus([], [], []).channels, await channel.firstBlockSince(0, { signal }));
  return channel.submit('pay 5', { id, signal }).catch((error) => {
    throw error instanceof CairnError ? new Error(error.code) : error;
  });
}
`;

const browserProgram = `
import type { InfoReply, Receipt } from '@cairn/client';
import { fetchFromLog, ForkError, LightClient, verifyProof } from '@cairn/client/verification';

export async function check(file: File, bytes: ArrayBuffer, receipt: Receipt, info: InfoReply) {
  const genesis = new Uint8Array(bytes);
  const light = new LightClient({ genesis, fetch: fetchFromLog('https://ledger.example/log') });
  const head = await light.update().catch((error) => error instanceof ForkError && error.evidence);
  return [head, info.height, verifyProof(await file.text(), { genesis }).block === receipt.block];
}
`;

/** The compiler must name each inferred type, and can use only the entry point that is imported. */
const inferringProgram = `
import { type ChannelClient, type Client, clusterStatus, LightClient } from '@cairn/client';

// @ts-expect-error This entry point exports only the type of the class.
console.log(LightClient);

export const block = async (channel: ChannelClient) => (await channel.block(1)).toJSON();
export const ids = async (channel: ChannelClient) => (await channel.block(1)).transactions.map(({ id }) => id);
export const info = async (channel: ChannelClient) => ({ ...(await channel.info()) });
export const config = async (channel: ChannelClient) => ({ ...(await channel.configuration()).config });
export const load = async (channel: ChannelClient) => channel.submitMany([]);
export const light = (channel: ChannelClient) => channel.light();
export const head = async (channel: ChannelClient) => (await channel.light()).update();
export const status = async (client: Client) => ({ ...(await client.channelStatus('a')) });
export const cluster = clusterStatus([], [], []);
`;

let directory: GuardedDirectory;

beforeAll(() => {
  directory = makeGuardedDirectory('cairn-types-');
  const pack = [join(checkout, 'tools/release/pack.js'), '--built', '--to', directory.path];
  const tarballs = execFileSync(process.execPath, pack, { encoding: 'utf8' }).split('\n');
  const modules = join(directory.path, 'node_modules');
  for (const name of ['client', 'testing']) {
    const folder = join(modules, '@cairn', name);
    mkdirSync(folder, { recursive: true });
    const tarball = tarballs.find((path) => path.includes(`cairn-${name}-`))!;
    execFileSync('tar', ['-xzf', tarball, '-C', folder, '--strip-components', '1']);
  }
  for (const name of ['@noble', 'nats']) {
    symlinkSync(join(checkout, 'node_modules', name), join(modules, name));
  }
  writeFileSync(join(directory.path, 'package.json'), '{ "type": "module" }');
}, 180_000);
afterAll(() => directory?.remove());

const forNode = {
  module: 'nodenext',
  lib: ['es2022'],
  types: ['node'],
  typeRoots: [join(checkout, 'node_modules', '@types')],
};
const forBrowser = {
  module: 'esnext',
  moduleResolution: 'bundler',
  lib: ['es2022', 'dom'],
  types: [],
};

test.each([
  ['Node.js', nodeProgram, forNode, 'program.ts'],
  ['CommonJS, with inferred types,', inferringProgram, forNode, 'program.cts'],
  ['ES modules, with inferred types,', inferringProgram, forNode, 'program.mts'],
  ['a browser, without the types of Node.js', browserProgram, forBrowser, 'program.ts'],
])(
  'a program for %s compiles with the strictest settings',
  (_, program, environment, file) => {
    const compilerOptions = {
      ...environment,
      target: 'es2022',
      declaration: true,
      outDir: 'out',
      strict: true,
      skipLibCheck: false,
      exactOptionalPropertyTypes: true,
      noUncheckedIndexedAccess: true,
    };
    const project = join(directory.path, 'tsconfig.json');
    writeFileSync(project, JSON.stringify({ compilerOptions, files: [file] }));
    writeFileSync(join(directory.path, file), program);
    const compiler = join(checkout, 'node_modules', 'typescript', 'bin', 'tsc');
    const { status, stdout } = spawnSync(process.execPath, [compiler, '-p', project], {
      encoding: 'utf8',
    });
    expect({ status, stdout }).toEqual({ status: 0, stdout: '' });
  },
  60_000,
);

const duplicates = [
  'administer',
  'askOrderer',
  'channelStatus',
  'clusterStatus',
  'discoverChannels',
  'discoverOrderers',
  'foundChannel',
  'leaveChannel',
  'listChannels',
  'surveyChannel',
  'surveyCluster',
];

test.each(['cts', 'mts'])(
  'in a .%s file, administration functions are deprecated only in the main entry point',
  (extension) => {
    const files = ['@cairn/client', '@cairn/client/administration'].map((entryPoint, index) => {
      const file = join(directory.path, `imports-${index}.${extension}`);
      writeFileSync(
        file,
        `import { ${duplicates} } from '${entryPoint}'; console.log(${duplicates});`,
      );
      return file;
    });
    const project = join(directory.path, 'tsconfig.json');
    writeFileSync(project, JSON.stringify({ compilerOptions: forNode, files }));
    const compiler = new API({ cwd: directory.path });
    try {
      const { program } = compiler.createSnapshot({ openProjects: [project] }).getProjects()[0]!;
      expect(files.flatMap((file) => program.getSemanticDiagnostics(file))).toEqual([]);
      // Editors strike through the names that these diagnostics report.
      const reported = files.map(
        (file) => new Set(program.getSuggestionDiagnostics(file).map(({ text }) => text)),
      );
      expect(reported).toEqual([
        new Set(duplicates.map((name) => `'${name}' is deprecated.`)),
        new Set(),
      ]);
    } finally {
      compiler.close();
    }
  },
  60_000,
);

test('both entry points export the same administration functions', () => {
  const script = `
    import * as main from '@cairn/client';
    import * as administration from '@cairn/client/administration';
    console.log(JSON.stringify(Object.keys(main).filter((name) => main[name] === administration[name])));`;
  const output = execFileSync(process.execPath, ['--input-type=module', '--eval', script], {
    cwd: directory.path,
    encoding: 'utf8',
  });
  expect(JSON.parse(output)).toEqual(expect.arrayContaining(duplicates));
});
