/** Tests `cairn submit --atomic` on a real cluster. */
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { startCluster, type TestCluster } from '../support/cluster.ts';
import { commandsIn } from './support.ts';

let cluster: TestCluster;
beforeAll(async () => {
  cluster = await startCluster({ orderers: 1 });
});
afterAll(() => cluster?.close());

const run = (...words: string[]) => commandsIn(cluster.directory).here(...words, '-c', 'mychannel');

function submitFile(content: string | Uint8Array, ...words: string[]) {
  const path = join(cluster.directory, 'batch.json');
  writeFileSync(path, content);
  return run('submit', '--atomic', path, ...words);
}

const transfer = (id: string) =>
  JSON.stringify({
    transactions: [
      { id, text: 'pay 5' },
      { key: 'account-7', after: 0, text: id },
    ],
  });

test('submit --atomic commits a file once, and reports conflicts', async () => {
  const first = await submitFile(transfer('pay-1'));
  expect(first.stdout).toMatch(/pay-1 is transaction 0 .*\n.*account-7@1 is transaction 1 /);
  expect(JSON.parse((await submitFile(transfer('pay-1'), '--json')).stdout).receipts).toMatchObject(
    [
      { id: 'pay-1', duplicate: true },
      { id: 'account-7@1', version: 1, duplicate: true },
    ],
  );
  const lost = await submitFile(transfer('pay-2'), '--json');
  expect(lost.exitCode).toBe(1);
  expect(lost.stderr).toContain('already has account-7@1 (block 1, different payload or author)');
  expect(JSON.parse(lost.stdout).error.conflicts).toMatchObject([{ item: 1, sameBytes: false }]);
  expect((await run('fetch', 'pay-2')).exitCode).toBe(3);
});

test('submit --atomic rejects an invalid file', async () => {
  expect(await submitFile('{"transactions":[{"id":"a","text":"x","afer":1}]}')).toMatchObject({
    exitCode: 1,
    stderr: expect.stringContaining('"afer"'),
  });
});

test('submit --atomic reads UTF-16, and stores the text as UTF-8', async () => {
  const file = '\ufeff{"transactions":\r\n[{"id":"utf-16","text":"5 €"}]}\r\n';
  expect((await submitFile(Buffer.from(file, 'utf16le'))).exitCode).toBe(0);
  expect((await submitFile(file)).stdout).toContain('already ordered');
});

test.each([
  [Buffer.from('{"transactions":[{"id":"é"}]}', 'latin1'), /batch\.json is not UTF-8.*Save it as/],
  ['{"transactions":', /batch\.json is not valid JSON/],
  ['{"transactions":[{"id":"a","text":"x","id":"b","text":"y"}]}', /repeats the field "id"/],
  ['{"transactions":[{"id":"a","key":"k","after":0,"text":"x"}]}', /either "id", or "key" and/],
])('submit --atomic explains why it rejects a file (%#)', async (content, message) => {
  const { exitCode, stderr } = await submitFile(content);
  expect(exitCode).not.toBe(0);
  expect(stderr).toMatch(message);
});

test.each([
  ['payload'],
  ['--id', 'a'],
  ['--lines', '-'],
  ['--key', 'a', '--after', '0'],
  ['--dry-run'],
])('submit --atomic cannot be combined with %s', async (...words) => {
  expect((await submitFile(transfer('pay-3'), ...words)).exitCode).toBe(2);
});
