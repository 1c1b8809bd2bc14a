/** Generates valid and invalid evidence. Each invalid vector is named after its defect. */
import {
  blockConsistency,
  cosignerName,
  type Fork,
  formatFork,
  formatTwoBlocks,
  toHex,
  treeRoot,
} from '@cairn/ledger';
import { nodeCrypto as crypto } from '@cairn/platform';
import { firstVoters, ModelChannel, signerOf } from '../support/model-channel.ts';
import { certify, damaged, type Ledger, ledgerOf, sourceOf, withSigned } from './ledgers.ts';

const cosignerOf = (id: number) => ({
  name: cosignerName(`orderer${id}`),
  verifier: crypto.createVerifier(signerOf(id).publicKey),
});

function ledgerWith(size: number, note: string, name?: string): Ledger {
  const channel = new ModelChannel(firstVoters, name);
  channel.grow(2);
  channel.grow(size - channel.size, note);
  return ledgerOf(channel);
}

/** Orderers 1 and 2 signed the first checkpoint, and orderers 2 and 3 signed the second. */
function forkOf(one: Ledger, other: Ledger, change: Partial<Fork> = {}): string {
  const { read } = sourceOf(other, firstVoters);
  const [size, otherSize] = [one.blocks.length, other.blocks.length];
  return formatFork(crypto, {
    cosigners: [1, 2, 3].map(cosignerOf),
    first: certify(one, firstVoters.slice(0, 2)),
    second: certify(other, firstVoters.slice(1)),
    otherRoot: treeRoot(crypto, read, size),
    consistency: size === otherSize ? [] : blockConsistency(crypto, read, size, otherSize),
    ...change,
  });
}

const history = ledgerWith(5, '');
const other = ledgerWith(5, ' and more');
const longer = ledgerWith(7, ' and more');
const payments = ledgerWith(5, '', 'payments');

const bytesAt = ({ blocks }: Ledger, number: number): Uint8Array => blocks[number]!.bytes;
const two = (one: Uint8Array, second: Uint8Array, signer = 1): string =>
  formatTwoBlocks(crypto, cosignerOf(signer), [one, second]);
const [left, right] = [bytesAt(history, 3), bytesAt(other, 3)];
const unsigned = right.map((byte, at) => (at === 142 ? byte ^ 1 : byte));

const trueEvidence = {
  'two checkpoints of one size': forkOf(history, other),
  'two checkpoints, the second of more blocks': forkOf(history, longer),
  'two blocks of one number': two(left, right),
} as const;

const falseEvidence = {
  'one history': forkOf(history, history),
  'a history and its continuation': forkOf(ledgerWith(5, ' and more'), longer),
  'checkpoints of two channels': forkOf(history, payments),
  'another root': forkOf(history, longer, { otherRoot: certify(history, firstVoters).root }),
  'another path between the trees': forkOf(history, longer, { consistency: [] }),
  'a false signature': forkOf(history, other, {
    second: withSigned(certify(other, firstVoters.slice(1)), (line) => ({
      ...line,
      signature: damaged(line.signature),
    })),
  }),
  'a block and itself': two(left, left),
  'blocks of two numbers': two(left, bytesAt(other, 4)),
  'blocks of two channels': two(left, bytesAt(payments, 3)),
  'blocks that another key signed': two(left, right, 2),
  'a block with a false signature': two(left, unsigned),
  'another first line': forkOf(history, other).replace('@v1', '@v2'),
  'the end cut off': forkOf(history, other).slice(0, -30),
} as const;

export const evidenceVectors = () => ({
  about: 'Evidence (.evidence) about the channel with this block 0, true and false.',
  genesis: toHex(bytesAt(history, 0)),
  evidence: [
    ...Object.entries(trueEvidence).map(([name, text]) => ({ name, isTrue: true, text })),
    ...Object.entries(falseEvidence).map(([name, text]) => ({ name, isTrue: false, text })),
  ],
});
