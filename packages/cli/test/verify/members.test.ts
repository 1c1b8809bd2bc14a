import type { ChannelClient } from '@cairn/client';
import type { LightClient } from '@cairn/client/verification';
import {
  type Block,
  buildBlock,
  type ChainState,
  encodeBodyTransaction,
  encodeKey,
  genesisBlock,
  initialConfig,
  parseBlockNumber,
  parseChannelName,
  parseOrdererName,
  parseTxId,
  utf8,
} from '@cairn/ledger';
import { nodeCrypto } from '@cairn/platform';
import { verifyChain } from '@cairn/test/support/verify-chain';
import { cairnError, type ErrorCode } from '@cairn/transport';
import { describe, expect, test } from 'vitest';
import { certificateOf, membersResult } from '../../src/verify/channel.ts';
import { auditMembers, compareCopies, membersOfLedger } from '../../src/verify/members.ts';

const signer = nodeCrypto.createSigner(new Uint8Array(32).fill(7));
const genesis = genesisBlock(
  initialConfig(
    {
      channel: parseChannelName('mychannel'),
      createdMs: 1_795_000_000_000,
      members: [
        { name: parseOrdererName('orderer1'), key: encodeKey(signer.publicKey), role: 'voter' },
      ],
    },
    () => 1,
  ),
);

function blockOne(text: string): Block {
  return buildBlock({
    crypto: nodeCrypto,
    signer,
    header: {
      kind: 'data',
      channelId: genesis.hash,
      number: parseBlockNumber(1),
      previousHash: genesis.hash,
      timestampMs: 1_795_000_000_000,
      term: 2,
      proposer: 1,
      configNumber: parseBlockNumber(0),
    },
    parts: [encodeBodyTransaction({ id: parseTxId('a'), payload: utf8(text) })],
  });
}

function afterGenesis(): ChainState {
  const result = verifyChain(nodeCrypto, [genesis.bytes]);
  if (!result.ok) throw new Error(result.message);
  return result.state;
}

function row(copies: Record<string, Uint8Array>) {
  const entries = Object.entries(copies);
  return { number: 1, copies: entries.map(([member, bytes]) => ({ member, fetched: bytes })) };
}

function damaged(bytes: Uint8Array): Uint8Array {
  const copy = Uint8Array.from(bytes);
  copy[copy.length - 1] = (copy.at(-1) ?? 0) ^ 1;
  return copy;
}

describe("comparing the members' copies of a block", () => {
  test('continues the audit if the copies are identical and valid', () => {
    const { bytes } = blockOne('x');
    const compared = compareCopies(
      afterGenesis(),
      row({ orderer1: bytes, orderer2: bytes.slice() }),
    );
    expect(compared).toMatchObject({ state: { number: 1 } });
  });

  test('reports the member whose copy is corrupt', () => {
    const { bytes } = blockOne('x');
    const copies = row({ orderer1: bytes, orderer2: bytes, orderer3: damaged(bytes) });
    expect(compareCopies(afterGenesis(), copies)).toMatchObject({
      state: { number: 1 },
      findings: [{ member: 'orderer3', number: 1 }],
    });
  });

  test('reports a corrupt copy even if it belongs to the first member', () => {
    const { bytes } = blockOne('x');
    const copies = row({ orderer1: damaged(bytes), orderer2: bytes });
    expect(compareCopies(afterGenesis(), copies)).toMatchObject({
      state: { number: 1 },
      findings: [{ member: 'orderer1' }],
    });
  });

  test('reports a fork if the copies differ and both are validly signed', () => {
    const copies = row({ orderer1: blockOne('x').bytes, orderer2: blockOne('y').bytes });
    expect(compareCopies(afterGenesis(), copies)).toMatchObject({
      findings: [{ member: 'orderer2', number: 1, message: expect.stringContaining('fork') }],
      forked: ['orderer2'],
    });
  });

  test("continues the audit with the majority's copy", () => {
    const [own, other] = [blockOne('x').bytes, blockOne('y').bytes];
    const copies = row({ orderer1: own, orderer2: other, orderer3: other });
    expect(compareCopies(afterGenesis(), copies).forked).toEqual(['orderer1']);
  });

  test('reports a block that is missing on every member', () => {
    expect(compareCopies(afterGenesis(), row({}))).toMatchObject({
      findings: [{ member: 'every member', message: 'no member has it' }],
    });
  });
});

test('a block that all members have pruned is read only once, and blocks still on disk are compared', async () => {
  const chain = [genesis.bytes, blockOne('x').bytes];
  const requestedFrom = async (...kept: readonly number[]): Promise<string[]> => {
    const requested: string[] = [];
    const channel = {
      channelId: 'ab',
      batchOf: async (member: string, from: number, blocksMax: number) => {
        const blocks = chain.slice(from, from + blocksMax);
        requested.push(...blocks.map((_, at) => `${member} ${from + at}`));
        return blocks;
      },
    } as unknown as ChannelClient;
    const members = kept.map((first, at) => ({ name: `orderer${at + 1}`, height: 2, kept: first }));
    const audit = await auditMembers(channel, members, () => {});
    expect(audit).toMatchObject({ verified: 2, findings: [] });
    return requested;
  };
  expect(await requestedFrom(1, 1)).toEqual(['orderer1 0', 'orderer1 1', 'orderer2 1']);
  expect(await requestedFrom(1, 0)).toEqual(['orderer2 0', 'orderer1 1', 'orderer2 1']);
});

