/** `verifyProof` names an author from organizations' files, and reports what ties them to the ledger. */
import {
  asHash,
  encodeBodyTransaction,
  encodeKey,
  fromHex,
  parseTxId,
  proveTransaction,
  signTransaction,
  utf8,
} from '@cairn/ledger';
import { nodeCrypto as crypto } from '@cairn/platform';
import { firstVoters, ModelChannel, signerOf } from '@cairn/test/support/model-channel';
import { expect, test } from 'vitest';
import { verifyProof } from '../../src/verification.ts';
import { organizationFile } from '../support/organization-file.ts';

const shop = signerOf(10);
const key = encodeKey(shop.publicKey);
const writers = [{ kind: 'user', name: 'acme-shop', key } as const];
const acme = organizationFile('acme', writers, [signerOf(2)]);

const channel = new ModelChannel(firstVoters, 'mychannel', [], 'acme-');
const unsigned = { id: parseTxId('payment-17'), payload: utf8('pay 5') };
const signed = signTransaction(crypto, shop, asHash(fromHex(channel.channelId)), unsigned);
const transactions = {
  signed,
  forged: { ...signed, id: parseTxId('payment-18') },
  unsigned: { ...unsigned, id: parseTxId('payment-19') },
};
channel.append(...Object.values(transactions).map((each) => encodeBodyTransaction(each)));

function verify(kind: keyof typeof transactions, organizations?: readonly string[]) {
  const source = { crypto, read: channel.read, checkpoint: channel.checkpoint() };
  const index = Object.keys(transactions).indexOf(kind);
  const proof = proveTransaction(source, channel.blocks.at(-1)!, index, []);
  return verifyProof(proof, { genesis: channel.genesis, ...(organizations && { organizations }) });
}

test('the result names the writer, and the orderer that endorses its file', () => {
  expect(verify('signed', [acme]).writer).toEqual({
    name: 'acme-shop',
    organization: 'acme',
    key,
    retiredAtMs: null,
    fingerprint: expect.stringMatching(/^([0-9a-f]{4} ){7}[0-9a-f]{4}$/),
    endorsedBy: { orderer: 'acme-2', block: 0 },
  });
  expect(verify('signed')).not.toHaveProperty('writer');
});

test("a file that another ledger's orderer endorses is not tied to this ledger", () => {
  const namesake = organizationFile('acme', writers, [signerOf(2, 1)]);
  expect(verify('signed', [namesake]).writer).toMatchObject({ key, endorsedBy: null });
});

test('a forged, missing or unlisted author has no writer', () => {
  expect(verify('forged', [acme])).toMatchObject({ author: null, writer: null });
  expect(verify('unsigned', [acme])).toMatchObject({ author: null, writer: null });
  for (const files of [[], [organizationFile('acme', [])], ['administrator: UOLD\n']]) {
    expect(verify('signed', files)).toMatchObject({ author: key, writer: null });
  }
});

test('an edited or conflicting file is not reported as a false proof', () => {
  const rival = organizationFile('globex', [{ kind: 'user', name: 'globex-shop', key }]);
  expect(() => verify('signed', [rival, acme.replace('acme-shop', 'acme-boss')])).toThrow(
    /^Organization file 2 of 2 is not valid/,
  );
  expect(() => verify('signed', [acme, rival])).toThrow(/^The organizations' files conflict/);
  expect(() => verify('signed', ['acme.yaml'])).toThrow(/the text of each file/);
});
