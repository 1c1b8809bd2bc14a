/** Evidence identifies the keys that signed a contradiction, and never implicates honest keys. */
import {
  blockConsistency,
  encodeKey,
  type Fork,
  formatFork,
  formatTwoBlocks,
  judgeEvidence,
  orThrow,
  treeRoot,
} from '@cairn/ledger';
import { ModelChannel, signerOf, signerOfNode } from '@cairn/test/support/model-channel';
import { describe, expect, test } from 'vitest';
import { expectReturned } from '../expect-code.ts';
import { crypto } from '../sample.ts';

/** Two histories of one channel that diverge at block 10. */
const [left, right] = [new ModelChannel(), new ModelChannel()];
for (const channel of [left, right]) channel.grow(9);
left.grow(5);
right.grow(12, 'another');
const { nodes } = left.config;

const cosigners = nodes.map((node) => ({
  name: `cairn/${node.name}`,
  verifier: crypto.createVerifier(signerOfNode(node).publicKey),
}));

function forkAt(firstSize: number, secondSize: number): Fork {
  return {
    cosigners,
    first: left.checkpoint({ size: firstSize, by: [nodes[0]!, nodes[1]!] }),
    second: right.checkpoint({ size: secondSize, by: [nodes[1]!, nodes[2]!] }),
    otherRoot: treeRoot(crypto, right.read, firstSize),
    consistency: blockConsistency(crypto, right.read, firstSize, secondSize),
  };
}

const signatory = (id: number) => ({
  name: `cairn/orderer${id}`,
  key: encodeKey(signerOf(id).publicKey),
});

describe('two checkpoints of different histories', () => {
  test.each([
    [15, 22],
    [12, 12],
    [15, 15],
  ])('with %i and %i blocks identify the voter that signed both', (firstSize, secondSize) => {
    const evidence = formatFork(crypto, forkAt(firstSize, secondSize));
    const result = orThrow(judgeEvidence(crypto, evidence));
    expect(result).toMatchObject({ kind: 'fork', height: firstSize });
    expect(result.liars).toEqual([signatory(2)]);
    expect(result.others).toEqual([signatory(1), signatory(3)]);
    expect(judgeEvidence(crypto, evidence.replaceAll('\n', '\r\n'))).toEqual(result);
  });

  test('prove nothing if they are consistent, or were tampered with', () => {
    const fork = forkAt(15, 22);
    const rejected: Fork[] = [
      forkAt(10, 22),
      { ...fork, otherRoot: treeRoot(crypto, right.read, 14) },
      { ...fork, consistency: fork.consistency.slice(1) },
      { ...fork, cosigners: cosigners.slice(0, 1) },
      { ...fork, cosigners: [] },
    ];
    for (const each of rejected) {
      expectReturned(judgeEvidence(crypto, formatFork(crypto, each)), 'BAD_EVIDENCE');
    }
    const evidence = formatFork(crypto, fork);
    expectReturned(judgeEvidence(crypto, evidence.replace('\n22\n', '\n9\n')), 'BAD_EVIDENCE');
    expectReturned(judgeEvidence(crypto, evidence.slice(0, -200)), 'BAD_NOTE');
    expectReturned(judgeEvidence(crypto, ''), 'BAD_EVIDENCE');
  });
});

describe('two blocks with the same number', () => {
  const [one, other] = [left.blocks[10]!, right.blocks[10]!];
  const validate = (a: Uint8Array, b: Uint8Array, cosigner = cosigners[0]!) =>
    judgeEvidence(crypto, formatTwoBlocks(crypto, cosigner, [a, b]));

  test('in the same term identify the orderer that signed both', () => {
    const result = orThrow(validate(one.bytes, other.bytes));
    expect(result).toMatchObject({ kind: 'blocks', height: 11, liars: [signatory(1)] });
  });

  test('prove nothing if they are identical, at different heights, or signed by another key', () => {
    expectReturned(validate(one.bytes, one.bytes), 'BAD_EVIDENCE');
    expectReturned(validate(one.bytes, right.blocks[11]!.bytes), 'BAD_EVIDENCE');
    expectReturned(validate(one.bytes, other.bytes, cosigners[1]), 'BAD_EVIDENCE');
  });
});