test('a member with a different ledger of the same name is reported, and the audit continues', () => {
  const respond = (orderer: string, channelId: string, height: number) => ({
    orderer,
    info: { channelId, height },
  });
  const replies = [respond('a', 'old', 9), respond('b', 'new', 2), respond('c', 'new', 3)];
  const { channelId, members, others } = membersOfLedger(replies, null);
  expect({ channelId, names: members.map(({ name }) => name) }).toEqual({
    channelId: 'new',
    names: ['c', 'b'],
  });
  expect(others).toMatchObject([{ member: 'a', number: null }]);
  expect(membersOfLedger(replies, 'old').members).toEqual([{ name: 'a', height: 9 }]);
});

describe('a member that stops responding during the audit', () => {
  const chain = [genesis.bytes, blockOne('x').bytes];

  /** Audits orderer1, which fails `failures` times at block 1, and orderer2, which is behind. */
  async function audited(code: ErrorCode, failures: number, laterHeight: number) {
    let failed = 0;
    const channel = {
      channelId: 'ab',
      infoOf: async () => ({ height: laterHeight }),
      batchOf: async (member: string, from: number, blocksMax: number) => {
        if (member === 'orderer1' && from === 1 && failed++ < failures) throw cairnError(code);
        return chain.slice(from, from + blocksMax);
      },
    } as unknown as ChannelClient;
    const members = [2, 1].map((height, at) => ({ name: `orderer${at + 1}`, height }));
    const notes: string[] = [];
    const retryForMs = failures === Infinity ? 0 : Infinity;
    const patience = { retryForMs, everyMs: 0, note: (text: string) => notes.push(text) };
    const audit = await auditMembers(channel, members, () => {}, null, patience);
    const replies = members.map(({ name, height }) => ({
      orderer: name,
      info: { height, members },
    }));
    const certificate = { height: 2, problem: null };
    return { ...membersResult('mychannel', audit, replies as never, certificate), notes };
  }

  test.each(['NOT_FOUND', 'NO_ANSWER', 'DISCONNECTED'] as const)(
    'is retried after %s',
    async (code) => {
      const { json, notes } = await audited(code, 3, 2);
      expect(json).toMatchObject({ verified: 2, missing: [], findings: [] });
      expect(notes).toEqual([expect.stringContaining('orderer1 does not answer')]);
    },
  );

  test('is reported as missing from that block on, and the others supply the rest', async () => {
    const { json, text } = await audited('NOT_FOUND', Infinity, 5);
    expect(json).toMatchObject({ verified: 2, missing: ['orderer1'], findings: [] });
    expect(text).toEqual([
      '- orderer1 stopped answering: missing from block 1 on',
      expect.stringContaining('orderer2: 2 blocks'),
      expect.stringContaining('2 blocks verified from the bytes, the same on 1 of 2.'),
    ]);
  });

  test('fails the audit as incomplete if no other member has the rest', async () => {
    const { json, failure } = await audited('NOT_FOUND', Infinity, 1);
    expect(json).toMatchObject({ verified: 1, certified: null, findings: [] });
    expect(failure?.message).toContain('Verified 1 of the 2 blocks');
  });

  test('is not blamed for a lost connection to NATS', async () => {
    const audit = audited('DISCONNECTED', Infinity, 2);
    await expect(audit).rejects.toMatchObject({ code: 'DISCONNECTED' });
  });
});

describe('a checkpoint that cannot be read', () => {
  async function resultAfter(code: ErrorCode, recoveries: readonly object[] = []) {
    const light = { checkpoint: null, update: () => Promise.reject(cairnError(code)) };
    const certificate = await certificateOf(light as unknown as LightClient);
    const audit = { members: [], verified: 2, findings: [], recoveries };
    return membersResult('mychannel', audit as never, [], certificate);
  }

  test.each(['NO_ANSWER', 'DISCONNECTED'] as const)('is unknown after %s', async (code) => {
    const { json, text } = await resultAfter(code);
    expect(json).toMatchObject({ certified: null });
    expect(text).toContainEqual(expect.stringContaining('unknown how many of them are certified'));
  });

  test('leads to advice on --state only after a recovery', async () => {
    const advice = expect.stringContaining('pass it with --state');
    expect((await resultAfter('STALE', [{ message: 'Recovered.' }])).text).toContainEqual(advice);
    expect((await resultAfter('STALE')).text).not.toContainEqual(advice);
  });

  test('certifies no block if an orderer replies that there is none', async () => {
    expect((await resultAfter('NOT_CERTIFIED')).json).toMatchObject({ certified: 0 });
  });
});
