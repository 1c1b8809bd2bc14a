/** Proof files as people save them, and files that are something else. */
import { LightClient } from '@cairn/client/verification';
import { nobleCrypto as crypto, proveHeader, proveTransaction } from '@cairn/ledger';
import { expect, test } from 'vitest';
import { answersOf, firstVoters, ModelChannel } from '../../../test/support/model-channel.ts';
import { checkProofFile, textIn } from '../src/proof-file.ts';

function proofIn(channel: ModelChannel): string {
  const source = { crypto, read: channel.read, checkpoint: channel.checkpoint() };
  return proveTransaction(source, channel.blocks[2]!, 1, []);
}

const [channel, other] = ['mychannel', 'payments'].map((name) => {
  const made = new ModelChannel(firstVoters, name);
  made.grow(4);
  return made;
}) as [ModelChannel, ModelChannel];
const proof = proofIn(channel);
const judge = (bytes: Uint8Array) => checkProofFile(textIn(bytes), channel);

const windows = proof.replaceAll('\n', '\r\n');
const savedAs: Readonly<Record<string, Buffer>> = {
  'as it is': Buffer.from(proof),
  'by an editor for Windows': Buffer.from(`\ufeff${windows}`),
  'with spaces at the ends of lines': Buffer.from(proof.replaceAll('\n', '  \n')),
  'as UTF-16 by PowerShell': Buffer.from(`\ufeff${windows}`, 'utf16le'),
  'as UTF-16 without a mark': Buffer.from(proof, 'utf16le'),
  'as big-endian UTF-16': Buffer.from(`\ufeff${proof}`, 'utf16le').swap16(),
  'by a DOS command': Buffer.from(`${windows}\x1a`),
};

test.each(Object.entries(savedAs))('a proof that was saved %s is valid', (_, bytes) => {
  expect(judge(bytes)).toMatchObject({ kind: 'valid', proof: { id: 'tx-2-b', block: 2 } });
});

test('a proof of another channel names it', () => {
  const { channelId } = other;
  const verdict = judge(Buffer.from(proofIn(other)));
  expect(verdict).toEqual({ kind: 'elsewhere', channel: 'payments', channelId });
});

test.each([
  ['', 'no proof'],
  ['%PDF-1.7\n%\u00e2\u00e3', 'no proof'],
  [proof.slice(0, proof.length / 2), 'damaged'],
  [proof.replace('extra A', 'extra B'), 'damaged'],
])('%j is called what it is', (text, kind) => {
  expect(judge(Buffer.from(text)).kind).toBe(kind);
});

test('the proof of a whole block is about no transaction', () => {
  const source = { crypto, read: channel.read, checkpoint: channel.checkpoint() };
  const text = proveHeader(source, channel.blocks[2]!);
  expect(judge(Buffer.from(text))).toMatchObject({ kind: 'no proof' });
});

test('a proof that one voter signed proves nothing', () => {
  const [voter] = channel.config.nodes;
  const checkpoint = channel.checkpoint({ by: [voter!] });
  const text = proveTransaction(
    { crypto, read: channel.read, checkpoint },
    channel.blocks[2]!,
    1,
    [],
  );
  const why = expect.stringMatching(/1 of the 3 voters .* signed the checkpoint, but 2 must sign/);
  expect(judge(Buffer.from(text))).toEqual({ kind: 'false', why });
});

test('a proof that only former voters signed is old, once the present ones are known', async () => {
  const exchanged = new ModelChannel();
  exchanged.grow(4);
  const former = proofIn(exchanged);
  const { genesis, channelId } = exchanged;
  exchanged.exchange([
    [4, 0],
    [5, 0],
    [6, 0],
  ]);
  const light = new LightClient({
    genesis,
    crypto,
    now: () => exchanged.timeS * 1000,
    fetch: async (request) => Buffer.from(answersOf(exchanged)(request) ?? ''),
  });
  await light.update();
  const { state } = light;
  expect(checkProofFile(former, { channelId, genesis })).toMatchObject({ kind: 'valid' });
  expect(checkProofFile(former, { channelId, genesis, state })).toMatchObject({
    kind: 'old',
    proof: { id: 'tx-2-b', block: 2 },
  });
});
