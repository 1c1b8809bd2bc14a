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
    ([name]) => !/^(CAIRN_|NATS_URL|npm_|NODE_(?!EXTRA_CA_CERTS))/.test(name),
  );
  const npm = { npm_config_prefer_offline: 'true', npm_config_audit: 'false' };
  const env = { ...Object.fromEntries(kept), ...npm };
  return (await promisify(execFile)('bash', ['-ec', script], { cwd: project, env })).stdout;
}

beforeAll(async () => {
  directory = makeGuardedDirectory('cairn-tutorial-', { hasDetached: true });
  project = join(directory.path, 'wallet');
  mkdirSync(project);
  await shell(`node '${join(checkout, 'tools/release/pack.js')}' --built --to .`);
  // A reader stays in one terminal, so an exported variable also applies to the later steps.
  let exported = '';
  for (const [, language, text = ''] of fencesIn('docs/tutorial.md')) {
    if (language === 'sh') output += await shell(exported + text);
    else if (language === 'js') writeFileSync(join(project, /^\/\/ (\S+)/.exec(text)![1]!), text);
    if (language === 'sh') exported += text.match(/^export .*\n/gm)?.join('') ?? '';
  }
}, 280_000);
afterAll(() => directory?.remove());

test('the unit tests pass', () => {
  expect(output).toMatch(/ pass 4\n. fail 0\n/);
});

test('the wallet has at most 50 lines', () => {
  expect(readFileSync(join(project, 'wallet.js'), 'utf8').split('\n').length).toBeLessThanOrEqual(
    50,
  );
});

test('the wallet prints the outcomes and the statement that the tutorial shows', () => {
  const [, , shown = ''] = fencesIn('docs/tutorial.md').find(
    ([, language]) => language === 'text',
  )!;
  const withoutDates = (text: string) => text.replace(/\d{4}-\d\d(-\d\d)?/g, 'DATE');
  expect(withoutDates(output)).toContain(withoutDates(shown));
});

test('a payment is found by its id, and proved offline', () => {
  expect(output).toContain('"amount":500,"status":"declined"}');
  expect(output).toMatch(
    /^ +2 .* block \d+ +\{"payment":"payment-17","amount":-30,"balance":70\}$/m,
  );
  expect(output).toMatch(
    /payload +\{"from":"account-7","to":"account-9","amount":30,"status":"paid"\}/,
  );
});

test('a later statement opens with the balance, and concurrent payments share a block', async () => {
  const code = `import { startTestLedger } from '@cairn/testing';
import { EXTERNAL, pay, statement } from './wallet.js';
const ledger = await startTestLedger();
const deposit = { id: 'deposit-1', from: EXTERNAL, to: 'account-7', amount: 100 };
await pay(ledger.channel, deposit);
console.log(await statement(ledger.channel, 'account-7', '2999-12'));
const height = await ledger.channel.height();
const payments = ['a', 'b', 'c'].map((id) => ({ id, from: 'account-7', to: 'shop', amount: 40 }));
const results = await Promise.all(payments.map((payment) => pay(ledger.channel, payment)));
console.log(\`\${results} in \${(await ledger.channel.height()) - height} block\`);
await ledger.close();`;
  writeFileSync(join(project, 'later.js'), code);
  expect(await shell('node later.js')).toMatch(
    /^account-7, 2999-12, opening balance 100\npaid,paid,declined in 1 block\n$/,
  );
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
