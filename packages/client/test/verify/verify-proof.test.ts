/** Offline verification names the faulty file: the proof or block 0. */
import {
  buildBlock,
  cosignerName,
  encodeBodyTransaction,
  encodeKey,
  formatFork,
  formatProof,
  formatTwoBlocks,
  orThrow,
  parseProof,
  parseTxId,
  proveTransaction,
  type TransactionContent,
  trustGenesis,
  utf8,
} from '@cairn/ledger';
import { nodeCrypto as crypto } from '@cairn/platform';
import { firstVoters, ModelChannel, signerOf } from '@cairn/test/support/model-channel';
import { describe, expect, test } from 'vitest';
import { LightClient } from '../../src/verify/light-client.ts';
import { verifyEvidence, verifyProof } from '../../src/verify/verify-proof.ts';

test('a corrupt block 0 is not reported as a false proof', () => {
  const channel = new ModelChannel();
  channel.grow(3);
  const source = { crypto, read: channel.read, checkpoint: channel.checkpoint() };
  const proof = proveTransaction(source, channel.blocks.at(-1)!, 0, []);
  const { genesis } = channel;
  expect(verifyProof(proof, { genesis }).block).toBe(channel.size - 1);

  const flipped = Uint8Array.from(genesis, (byte, at) => (at === 300 ? byte ^ 1 : byte));
  for (const damaged of [genesis.subarray(0, 200), flipped, new Uint8Array()]) {
    const options = { genesis: damaged };
    const message = /^The given block 0 is not valid: /;
    expect(() => verifyProof(proof, options)).toThrow(message);
    expect(() => verifyEvidence('', options)).toThrow(message);
    const fetch = () => Promise.reject(new Error('no orderer is asked'));
    expect(() => new LightClient({ ...options, fetch })).toThrow(message);
  }
});

test('a mistyped witness key is not reported as a false proof', () => {
  const channel = new ModelChannel();
  channel.grow(3);
  const source = { crypto, read: channel.read, checkpoint: channel.checkpoint() };
  const proof = proveTransaction(source, channel.blocks.at(-1)!, 0, []);
  const options = { genesis: channel.genesis, witnesses: ['typo'] };
  expect(() => verifyProof(proof, options)).toThrow(/^Invalid argument: witnesses/);
});

test('an edited proof is reported as altered, even if its checksum was recomputed', () => {
  const channel = new ModelChannel();
  channel.grow(3);
  const source = { crypto, read: channel.read, checkpoint: channel.checkpoint() };
  const proof = proveTransaction(source, channel.blocks.at(-1)!, 0, []);
  const parsed = orThrow(parseProof(crypto, proof));
  const content = parsed.content as TransactionContent;
  const transaction = content.transaction!.map((byte, at, { length }) =>
    at === length - 1 ? byte ^ 1 : byte,
  );
  const recomputed = formatProof(crypto, { ...parsed, content: { ...content, transaction } });
  const [checksum, newChecksum] = [proof, recomputed].map((text) => /extra .{8}/.exec(text)![0]);
  const { genesis } = channel;
  for (const edited of [
    recomputed,
    recomputed.replace(newChecksum!, checksum!),
    proof.slice(0, 99),
  ]) {
    expect(() => verifyProof(edited, { genesis })).toThrow(/altered or damaged.*Do not rely on it/);
  }
  expect(() => verifyProof('a letter', { genesis })).toThrow('not a Cairn proof');
});

describe('evidence', () => {
  const [channel, other] = [new ModelChannel(), new ModelChannel()];
  channel.grow(4);
  other.grow(4, 'x');
  const { genesis } = channel;
  const keyOf = (id: number) => signerOf(id).publicKey;
  const [stranger] = new ModelChannel([[9, 0]]).config.nodes;
  const liar = { name: 'cairn/orderer1', verifier: crypto.createVerifier(keyOf(2)) };

  /**
   * Returns two blocks with the same number. The second orderer signs both, but labels its key with
   * the first orderer's name.
   */
  function twoBlocks(id: number): string {
    const { header } = channel.blocks[4]!;
    const blocks = ['a', 'b'].map((payload) => {
      const parts = [encodeBodyTransaction({ id: parseTxId('x'), payload: utf8(payload) })];
      return buildBlock({ crypto, signer: signerOf(id), header, parts }).bytes;
    });
    const cosigner = { ...liar, verifier: crypto.createVerifier(keyOf(id)) };
    return formatTwoBlocks(crypto, cosigner, [blocks[0]!, blocks[1]!]);
  }

  test('names the member that owns the key, not the one that the file claims', () => {
    const evidence = twoBlocks(2);
    const key = encodeKey(keyOf(2));
    const found = (name: string, isMember: boolean | null) => [{ name, key, isMember }];
    expect(verifyEvidence(evidence).liars).toEqual(found('cairn/orderer1', null));
    expect(verifyEvidence(evidence, { genesis }).liars).toEqual(found('cairn/orderer2', true));
  });

  test("counts only if both sides are signed with the channel's keys", () => {
    expect(verifyEvidence(twoBlocks(9)).liars).toHaveLength(1);
    expect(() => verifyEvidence(twoBlocks(9), { genesis })).toThrow(/none of its keys is a known/);
    // One honest checkpoint, and one signed by non-members.
    const first = channel.checkpoint();
    const second = other.checkpoint({ by: [stranger!] });
    const verifier = crypto.createVerifier(keyOf(9));
    const cosigners = [
      ...orThrow(trustGenesis(crypto, genesis)).cosigners,
      { name: cosignerName(stranger!.name), verifier },
    ];
    const fork = { cosigners, first, second, otherRoot: second.root, consistency: [] };
    const evidence = formatFork(crypto, fork);
    expect(verifyEvidence(evidence).others).toHaveLength(4);
    expect(() => verifyEvidence(evidence, { genesis })).toThrow(
      /not signed by any of the listed keys/,
    );
  });

  test('from another channel is rejected, even if both channels have the same orderers', () => {
    const payments = new ModelChannel(firstVoters, 'payments');
    expect(() => verifyEvidence(twoBlocks(2), { genesis: payments.genesis })).toThrow(
      /neither the given block 0/,
    );
  });
});
