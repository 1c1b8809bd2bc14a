/** Tests version 1 configurations, and chains that start with them. */
import {
  advanceChain,
  buildBlock,
  type ChainState,
  type ChannelConfig,
  canonicalJson,
  changeSettings,
  configTxId,
  directoryOfKey,
  encodeBodyTransaction,
  type JsonValue,
  orThrow,
  parseBlockNumber,
  parseConfig,
  startChain,
  utf8,
  ZERO_HASH,
} from '@cairn/ledger';
import { describe, expect, test } from 'vitest';
import { expectReturned } from '../expect-code.ts';
import { CREATED_MS, crypto, memberOf, nextBlock, nextConfigBlock } from '../sample.ts';

const member = (id: number, role: 'voter' | 'learner' = 'voter') => ({ id, ...memberOf(id, role) });

const first = {
  batch: { maxTransactionBytes: 1024, maxTransactions: 10, preferredBytes: 4096, timeoutMs: 100 },
  channel: 'mychannel',
  createdMs: CREATED_MS,
  members: [member(1), member(2), member(3), member(4, 'learner')],
  nextMemberId: 5,
  outgoing: [] as number[],
  policies: {},
  raft: { electionTicks: 10, heartbeatTicks: 2, tickMs: 100 },
  version: 1,
};

const bytesOf = (change: object = {}): Uint8Array =>
  utf8(canonicalJson({ ...first, ...change } as unknown as JsonValue));

describe('a version 1 configuration', () => {
  test('is converted to the current version', () => {
    const { config, approvals } = orThrow(parseConfig(bytesOf()));
    expect(approvals).toEqual([]);
    expect(config).toMatchObject({ version: 2, frozen: false, nextNodeId: 5, outgoing: [] });
    expect(config.members).toEqual(
      [1, 2, 3].map((id) => memberOf(id)).concat(memberOf(4, 'learner')),
    );
    expect(config.nodes.map(({ id, votes }) => [id, votes])).toEqual([
      ...[1, 2, 3].map((id) => [id, true]),
      [4, false],
    ]);
    expect(config.nodes[1]?.directory).toBe(directoryOfKey(memberOf(2).key));
    expect(config.nodes[1]?.directory).toBeGreaterThan(0);
  });

  test('can use a name that was reserved later, and any timing settings', () => {
    const raft = { electionTicks: 100_000, heartbeatTicks: 50_000, tickMs: 1 };
    const { config } = orThrow(parseConfig(bytesOf({ channel: 'state', raft })));
    expect(config.channel).toBe('state');
    expect(config.raft).toEqual({ tickMs: 10, electionTicks: 6_000, heartbeatTicks: 5_999 });
  });

  test.each([
    ['an unknown field', { extra: 1 }],
    ['a policy', { policies: { admins: 1 } }],
    ['an unknown field in a member', { members: [{ ...member(1), directory: 5 }] }],
    ['a channel name that was reserved then', { channel: 'submit' }],
  ])('with %s is rejected', (_, change) => {
    expectReturned(parseConfig(bytesOf(change)), 'CONFIG_FIELD');
  });

  test('is rejected in a non-canonical form', () => {
    const text = Buffer.from(bytesOf()).toString();
    expectReturned(parseConfig(utf8(` ${text}`)), 'CONFIG_NOT_CANONICAL');
  });
});

const partOf = (number: number, change: object) =>
  encodeBodyTransaction({ id: configTxId(parseBlockNumber(number)), payload: bytesOf(change) });

function begun(): ChainState {
  const number = parseBlockNumber(0);
  const numbers = { number, configNumber: number, proposer: 0, term: 1 };
  const hashes = { channelId: ZERO_HASH, previousHash: ZERO_HASH };
  const header = { kind: 'config' as const, ...numbers, ...hashes, timestampMs: CREATED_MS };
  const parts = [partOf(0, {})];
  return orThrow(startChain(crypto, buildBlock({ crypto, signer: null, header, parts })));
}

function resultOf(state: ChainState, change: object, proposer = 1) {
  const parts = [partOf(state.number + 1, change)];
  return advanceChain(
    crypto,
    state,
    nextConfigBlock(state, state.config.config, { parts, proposer }),
  );
}

function changed(state: ChainState, change: object): ChainState {
  const result = resultOf(state, change);
  if (!result.ok) throw new Error(result.message);
  return result.state;
}

const batch = { ...first.batch, maxTransactions: 20 };
const fewer = { batch, members: [member(1), member(2), member(4)] };
const joint = { ...fewer, outgoing: [1, 2, 3] };

describe('a chain that begins with version 1', () => {
  test('changes settings and members by the version 1 rules', () => {
    const changing = changed(changed(begun(), { batch }), joint);
    // An outgoing voter may still propose until the change is finished.
    const byLeaving = advanceChain(crypto, changing, nextBlock(changing, { proposer: 3 }));
    expect(byLeaving.ok).toBe(true);
    const done = changed(changing, fewer);
    expect(advanceChain(crypto, done, nextBlock(done, { proposer: 3 })).ok).toBe(false);
    expect(advanceChain(crypto, done, nextBlock(done, { proposer: 4 })).ok).toBe(true);
  });

  test.each([
    ['members that change at once', fewer],
    ['outgoing voters that did not vote', { ...joint, outgoing: [1, 2] }],
    [
      'an id that means another orderer',
      { members: [{ ...member(5), id: 1 }], outgoing: [1, 2, 3] },
    ],
    ['another creation time', { createdMs: CREATED_MS + 1 }],
  ])('rejects %s', (_, change) => {
    expect(resultOf(begun(), change)).toMatchObject({ ok: false, reason: 'CONFIG_CHANGE' });
  });

  test('continues with version 2, and never returns to version 1', () => {
    const state = begun();
    const next: ChannelConfig = changeSettings(state.config.config, { frozen: true });
    const result = advanceChain(crypto, state, nextConfigBlock(state, next));
    expect(result).toMatchObject({ ok: true });
    if (!result.ok) return;
    expect(resultOf(result.state, { batch })).toMatchObject({
      ok: false,
      reason: 'CONFIG_CHANGE',
      message: 'a version 1 configuration cannot follow a newer version',
    });
  });

  test('finishes a membership change that version 1 started', () => {
    const state = changed(changed(begun(), { batch }), joint);
    const { config } = state.config;
    expect(config.nodes.map(({ id, votes }) => [id, votes])).toContainEqual([3, false]);
    const nodes = config.nodes.filter(({ id }) => id !== 3);
    const finished = nextConfigBlock(state, { ...config, nodes, outgoing: [] });
    expect(advanceChain(crypto, state, finished)).toMatchObject({ ok: true });
  });
});
