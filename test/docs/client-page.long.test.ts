/** Runs the programs in the client's README through a second run, a crash and a rejection. */
import { mkdirSync, readdirSync, readFileSync, symlinkSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { type LocalCluster, startLocalCluster } from '../cli/support.ts';
import { cairn } from '../support/command.ts';
import { checkout } from './checkout.ts';

const page = readFileSync(join(checkout, 'packages', 'client', 'README.md'), 'utf8');
const programs = [...page.matchAll(/^```ts\n(.*?)^```$/gms)].map(([, code = '']) => code);

let cluster: LocalCluster;
let directory: string;

beforeAll(async () => {
  cluster = await startLocalCluster(1);
  directory = join(cluster.dir, 'programs');
  mkdirSync(directory);
  symlinkSync(join(checkout, 'node_modules'), join(directory, 'node_modules'));
}, 90_000);
afterAll(() => cluster?.close(), 60_000);

/** Runs the program that contains these words, optionally modified as a reader might. */
async function run(words: string, change = (code: string): string => code) {
  const found = programs.filter((code) => code.includes(words));
  expect(found).toHaveLength(1);
  const program = join(directory, 'program.mjs');
  writeFileSync(program, change(found[0]!));
  const environment = { CAIRN_DIR: cluster.dir };
  return await cairn([], { program, directory, environment, timeoutMs: 30_000 });
}

test('the import example can be run twice, and exits with 1 if a transaction is rejected', async () => {
  const words = 'const invoices';
  for (let times = 0; times < 2; times++) expect(await run(words)).toMatchObject({ exitCode: 0 });
  const rejected = await run(words, (code) => code.replace('pay: 6', 'pay: 7'));
  expect(rejected).toMatchObject({
    exitCode: 1,
    stdout: expect.stringMatching(/different content/),
  });
});

test('the example that follows a channel starts from an empty position file, and saves a block number and hash', async () => {
  writeFileSync(join(directory, 'position.json'), '');
  await cluster.run(['submit', '-c', 'mychannel', '{"pay":5}']);
  const once = (code: string) =>
    code.replace('console.log(number', 'stop.abort(), console.log(number');
  const { exitCode, stdout, stderr } = await run('position.json', once);
  expect([exitCode, stderr]).toEqual([0, '']);
  expect(stdout).toMatch(/^\d+ .*pay/);
  const position = JSON.parse(readFileSync(join(directory, 'position.json'), 'utf8'));
  expect(position).toEqual({ number: expect.any(Number), hash: expect.any(String) });
  expect(readdirSync(directory)).not.toContain('position.new');
});

test('the proof of a binary payload is printed without "undefined"', async () => {
  const bytes = (code: string) => code.replace("'pay 4 to bob'", 'new Uint8Array([0xff])');
  const { exitCode, stdout } = await run('verifyProof(', bytes);
  expect([exitCode, stdout]).toEqual([0, expect.stringMatching(/^no text: block \d+/)]);
});
