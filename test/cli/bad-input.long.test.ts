/** Whatever a user passes to a command or a route, the result is never an internal error. */
import { mkdirSync, symlinkSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { cairnHere } from '../support/command.ts';
import { type LocalCluster, startLocalCluster } from './support.ts';

let cluster: LocalCluster;
let folder: string;

const contents: Readonly<Record<string, string | Buffer>> = {
  empty: '',
  binary: Buffer.from([1, 0, 255, 254, 0, 128]),
  text: 'hello\n',
  null: 'null',
  array: '[1]',
  object: '{}',
  truncated: '{"a":"b',
  mixed: '{"a":1}\n{a}\n',
  nested: `${'['.repeat(20_000)}${']'.repeat(20_000)}`,
  alias: 'channel: *.example.com\n',
  circular: 'channel: &a [*a]\n',
  pem: '-----BEGIN CERTIFICATE-----\nAAAA\n-----END CERTIFICATE-----\n',
  seed: `SU${'A'.repeat(56)}\n`,
  creds: `-----BEGIN NATS USER JWT-----\na.b.c\n------END NATS USER JWT------\n-----BEGIN USER NKEY SEED-----\nSU${'A'.repeat(56)}\n------END USER NKEY SEED------\n`,
};

const otherPaths = ['directory', 'missing/file', 'text/below', 'loop', 'x'.repeat(300)];
const words = ['', ' ', '%', '(', '*', 'a b', 'é\u200b', '-1', '1e99', '__proto__', 'constructor'];

beforeAll(async () => {
  cluster = await startLocalCluster(1);
  folder = join(cluster.dir, '..', 'input');
  mkdirSync(join(folder, 'directory'), { recursive: true });
  symlinkSync('loop', join(folder, 'loop'));
  for (const [name, content] of Object.entries(contents)) {
    writeFileSync(join(folder, name), content, { mode: 0o600 });
  }
  await cluster.run(['submit', '-c', 'mychannel', '--id', 'known', 'x']);
  await cluster.run(['fetch', '0', '-c', 'mychannel', '--out', join(folder, 'genesis')]);
  await cluster.run(['prove', 'known', '-c', 'mychannel', '--out', join(folder, 'proof')]);
}, 90_000);
afterAll(() => cluster?.close(), 60_000);

/** Runs the command once for each value of `{}`, and returns the internal errors. */
async function internalErrorsOf(template: string, values: readonly string[]): Promise<string[]> {
  const errors: string[] = [];
  for (const value of values) {
    const command = template
      .split(' ')
      .map((word) => word.replace(/^@/, `${folder}/`).replace('{}', () => value));
    const signal = AbortSignal.timeout(5_000);
    const { stderr } = await cairnHere([...command, '--dir', cluster.dir], { signal });
    if (stderr.includes('internal error')) errors.push(`${value.slice(0, 20)}: ${stderr}`);
  }
  return errors;
}

test.each([
  'submit -c mychannel --dry-run --lines @{}',
  'submit -c mychannel --dry-run --id-column a --lines @{}',
  'submit -c mychannel --dry-run --id-column a --records lines --lines @{}',
  'submit -c mychannel --dry-run --records json --lines @{}',
  'submit -c mychannel x --author @{}',
  'submit -c mychannel @{}',
  'fetch 0 -c mychannel --creds @{}',
  'fetch 0 -c mychannel --nkey @{}',
  'fetch 0 -c mychannel --tls-cert-file @{} --tls-key-file @{}',
  'fetch 0 -c mychannel --out @{}/x/y',
  'prove known -c mychannel --state @{}',
  'verify -c mychannel --genesis @{}',
  'verify -c mychannel --receipt @{}',
  'verify --data @{}',
  'verify --genesis @genesis --proof @{}',
  'verify --genesis @genesis --evidence @{}',
  'verify --genesis @genesis --archive @{}',
  'verify --genesis @genesis --proof @proof --state @{}',
  'verify --genesis @genesis --proof @proof --witnesses @{}',
  'config print --config @{}',
  'orderer restore @{} --to @restored',
  'orderer accept-log-loss @{}',
  'orderer downgrade @{}',
  'channel create --dry-run -f @{}',
  'channel config diff -c mychannel -f @{}',
  'channel config sign -f @{}',
  'channel config set batch.maxTransactions=7 -c mychannel --dry-run --sign-with @{}',
  'writer add @{} -c mychannel --dry-run',
  'archive -c mychannel --once --to @{}/x',
])('cairn %s has no internal error with any file', async (template) => {
  expect(await internalErrorsOf(template, [...Object.keys(contents), ...otherPaths])).toEqual([]);
});

test.each([
  'logs {}',
  'explain {}',
  'submit -c {} x',
  'submit -c mychannel --id {} x',
  'submit -c mychannel --author {} x',
  'submit -c mychannel --dry-run --lines @object --id-column {}',
  'fetch {} -c mychannel',
  'fetch 0 -c mychannel --orderer {} --timeout-ms 200',
  'fetch 0 -c mychannel --inbox-prefix {} --timeout-ms 200',
  'fetch 0 -c mychannel --context {}',
  'follow -c mychannel --since {}',
  'prove {} -c mychannel --timeout-ms 200',
  'verify --genesis @genesis --proof @proof --witnesses {}',
  'config print {}',
  'channel config set {} -c mychannel --dry-run',
  'member add {} -c mychannel --dry-run --timeout-ms 200',
  'admin add {} -c mychannel --dry-run',
  'user remove {}',
])('cairn %s has no internal error with any argument', async (template) => {
  expect(await internalErrorsOf(template, words)).toEqual([]);
});

test('no password or port in a NATS address causes an internal error', async () => {
  const { host } = new URL(cluster.clusterJson().nats);
  const addresses = [
    ...['50%', '%zz', 'a#b', 'a?b', 'a@b', 'a:b', '['].map((word) => `nats://me:${word}@${host}`),
    ...[`${host}99999`, `${host}x`, `${host}:1`, `[${host}`],
  ];
  for (const command of ['fetch 0 -c mychannel', 'status']) {
    const template = `${command} --timeout-ms 200 --server {}`;
    expect(await internalErrorsOf(template, addresses)).toEqual([]);
  }
});

interface Operation {
  readonly parameters?: readonly { readonly name: string; readonly in: string }[];
}

test('no value of any route parameter causes an internal error', async () => {
  const base = cluster.clusterJson().orderers[0]!.http;
  const { paths } = (await (await fetch(`${base}/openapi.json`)).json()) as {
    paths: Record<string, Record<string, Operation>>;
  };
  const values = [...words.map(encodeURIComponent), '%', '%ff', '%00', '"', '9'.repeat(400)];
  const statuses = new Map<string, number>();
  for (const [path, operations] of Object.entries(paths)) {
    for (const [method, { parameters = [] }] of Object.entries(operations)) {
      for (const [{ name, in: place }, value] of parameters.flatMap((parameter) =>
        values.map((each) => [parameter, each] as const),
      )) {
        const filled = path.replace(/\{(\w+)\}/g, (_, key) =>
          place === 'path' && key === name ? value : key === 'channel' ? 'mychannel' : '0',
        );
        const url = `${base}${filled}${place === 'query' ? `?${name}=${value}` : ''}`;
        const headers = { 'Cairn-Wait-Ms': '0', ...(place === 'header' && { [name]: value }) };
        const response = await fetch(url, {
          method,
          headers,
          body: method === 'post' ? 'x' : null,
        });
        await response.body?.cancel();
        statuses.set(`${method} ${path} ${name}=${value}`, response.status);
      }
    }
  }
  expect(statuses.size).toBeGreaterThan(500);
  expect([...statuses].filter(([, status]) => status === 500)).toEqual([]);
}, 120_000);
