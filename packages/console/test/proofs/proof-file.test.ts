/** Proof files as users save them, and files that are not proofs. */
import { LightClient } from '@cairn/client/verification';
import {
  cosign,
  nobleCrypto as crypto,
  formatNoteKey,
  noteSignatureOf,
  proveHeader,
  proveTransaction,
  signatureTypes,
} from '@cairn/ledger';
import { firstVoters, ModelChannel, repliesOf, signerOf } from '@cairn/test/support/model-channel';
import { witnessed } from '@cairn/test/support/witnessed';
import { expect, test } from 'vitest';
import { checkProofFile, genesisIn, kindOf, textIn } from '../../src/proofs/proof-file.ts';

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

test('a proof from another channel names that channel', () => {
  const { channelId } = other;
  const result = judge(Buffer.from(proofIn(other)));
  expect(result).toEqual({
    kind: 'elsewhere',
    why: expect.stringContaining('payments'),
    channelId,
  });
});

test.each([
  ['', 'no proof'],
  ['%PDF-1.7\n%\u00e2\u00e3', 'no proof'],
  [proof.slice(0, proof.length / 2), 'damaged'],
  [proof.replace('extra A', 'extra B'), 'damaged'],
])('the kind of a file that contains %j is identified correctly', (text, kind) => {
  expect(judge(Buffer.from(text)).kind).toBe(kind);
});

test('the proof of a whole block names no transaction', () => {
  const source = { crypto, read: channel.read, checkpoint: channel.checkpoint() };
  const text = proveHeader(source, channel.blocks[2]!);
  expect(judge(Buffer.from(text))).toMatchObject({ kind: 'no proof' });
});

test('a proof signed by only one voter is rejected', () => {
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

test('a proof that only former voters signed is rejected if a newer trusted state is given', async () => {
  const exchanged = new ModelChannel();
  exchanged.grow(4);
  const former = proofIn(exchanged);
  const { genesis } = exchanged;
  exchanged.exchange([
    [4, 0],
    [5, 0],
    [6, 0],
  ]);
  const light = new LightClient({
    genesis,
    crypto,
    now: () => exchanged.timeS * 1000,
    fetch: async (request) => Buffer.from(repliesOf(exchanged)(request) ?? ''),
  });
  await light.update();
  const { state } = light;
  expect(checkProofFile(former, { genesis })).toMatchObject({ kind: 'valid' });
  expect(checkProofFile(former, { genesis, state })).toMatchObject({
    kind: 'false',
    why: expect.stringContaining('Request a new proof'),
  });
  expect(kindOf(Buffer.from(state))).toBe('state');
});

test.each(['hex', 'base64'] as const)('block 0 is recognized in %s', (encoding) => {
  const file = Buffer.from(`${Buffer.from(channel.genesis).toString(encoding)}\r\n`);
  expect(kindOf(file)).toBe('genesis');
  expect(checkProofFile(proof, { genesis: genesisIn(file) }).kind).toBe('valid');
});

test('a damaged block 0, an empty state or a mistyped key is not blamed on the proof', () => {
  const { genesis } = channel;
  expect(checkProofFile(proof, { genesis: genesis.subarray(0, 300) }).kind).toBe('unchecked');
  expect(checkProofFile(proof, { genesis, state: '' }).kind).toBe('unchecked');
  expect(checkProofFile(proof, { genesis, witnesses: ['not-a-key'] }).kind).toBe('unchecked');
});

test("a witness's signature is reported if present, and required if its key is given", () => {
  const [name, signer] = ['witness.example', signerOf(9)];
  const type = signatureTypes.cosignature;
  const witnesses = [formatNoteKey(crypto, { name, type, publicKey: signer.publicKey })];
  const anchors = { genesis: channel.genesis, witnesses };
  expect(checkProofFile(proof, anchors)).toMatchObject({
    why: expect.stringContaining('has not signed'),
    kind: 'false',
  });
  const { keyId, signature } = noteSignatureOf(
    crypto,
    cosign(signer, name, channel.checkpoint(), 1),
  );
  const line = `\u2014 ${name} ${Buffer.concat([keyId, signature]).toString('base64')}\n`;
  expect(checkProofFile(proof + line, anchors)).toMatchObject({ proof: { witnesses: [{ name }] } });
});

test('a policy from Windows is recognized and applied, and its faults are not blamed on the proof', () => {
  const text = `\ufeff# For c2sp.org/tlog-proof@v1\n${witnessed.policy}`.replaceAll('\n', '\r\n');
  const bytes = Buffer.from(text, 'utf16le');
  expect(kindOf(bytes)).toBe('policy');
  const anchors = { genesis: witnessed.genesis, policy: textIn(bytes) };
  expect(checkProofFile(witnessed.proof, anchors).kind).toBe('valid');
  expect(checkProofFile(witnessed.withoutQuorum, anchors).kind).toBe('unwitnessed');
  expect(checkProofFile(witnessed.proof, { ...anchors, policy: '' })).toEqual({
    kind: 'unchecked',
    why: expect.stringMatching(/^The policy is not valid: line 1: /),
  });
});
