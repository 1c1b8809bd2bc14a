/** Runs the step-by-step guides verbatim on one cluster. */
import { execFile, spawnSync } from 'node:child_process';
import { cpSync, mkdirSync, readFileSync, symlinkSync, writeFileSync } from 'node:fs';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { delimiter, dirname, join } from 'node:path';
import { buffer } from 'node:stream/consumers';
import { promisify } from 'node:util';
import { transformSync } from 'rolldown/utils';
import { afterAll, beforeAll, describe, expect, onTestFinished, test } from 'vitest';
import { type LocalCluster, startLocalCluster } from '../cli/support.ts';
import { readCompleteLines } from '../support/complete-lines.ts';
import { startGuarded } from '../support/guarded-process.ts';
import { until } from '../support/until.ts';
import { checkout } from './checkout.ts';
import { transcriptIn, withoutWhatChanges } from './transcript.ts';

let cluster: LocalCluster;
let project: string;

beforeAll(async () => {
  cluster = await startLocalCluster(1);
  project = dirname(cluster.dir);
  const bin = join(project, 'bin');
  mkdirSync(bin);
  symlinkSync(join(checkout, 'packages', 'cli', 'bin', 'cairn.js'), join(bin, 'cairn'));
  symlinkSync(join(checkout, 'node_modules'), join(project, 'node_modules'));
}, 90_000);

afterAll(() => cluster?.close(), 60_000);

/** Runs a program in the cluster's directory, without the developer's own settings. */
function outputOf(program: string, ...words: readonly string[]) {
  const others = Object.entries(process.env).filter(([name]) => !/^(CAIRN_|NATS_)/.test(name));
  const path = [join(project, 'bin'), process.env.PATH].join(delimiter);
  const env = { ...Object.fromEntries(others), PATH: path };
  return promisify(execFile)(program, words, { cwd: project, env });
}

const run = async (program: string, ...words: readonly string[]): Promise<string> =>
  (await outputOf(program, ...words)).stdout;

const pageAt = (name: string): string => readFileSync(join(checkout, 'docs', name), 'utf8');

const fencesIn = (page: string, language: string): string[] =>
  [...page.matchAll(new RegExp(`^\`\`\`${language}\\n(.*?)^\`\`\``, 'gms'))].map(
    ([, code = '']) => code,
  );

/** Runs a page's programs in order, and returns their output. A follower is stopped with Ctrl-C. */
async function programsOf(page: string): Promise<string[]> {
  const outputs: string[] = [];
  for (const [at, code] of fencesIn(page, 'ts').entries()) {
    const file = join(project, `program-${at}.mjs`);
    const here = code
      .replace('nats://127.0.0.1:4222', cluster.clusterJson().nats)
      .replace(", 'orderer2', 'orderer3'", '');
    writeFileSync(file, transformSync('program.ts', here).code);
    const running = outputOf(process.execPath, file);
    if (code.includes('SIGINT'))
      running.child.stdout?.once('data', () => running.child.kill('SIGINT'));
    outputs.push((await running).stdout);
  }
  return outputs;
}

const hasAge = spawnSync('age', ['--version']).status === 0 && spawnSync('jq', ['-V']).status === 0;
if (!hasAge)
  process.stderr.write('SKIPPED: the commands of docs/guides/personal-data.md need age and jq\n');

describe('docs/guides/personal-data.md', () => {
  const page = pageAt('guides/personal-data.md');

  test.skipIf(!hasAge)('has commands that decrypt the payload that they submitted', async () => {
    const commands = fencesIn(page, 'sh').find((each) => each.includes('age-keygen')) ?? '';
    expect(await run('bash', '-ec', commands)).toMatch(/\n\{"pay":5\}\n$/);
  });
});

const genesis = '.cairn/channels/mychannel.genesis';

test.each([
  ['over HTTP', () => ['--from', cluster.clusterJson().orderers[0]!.http]],
  ['with a login for NATS that cannot submit', () => ['--user', 'auditor']],
])('docs/guides/audit.md adds the signature of a witness that reads %s', async (_, connection) => {
  const access = connection();
  if (access.includes('auditor')) await run('cairn', 'user', 'add', 'auditor', '--read-only');
  const outputFile = join(project, `witness${access[0]}.log`);
  const words = ['witness', '--genesis', genesis, ...access, '--json'];
  const witness = await startGuarded({
    command: '/bin/sh',
    parameters: [
      ...['-c', 'cd "$0" && exec "$@"', project, process.execPath, join(project, 'bin', 'cairn')],
      ...[...words, '--name', 'witness.example/ledger', '--port', '0', '--interval-ms', '500'],
    ],
    outputFile,
  });
  const { vkey, url } = await until(
    'the witness serves',
    () => {
      if (!witness.isRunning()) throw new Error(witness.output());
      const line = readCompleteLines(outputFile).find((each) =>
        each.startsWith('{"event":"started"'),
      );
      return line !== undefined && JSON.parse(line);
    },
    60_000,
  );
  const out = 'witnessed.tlog-proof';
  await run('cairn', 'submit', '-c', 'mychannel', '--id', 'payment-17', 'pay 5 to alice');
  await run('cairn', 'prove', 'payment-17', '-c', 'mychannel', '--witness', url, '--out', out);
  const checked = ['--genesis', genesis, '--witnesses', vkey];
  const verified = await run('cairn', 'verify', '--proof', out, ...checked);
  expect(verified).toContain('signed by   orderer1, witness.example/ledger');
  witness.signal('SIGTERM');
  expect(await witness.ended).toBe(0);
});

