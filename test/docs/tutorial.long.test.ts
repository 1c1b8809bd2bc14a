/** Runs docs/tutorial.md as written, in an empty directory, with the packed packages. */
import { execFile } from 'node:child_process';
import { mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { type GuardedDirectory, makeGuardedDirectory } from '../support/guarded-directory.ts';
import { checkout } from './checkout.ts';

const fencesIn = (path: string) => [
  ...readFileSync(join(checkout, path), 'utf8').matchAll(/^```(\w+)\n(.*?)^```$/gms),
];

let directory: GuardedDirectory;
let project: string;
let output = '';

async function shell(script: string): Promise<string> {
  const kept = Object.entries(process.env).filter(
    ([name]) => !/^(CAIRN_|NATS_URL|npm_|NODE_)/.test(name),
  );
  const npm = { npm_config_prefer_offline: 'true', npm_config_audit: 'false' };
  const env = { ...Object.fromEntries(kept), ...npm };
  return (await promisify(execFile)('bash', ['-ec', script], { cwd: project, env })).stdout;
}

beforeAll(async () => {
  directory = makeGuardedDirectory('cairn-tutorial-', { hasDetached: true });
  project = join(directory.path, 'wallet');
  mkdirSync(project);
  await shell(`node '${join(checkout, 'deploy/release/pack.js')}' --built --to .`);
  // A reader stays in one terminal, so an exported variable also applies to the later steps.
  let exported = '';
  for (const [, language, text = ''] of fencesIn('docs/tutorial.md')) {
    if (language === 'sh') output += await shell(exported + text);
    else writeFileSync(join(project, /^\/\/ (\S+)/.exec(text)![1]!), text);
    if (language === 'sh') exported += text.match(/^export .*\n/gm)?.join('') ?? '';
  }
}, 280_000);
afterAll(() => directory?.remove());

test('the unit tests pass', () => {
  expect(output).toMatch(/ pass 3\n. fail 0\n/);
});

test('the wallet runs on a cluster, and its payment is proved offline', () => {
  expect(output).toContain('paid as account-7@2, balance 70\n');
  expect(output).toMatch(/^ +1 .* block \d+ +\{"eventId":"deposit-1","amount":100\}$/m);
  expect(output).toMatch(/payload +\{"eventId":"payment-17","amount":-30\}/);
});

test("the test ledger's README passes its test", async () => {
  const [[, , code = ''] = []] = fencesIn('packages/testing/README.md');
  writeFileSync(join(project, 'readme.js'), code);
  expect(await shell('node --test readme.js')).toMatch(/ pass 1\n/);
});

test("the packed test ledger throws the application's CairnError, and lets the process exit", async () => {
  const code = `const { CairnError } = require('@cairn/client');
require('@cairn/testing').startTestLedger().then((ledger) => {
  ledger.injectUnknownOutcome({ committed: false });
  return ledger.channel.submit('x').catch((error) => console.log(String(error instanceof CairnError)));
});`;
  writeFileSync(join(project, 'unclosed.cjs'), code);
  expect(await shell('node unclosed.cjs')).toBe('true\n');
});
