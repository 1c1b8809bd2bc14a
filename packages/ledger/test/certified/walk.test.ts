/** Tests which signatures a checkpoint needs, starting from block 0 or from a trusted state. */
import {
  checkProof,
  type LedgerError,
  orThrow,
  proveTransaction,
  type Root,
  type VerifiedProof,
} from '@cairn/ledger';
import { ModelChannel, stateOf, type Voter } from '@cairn/test/support/model-channel';
import { describe, expect, test } from 'vitest';
import { expectReturned } from '../expect-code.ts';
import { crypto } from '../sample.ts';

const voters = (...ids: number[]): Voter[] => ids.map((id) => [id, 0]);

/** Block 1 holds a transaction. All three voters are then replaced, one at a time. */
const channel = new ModelChannel();
channel.grow(2);
const early = stateOf(channel);
for (const ids of [
  [2, 3, 4],
  [3, 4, 5],
  [4, 5, 6],
])
  channel.exchange(voters(...ids));
channel.grow(2);
const late = stateOf(channel);
channel.grow(1);
const { genesis } = channel;
const handovers = channel.handovers.map(({ text }) => text);

interface Given {
  readonly from?: ModelChannel;
  readonly handovers?: readonly string[];
  readonly checkpoint?: ReturnType<ModelChannel['checkpoint']>;
}

function prove({ from = channel, handovers: texts = handovers, checkpoint }: Given): string {
  const source = { crypto, read: from.read, checkpoint: checkpoint ?? from.checkpoint() };
  return proveTransaction(source, from.blocks[1]!, 0, texts);
}

const validate = (proof: string, state?: Root, signatures?: number): VerifiedProof | LedgerError =>
  checkProof(proof, { crypto, genesis, state, signatures });

describe('a proof of a block that is older than the trusted state', () => {
  const unsigned = { ...late.checkpoint!, signatures: late.checkpoint!.signatures.slice(0, 1) };
  const own = prove({ handovers: [], checkpoint: unsigned });

  test("verifies against that state's tree, without proofs of voter changes or a majority of signatures", () => {
    expect(orThrow(validate(own, late))).toMatchObject({
      block: 1,
      height: late.checkpoint!.size,
      restsOn: null,
    });
    expectReturned(validate(own, early), 'TOO_FEW_SIGNATURES');
    expectReturned(validate(own), 'TOO_FEW_SIGNATURES');
  });

  test('needs as many signatures as the reader requires', () => {
    const signed = prove({ handovers: [], checkpoint: late.checkpoint! });
    expect(orThrow(validate(signed, late, 3)).voters).toHaveLength(3);
    expectReturned(validate(own, late, 2), 'TOO_FEW_SIGNATURES');
  });
});

describe('a newer checkpoint', () => {
  test('verifies from every trusted state, given proofs of the voter changes since that state', () => {
    for (const state of [early, late]) expect(orThrow(validate(prove({}), state)).block).toBe(1);
    expect(orThrow(validate(prove({ handovers: [] }), late)).restsOn).toMatchObject({ keys: 2 });
  });

  test('signed only by former voters verifies from block 0, but not from a later state', () => {
    const forged = new ModelChannel();
    forged.grow(1, 'forged');
    const proof = prove({ from: forged, handovers: [] });
    expect(orThrow(validate(proof)).block).toBe(1);
    const result = validate(proof, late);
    expectReturned(result, 'OLD_KEYS');
    expect(String(result)).toContain('cairn prove tx-1-a -c mychannel --state FILE --out FILE');
  });

  test("with the trusted state's size but different blocks is evidence of a fork", () => {
    const other = new ModelChannel();
    other.grow(2, 'other');
    expectReturned(validate(prove({ from: other, handovers: [] }), early), 'TWO_HISTORIES');
  });
});

test('the result reports the smallest quorum that the proof relies on, starting from block 0', () => {
  const founded = new ModelChannel(voters(1));
  founded.grow(1);
  founded.exchange(voters(1, 2, 3, 4, 5));
  const proof = prove({ from: founded, handovers: founded.handovers.map(({ text }) => text) });
  const result = checkProof(proof, { crypto, genesis: founded.genesis, signatures: 5 });
  expect(orThrow(result)).toMatchObject({ restsOn: { keys: 1, voters: 1, block: 0 } });
  expect(orThrow(result).voters).toHaveLength(5);
});
