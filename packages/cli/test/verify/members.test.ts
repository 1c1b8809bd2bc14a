import type { ChannelClient } from '@cairn/client';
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
import { describe, expect, test } from 'vitest';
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
  const verdict = verifyChain(nodeCrypto, [genesis.bytes]);
  if (!verdict.ok) throw new Error(verdict.message);
  return verdict.state;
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
  const askedFor = async (...kept: readonly number[]): Promise<string[]> => {
    const asked: string[] = [];
    const channel = {
      channelId: 'ab',
      batchOf: async (member: string, from: number, blocksMax: number) => {
        const blocks = chain.slice(from, from + blocksMax);
        asked.push(...blocks.map((_, at) => `${member} ${from + at}`));
        return blocks;
      },
    } as unknown as ChannelClient;
    const members = kept.map((first, at) => ({ name: `orderer${at + 1}`, height: 2, kept: first }));
    const audit = await auditMembers(channel, members, () => {});
    expect(audit).toMatchObject({ verified: 2, findings: [] });
    return asked;
  };
  expect(await askedFor(1, 1)).toEqual(['orderer1 0', 'orderer1 1', 'orderer2 1']);
  expect(await askedFor(1, 0)).toEqual(['orderer2 0', 'orderer1 1', 'orderer2 1']);
});

test('a member with a different ledger of the same name is reported, and the audit continues', () => {
  const answer = (orderer: string, channelId: string, height: number) => ({
    orderer,
    info: { channelId, height },
  });
  const answers = [answer('a', 'old', 9), answer('b', 'new', 2), answer('c', 'new', 3)];
  const { channelId, members, others } = membersOfLedger(answers, null);
  expect({ channelId, names: members.map(({ name }) => name) }).toEqual({
    channelId: 'new',
    names: ['c', 'b'],
  });
  expect(others).toMatchObject([{ member: 'a', number: null }]);
  expect(membersOfLedger(answers, 'old').members).toEqual([{ name: 'a', height: 9 }]);
});
