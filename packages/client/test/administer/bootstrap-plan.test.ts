import { runInNewContext } from 'node:vm';
import {
  encodeKey,
  genesisBlock,
  initialConfig,
  nobleCrypto,
  parseChannelName,
  parseOrdererName,
  toBase64,
  toHex,
} from '@cairn/ledger';
import type { JoinReply, JoinState } from '@cairn/transport';
import { describe, expect, test } from 'vitest';
import {
  differencesFrom,
  type JoinReplies,
  planBootstrap,
} from '../../src/administer/bootstrap-plan.ts';

const NAMES = ['orderer1', 'orderer2', 'orderer3'];
const keyOf = (name: string): string =>
  encodeKey(nobleCrypto.createSigner(new Uint8Array(32).fill(NAMES.indexOf(name) + 1)).publicKey);
const directoryOf = (name: string): number => NAMES.indexOf(name) + 1;
const spec = {
  channel: 'mychannel',
  members: NAMES.map((name) => ({ name, role: 'voter' as const })),
};

function genesisMadeAt(createdMs: number, batch = {}) {
  const definition = {
    channel: parseChannelName('mychannel'),
    createdMs,
    members: NAMES.map((name) => ({
      name: parseOrdererName(name),
      role: 'voter' as const,
      key: keyOf(name),
    })),
    batch,
  };
  const config = initialConfig(definition, directoryOf);
  return { block: genesisBlock(config), config };
}

const first = genesisMadeAt(1);
const second = genesisMadeAt(2);

type JoinStatus = JoinState | null | readonly [JoinState, typeof first];

/**
 * Builds one reply per orderer, which reports the orderer's progress in creating the channel. Null
 * means no reply.
 */
function replies(...statuses: readonly JoinStatus[]): JoinReplies {
  return new Map(
    statuses.map((status, at) => {
      const orderer = NAMES[at]!;
      if (status === null) return [orderer, null];
      const [state, genesis] = typeof status === 'string' ? [status, first] : status;
      const { block } = genesis;
      const held = { channelId: toHex(block.hash), genesis: toBase64(block.bytes) };
      const reply: JoinReply = {
        status: 200,
        orderer,
        key: keyOf(orderer),
        directory: directoryOf(orderer),
        channels: 0,
        removed: false,
        left: [],
        channel: 'mychannel',
        state,
        height: null,
        ...(state === 'none' ? { channelId: null, genesis: null } : held),
      };
      return [orderer, reply];
    }),
  );
}

const plan = (given: JoinReplies, saved: typeof first | null = null) =>
  planBootstrap({ spec, replies: given, saved, crypto: nobleCrypto, nowMs: 7 });

describe('a channel', () => {
  test('is created with the keys that the members report if no member has it yet', () => {
    const { isNew, genesis } = plan(replies('none', 'none', 'none'));
    expect(isNew).toBe(true);
    expect(genesis.config).toMatchObject({ createdMs: 7 });
    expect(genesis.config.members.map(({ key }) => key)).toEqual(NAMES.map(keyOf));
  });

  test('reuses the genesis block of an interrupted attempt only if the first member still has it', () => {
    const timeOf = (...statuses: JoinStatus[]) =>
      plan(replies(...statuses)).genesis.config.createdMs;
    expect(timeOf(['prepared', first], 'none', ['prepared', second])).toBe(1);
    expect(timeOf(['prepared', second], ['prepared', first], 'none')).toBe(2);
    expect(timeOf('none', 'prepared', 'prepared')).toBe(7);
  });

  test('is created from the current definition if an interrupted attempt used a different definition', () => {
    const other = genesisMadeAt(1, { timeoutMs: 5 });
    expect(plan(replies(['prepared', other], 'none', 'none')).genesis.config.createdMs).toBe(7);
  });

  test('is started on the members that only store its genesis block if another member already runs it', () => {
    expect(plan(replies('active', 'prepared', 'prepared'))).toMatchObject({
      isNew: false,
      waiting: ['orderer2', 'orderer3'],
      lost: [],
    });
  });

  test('is never recreated once a member has started it, and members without it are reported as having lost it', () => {
    expect(plan(replies('none', 'none', 'active'))).toMatchObject({
      isNew: false,
      waiting: [],
      lost: ['orderer1', 'orderer2'],
    });
    expect(plan(replies('active', ['prepared', second], 'active'))).toMatchObject({
      lost: ['orderer2'],
    });
  });
});

describe('a channel is not created', () => {
  test('while a member is unresponsive, regardless of the other replies', () => {
    expect(() => plan(replies('none', null, 'none'))).toThrow(/no answer from orderer2/);
  });

  test('from a saved block 0 that the first member has replaced, or may have replaced', () => {
    const replaced = replies(['prepared', second], 'prepared', 'prepared');
    expect(() => plan(replaced, first)).toThrow(/saved genesis block cannot start/);
    expect(() => plan(replies(null, 'prepared', 'prepared'), first)).toThrow(
      /no answer from orderer1/,
    );
  });

  test('if block 0 was saved but every member has lost the channel', () => {
    expect(() => plan(replies('none', 'none', 'none'), first)).toThrow(
      expect.objectContaining({ code: 'DATA_LOST' }),
    );
  });

  test('if the members or the saved block 0 disagree about the identity of the channel', () => {
    const code = expect.objectContaining({ code: 'CHANNEL_EXISTS' });
    expect(() => plan(replies('active', ['active', second], 'none'))).toThrow(code);
    expect(() => plan(replies('active', 'active', 'active'), second)).toThrow(code);
  });

  test('if an orderer reports a channel id that does not match its block 0', () => {
    const lying = new Map(replies('active', 'none', 'none'));
    lying.set('orderer1', { ...lying.get('orderer1')!, channelId: toHex(second.block.hash) });
    expect(() => plan(lying)).toThrow(expect.objectContaining({ code: 'BAD_REPLY' }));
  });
});

test("a definition from another realm, such as Jest's, is compared by value", () => {
  const policies = { admins: { keys: [keyOf('orderer1')], required: 1 } };
  const foreign = runInNewContext(`(${JSON.stringify({ ...spec, policies })})`);
  expect(differencesFrom(foreign, { ...first.config, policies })).toEqual([]);
  expect(differencesFrom(foreign, first.config)).toEqual(['policies']);
});
