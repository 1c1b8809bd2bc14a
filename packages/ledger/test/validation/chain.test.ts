import {
  addNode,
  advanceChain,
  type Block,
  type ChainState,
  changeSettings,
  configBlockPart,
  expectationsOf,
  nextNodes,
  type OrdererName,
  parseBlockNumber,
  recoveredConfig,
  resumeChain,
  startChain,
} from '@cairn/ledger';
import { verifyChain } from '@cairn/test/support/verify-chain';
import { describe, expect, test } from 'vitest';
import { expectReturned } from '../expect-code.ts';
import {
  after,
  approvalOf,
  config,
  crypto,
  firstState,
  genesis,
  memberOf,
  nextBlock,
  nextConfigBlock,
  signerOf,
} from '../sample.ts';

const [first, second] = config.members;
if (!first || !second) throw new Error('the sample has three members');

/** Orderer 4 replaces orderer 3 in three steps: the settings, its node, and the voter change. */
const settled = changeSettings(config, { members: [first, second, memberOf(4)] });
const joined = addNode(settled, { name: memberOf(4).name, directory: 104 });
const joint = nextNodes(joined, () => true)!;
const done = nextNodes(joint, () => true)!;

/**
 * Builds a chain with that change, including data blocks from an outgoing and an incoming voter.
 */
function history(): Block[] {
  const blocks: Block[] = [genesis];
  let state: ChainState = firstState();
  const add = (block: Block) => {
    blocks.push(block);
    state = after(state, block);
  };
  add(nextBlock(state));
  add(nextConfigBlock(state, settled, { proposer: 3 }));
  add(nextConfigBlock(state, joined, { approvals: [approvalOf(4, settled, 104)] }));
  add(nextConfigBlock(state, joint, { proposer: 3 }));
  add(nextBlock(state, { proposer: 3 }));
  add(nextBlock(state, { proposer: 4 }));
  add(nextConfigBlock(state, done, { proposer: 4 }));
  add(nextBlock(state, { proposer: 4 }));
  return blocks;
}

const blocks = history();
const bytes = blocks.map((block) => block.bytes);

function stateAt(number: number): ChainState {
  const result = verifyChain(crypto, bytes.slice(0, number + 1));
  if (!result.ok) throw new Error(result.message);
  return result.state;
}

const verifierAt = (state: ChainState, node: number) =>
  expectationsOf(crypto, state).verifierOf(node, 'data');
const proposersAt = (state: ChainState): number[] =>
  [1, 2, 3, 4, 5].filter((node) => verifierAt(state, node) !== undefined);