const hasOpenssl = spawnSync('openssl', ['version']).status === 0;
if (!hasOpenssl) process.stderr.write('SKIPPED: the timestamp in audit.md needs openssl\n');

test.skipIf(!hasOpenssl)('docs/guides/audit.md gets and verifies a timestamp', async () => {
  const openssl = (words: string) => run('openssl', ...words.split(' '));
  const settings = 'serial=tsa.serial\nsigner_digest=sha256\ndigests=sha256\ndefault_policy=1.2.3';
  writeFileSync(join(project, 'tsa.cnf'), `[tsa]\n${settings}\n`);
  writeFileSync(join(project, 'payment-17.tlog-proof'), 'a proof');
  await openssl(
    'req -x509 -newkey rsa:2048 -nodes -subj /CN=tsa -keyout tsa.key -out authority.pem -addext extendedKeyUsage=critical,timeStamping',
  );
  const authority = createServer(async (request, response) => {
    writeFileSync(join(project, 'query'), await buffer(request));
    await openssl(
      'ts -reply -config tsa.cnf -section tsa -queryfile query -signer authority.pem -inkey tsa.key -out reply',
    );
    response.end(readFileSync(join(project, 'reply')));
  });
  await new Promise<void>((resolve) => authority.listen(0, '127.0.0.1', resolve));
  onTestFinished(() => void authority.close());
  const url = `http://127.0.0.1:${(authority.address() as AddressInfo).port}`;
  const commands = fencesIn(pageAt('guides/audit.md'), 'sh').find((each) => /TSA_URL/.test(each));
  expect(await run('bash', '-ec', `TSA_URL=${url}\n${commands}`)).toContain('Verification: OK');
});

test("every program in the client library's README runs as printed", async () => {
  const page = readFileSync(join(checkout, 'packages', 'client', 'README.md'), 'utf8');
  const outputs = await programsOf(page);
  expect(outputs).toEqual([
    expect.stringMatching(/^height \d+\n$/),
    expect.stringMatching(/^block \d+, Unix time \d+ ms\ncommitted\n$/),
    expect.stringMatching(/^account-7@2 \d{4}-\S+Z\n$/),
    'sale-1 seat 1\nsale-2 seat 2\nsale-3 sold out\n',
    expect.stringMatching(/^transfer-1 is in block (\d+)\ntreasury@1 .* \1\nsavings@1 .* \1\n$/),
    expect.stringMatching(/^invoice-a-17 is in block \d+\ninvoice-a-18 is in block \d+\n$/),
    expect.stringMatching(/^\S+Z payment-19 pay 5 to alice$/m),
    expect.stringMatching(/^exported block 0\n(exported block \d+\n)+The .*\.\n$/),
    expect.stringMatching(/^account-7 1 \{ eventId: 'deposit-1', amount: 100 \}\n/),
    expect.stringMatching(/^\d+ account-7@1 \{ eventId: 'deposit-1', amount: 100 \}\n/m),
    expect.stringMatching(/^followed to block \d+\n$/),
    expect.stringMatching(/^pay 4 to bob: block \d+, signed by 1 voters\n$/),
    expect.stringMatching(/^ledger_calls_queued 0$/m),
    expect.stringMatching(/^acme is healthy, and has 2 blocks$/m),
    'block 1, duplicate: true\n',
  ]);
}, 180_000);

describe('docs/guides/writers.md', () => {
  const page = pageAt('guides/writers.md');
  const steps = transcriptIn(page);
  const comparable = (text: string): string =>
    withoutWhatChanges(text)
      .replaceAll(cluster.dir, '/srv/pay/.cairn')
      .replaceAll(' --dir /srv/pay/.cairn', '')
      .replace(/\bU[A-Z2-7]{55}\b/g, 'UBILLING')
      .replace(/of block \d+/, 'of block 2');

  test('has commands that print what the page shows, and a program that submits as a writer', async () => {
    onTestFinished(
      async () => void (await run('cairn', 'writer', 'remove', 'all', '-c', 'mychannel')),
    );
    expect(steps.length).toBe(4);
    for (const { command, words, output } of steps) {
      const { stdout, stderr } = await cluster.run(words);
      expect(comparable(stdout + stderr), command).toBe(comparable(output));
    }
    expect(await programsOf(page)).toEqual(['']);
  });

  test('quotes a reader whose own tests pass', async () => {
    const folder = join(project, 'shared-accounts');
    cpSync(join(checkout, 'docs/examples/shared-accounts'), folder, { recursive: true });
    writeFileSync(join(folder, 'package.json'), '{ "type": "module" }');
    const source = readFileSync(join(folder, 'balances.js'), 'utf8');
    for (const part of fencesIn(page, 'js')[0]!.split('// ...\n')) expect(source).toContain(part);
    const tests = join(folder, 'balances.test.js');
    const report = await run(process.execPath, '--test', '--test-reporter=tap', tests);
    expect(report).toMatch(/^# pass [1-9]\d*\n# fail 0$/m);
  });
});
