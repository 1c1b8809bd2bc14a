/**
 * If a trusted state file was altered in transit, the error must blame that file, never the voters
 * or the proof.
 */
import { formatNote, orThrow, proveTransaction, trustAfter, trustGenesis } from '@cairn/ledger';
import { nodeCrypto as crypto } from '@cairn/platform';
import { ModelChannel, stateOf } from '@cairn/test/support/model-channel';
import { CairnError } from '@cairn/transport';
import { describe, expect, test } from 'vitest';
import { formatState, verifyProof } from '../../src/verify/verify-proof.ts';

const channel = new ModelChannel();
channel.grow(2);
channel.exchange([
  [2, 0],
  [3, 0],
  [4, 0],
]);
channel.grow(2);
const { genesis } = channel;
const source = { crypto, read: channel.read, checkpoint: channel.checkpoint() };
const handovers = channel.handovers.map(({ text }) => text);
const proof = proveTransaction(source, channel.blocks.at(-1)!, 0, handovers);
const state = formatState(stateOf(channel));

/** The result of `verifyProof` with this state. */
function resultWith(text: string): string {
  try {
    return `block ${verifyProof(proof, { genesis, state: text, crypto }).block}`;
  } catch (error) {
    if (error instanceof CairnError) return `${error.code}: ${error.message}`;
    throw error;
  }
}

const valid = `block ${channel.size - 1}`;
const blamesState =
  /^VERIFICATION_FAILED: The given state .*`cairn channel info -c mychannel --state`/;

const changedAt = (text: string, at: number): string =>
  text.slice(0, at) + (text[at] === 'A' ? 'B' : 'A') + text.slice(at + 1);

describe('a state with one changed character', () => {
  test('is rejected, or has the same meaning as before', () => {
    expect(resultWith(state)).toBe(valid);
    const results = Array.from({ length: Math.floor(state.length / 7) }, (_, at) =>
      resultWith(changedAt(state, at * 7)),
    );
    expect(results.filter((each) => each !== valid && !blamesState.test(each))).toEqual([]);
  });

  test.each(['origin', 'size', 'root'])(
    'is reported as damaged if the change is in the %s',
    (part) => {
      const { text } = stateOf(channel).checkpoint!;
      const lines = text.split('\n');
      const at = ['origin', 'size', 'root'].indexOf(part);
      const line = lines[at]!;
      const other = part === 'size' ? `${Number(line) + 1}` : changedAt(line, line.length - 5);
      const inJson = (each: string): string => JSON.stringify(each).slice(1, -1);
      const changed = state.replace(inJson(text), inJson(lines.with(at, other).join('\n')));
      expect(resultWith(changed)).toMatch(/^VERIFICATION_FAILED: The given state .* damaged/);
    },
  );
});

test.each([
  ['it is empty', ''],
  ['it is damaged', '{}'],
  ['it is damaged', state.slice(0, 300)],
  ['a different channel', state.replace(channel.channelId, 'a'.repeat(64))],
])('the error blames the state and says "%s"', (why, text) => {
  expect(resultWith(text)).toMatch(blamesState);
  expect(resultWith(text)).toContain(why);
});

describe('an unsigned trusted state that the application supplies', () => {
  const { trust, checkpoint } = stateOf(channel);
  const unsigned = { trust, checkpoint: { ...checkpoint!, signatures: [] } };

  test('is valid', () => {
    expect(resultWith(formatState(unsigned))).toBe(valid);
  });

  test('is blamed instead of the voters if it contradicts their checkpoint', () => {
    const root = checkpoint!.text.split('\n')[2]!;
    const other = formatState(unsigned).replace(root, changedAt(root, 5));
    expect(resultWith(other)).toMatch(blamesState);
  });
});

test('a state that ends with a membership change is valid with the signatures of the outgoing voters', () => {
  const { number } = channel.handovers[0]!;
  const block = channel.blocks[number]!;
  const trust = orThrow(trustAfter(crypto, orThrow(trustGenesis(crypto, genesis)), block));
  const { nodes, outgoing } = trust.config;
  const by = nodes.filter(({ id }) => outgoing.includes(id));
  const checkpoint = channel.checkpoint({ size: number + 1, by });
  expect(formatNote(checkpoint)).toContain('cairn/orderer1 ');
  expect(resultWith(formatState({ trust, checkpoint }))).toBe(valid);
});
