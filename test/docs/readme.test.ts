import { mkdirSync, readFileSync, symlinkSync } from 'node:fs';
import { join } from 'node:path';
import {
  asHash,
  type BlockNumber,
  blockHash,
  encodeHeader,
  encodeTransaction,
  fromHex,
  leafHash,
  parseTxId,
  toHex,
  utf8,
} from '@cairn/ledger';
import { nodeCrypto } from '@cairn/platform';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { startCluster, type TestCluster } from '../support/cluster.ts';
import { cairnHere } from '../support/command.ts';
import { checkout } from './checkout.ts';
import { transcriptIn, withoutWhatChanges, wordsOf } from './transcript.ts';

/** The audit guide continues where the README ends. */
const steps = ['README.md', 'docs/guides/audit.md'].flatMap((page) =>
  transcriptIn(readFileSync(join(checkout, page), 'utf8')),
);

describe("the README's transcript", () => {
  let cluster: TestCluster;
  const before = process.cwd();
  beforeAll(async () => {
    cluster = await startCluster();
    const reader = join(cluster.directory, 'reader');
    mkdirSync(reader);
    symlinkSync(cluster.directory, join(reader, '.cairn'));
    process.chdir(reader);
    // A reader has run `npm start`, whose tour creates block 1, so create that block here too.
    await cairnHere(['submit', '-c', 'mychannel', 'the tour']);
  });
  afterAll(async () => {
    process.chdir(before);
    await cluster?.close();
  });

  test('has commands', () => {
    expect(steps.length).toBeGreaterThan(3);
  });

  test('matches the output of a new cluster, command by command', {
    timeout: 120_000,
  }, async () => {
    for (const { command, words, output } of steps) {
      // Otherwise, blocks in flight would show as "1 behind".
      await cluster.settled();
      const { stdout, stderr } = await cairnHere(words);
      expect(withoutWhatChanges(stdout + stderr), command).toBe(withoutWhatChanges(output));
    }
  });
});

test('the block in the README matches the hash that is printed with it', () => {
  const { output } = steps.find(({ words }) => words[0] === 'fetch')!;
  const field = (name: string): string => new RegExp(`^${name} +(.+)$`, 'm').exec(output)![1]!;
  const hashIn = (name: string) => asHash(fromHex(field(name)));
  const [, id = '', payload = ''] = /^0 {2}(\S+) {2}(.+)$/m.exec(output)!;
  const transaction = encodeTransaction({ id: parseTxId(id), payload: utf8(payload) });
  expect(toHex(leafHash(nodeCrypto, transaction))).toBe(field('root'));
  const [count, bodyBytes] = field('transactions').match(/\d+/g)!.map(Number);
  const header = encodeHeader({
    kind: 'data',
    channelId: hashIn('channel id'),
    number: Number(/^Block (\d+)/.exec(output)![1]) as BlockNumber,
    previousHash: hashIn('previous'),
    transactionsRoot: hashIn('root'),
    transactionCount: count!,
    bodyBytes: bodyBytes!,
    timestampMs: Date.parse(field('time')),
    term: Number(field('term')),
    proposer: Number(field('proposer').replace('orderer', '')),
    configNumber: Number(field('configuration').replace('block ', '')) as BlockNumber,
  });
  expect(toHex(blockHash(nodeCrypto, header))).toBe(field('hash'));
});

test("a transcript's command is split into words as a shell would split it", () => {
  expect(wordsOf("cairn submit -c a 'two words' ''")).toEqual([
    ...['cairn', 'submit', '-c', 'a', 'two words', ''],
  ]);
});