describe('verifying a chain', () => {
  test('follows the configuration through a membership change', () => {
    const result = verifyChain(crypto, bytes);
    expect(result.ok).toBe(true);
    const state = stateAt(8);
    expect(state.number).toBe(8);
    expect(state.hash).toEqual(blocks[8]!.hash);
    expect(state.config).toEqual({ number: 7, config: done, settledBy: blocks[2]!.hash });
    expect(proposersAt(state)).toEqual([1, 2, 4]);
  });

  test('lets a non-voter propose only the recovery block with which it takes over the channel', () => {
    const learning = changeSettings(config, { members: [first, { ...second, role: 'learner' }] });
    const exchange = nextNodes(learning, () => true)!;
    let state = firstState();
    for (const next of [learning, exchange, nextNodes(exchange, () => true)!]) {
      state = after(state, nextConfigBlock(state, next));
    }
    const before = state.config.config;
    const recoveryOf = (name: OrdererName) => {
      const next = recoveredConfig(before, { name, directory: 900 });
      const parts = [configBlockPart(parseBlockNumber(state.number + 1), next, [], true)];
      return nextConfigBlock(state, next, { proposer: 2, parts });
    };
    const frozen = changeSettings(before, { frozen: true });
    const reasons = [
      nextBlock(state, { proposer: 2 }),
      nextConfigBlock(state, frozen, { proposer: 2 }),
      recoveryOf(first.name),
      recoveryOf(second.name),
    ].map((block) => {
      const result = advanceChain(crypto, state, block);
      return result.ok ? 'ok' : result.reason;
    });
    expect(reasons).toEqual(['PROPOSER', 'PROPOSER', 'PROPOSER', 'ok']);
  });

  test('rejects a recovery block that also changes a setting or the members', () => {
    const state = firstState();
    const recovered = recoveredConfig(config, { name: first.name, directory: 900 });
    const reasons = [
      recovered,
      { ...recovered, frozen: true },
      { ...recovered, members: [...config.members, memberOf(4)] },
      { ...recovered, members: config.members.with(1, { ...second, role: 'learner' }) },
    ].map((next) => {
      const parts = [configBlockPart(parseBlockNumber(1), next, [], true)];
      const block = nextConfigBlock(state, next, { proposer: 1, parts });
      const result = advanceChain(crypto, state, block);
      return result.ok ? 'ok' : result.reason;
    });
    expect(reasons).toEqual(['ok', 'CONFIG_CHANGE', 'CONFIG_CHANGE', 'CONFIG_CHANGE']);
  });

  test('lets outgoing voters propose until a membership change ends, and new voters once it begins', () => {
    const reasons = [1, 5, 7].flatMap((number) =>
      [3, 4].map((proposer) => {
        const state = stateAt(number);
        const result = advanceChain(crypto, state, nextBlock(state, { proposer }));
        return result.ok ? 'ok' : result.reason;
      }),
    );
    expect(reasons).toEqual(['ok', 'PROPOSER', 'ok', 'ok', 'PROPOSER', 'ok']);
  });

  test('validates a config block against the previous configuration', () => {
    const state = stateAt(1);
    const byNewcomer = nextConfigBlock(state, settled, { proposer: 4 });
    expect(advanceChain(crypto, state, byNewcomer)).toMatchObject({
      ok: false,
      reason: 'PROPOSER',
    });
  });

  test('reports the first invalid block', () => {
    const damaged = bytes.map((block, i) => (i < 3 ? block : block.slice()));
    damaged[3]![160]! ^= 1;
    expect(verifyChain(crypto, damaged)).toMatchObject({
      ok: false,
      number: 3,
      reason: 'SIGNATURE',
    });
    const gap = [...bytes.slice(0, 3), ...bytes.slice(4)];
    expect(verifyChain(crypto, gap)).toMatchObject({ ok: false, number: 3, reason: 'NUMBER' });
    const torn = [...bytes.slice(0, 2), bytes[2]!.subarray(1)];
    expect(verifyChain(crypto, torn)).toMatchObject({ ok: false, number: 2, reason: 'MALFORMED' });
  });

  test('must start at block 0 or at a trusted state', () => {
    expect(verifyChain(crypto, [])).toMatchObject({ ok: false, number: 0, reason: 'GENESIS' });
    expect(verifyChain(crypto, bytes.slice(1))).toMatchObject({ ok: false, reason: 'GENESIS' });
    expect(verifyChain(crypto, bytes.slice(4), stateAt(3)).ok).toBe(true);
    expect(verifyChain(crypto, [], stateAt(3))).toMatchObject({ ok: true, state: { number: 3 } });
    expectReturned(startChain(crypto, blocks[1]!), 'CONFIG_FIELD');
  });

  test('resumes after a trusted block', () => {
    const at = { number: parseBlockNumber(4), config: joint, settledBy: blocks[2]!.hash };
    const state = resumeChain(genesis.hash, blocks[5]!, at);
    expect(verifyChain(crypto, bytes.slice(6), state).ok).toBe(true);
  });
});

describe('the verifiers for proposers', () => {
  test('are reused while the key stays the same', () => {
    const before = stateAt(0);
    const at = { number: parseBlockNumber(1), config: joint, settledBy: genesis.hash };
    const now = { ...before, config: at };
    expect(verifierAt(now, 1)).toBe(verifierAt(before, 1));
    expect(proposersAt(now)).toEqual([1, 2, 3, 4]);
    expect(verifierAt(now, 4)!.publicKey).toEqual(signerOf(4).publicKey);
  });
});
