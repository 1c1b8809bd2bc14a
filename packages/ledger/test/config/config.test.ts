import {
  bodyBytesMax,
  type ChannelConfig,
  canonicalJson,
  defaultBatch,
  defaultRaft,
  encodeConfig,
  encodeKey,
  type JsonValue,
  type LedgerError,
  nobleCrypto,
  orThrow,
  parseConfig,
  readApprovals,
  readSettings,
  settingsOf,
  utf8,
} from '@cairn/ledger';
import { describe, expect, test } from 'vitest';
import { expectReturned, expectThrown } from '../expect-code.ts';
import { config, memberOf } from '../sample.ts';

/** Returns the sample's canonical bytes with some fields changed, without validating them. */
function bytesWith(change: Record<string, unknown>): Uint8Array {
  return documentOf({ ...config, ...change });
}

const documentOf = (document: unknown, approvals: unknown = []): Uint8Array =>
  utf8(canonicalJson({ approvals, config: document } as unknown as JsonValue));

const member = (id: number, change: object = {}) => ({ ...memberOf(id), ...change });
const node = (id: number, change: object = {}) => ({ ...config.nodes[id - 1], ...change });

describe('a configuration', () => {
  test('round-trips', () => {
    expect(parseConfig(encodeConfig(config))).toEqual({ config, approvals: [] });
  });

  test('is canonical JSON: sorted, without spaces', () => {
    const text = Buffer.from(encodeConfig(config)).toString();
    expect(text).toMatch(/^\{"approvals":\[\],"config":\{"batch":\{"maxTransactionBytes":262144,/);
    expect(text).toMatch(/"outgoing":\[\],"policies":\{\},"raft":\{.*\},"version":2\}\}$/);
  });

  test('has the documented defaults', () => {
    expect(config.batch).toEqual(defaultBatch);
    expect(defaultBatch).toEqual({
      maxTransactions: 2_000,
      preferredBytes: 524_288,
      maxTransactionBytes: 262_144,
      timeoutMs: 100,
    });
    expect(defaultRaft).toEqual({ tickMs: 100, electionTicks: 10, heartbeatTicks: 2 });
  });

  test('is rejected in any non-canonical form', () => {
    const text = Buffer.from(encodeConfig(config)).toString();
    const { approvals, ...rest } = JSON.parse(text);
    const spellings = [
      ` ${text}`,
      `${text}\n`,
      JSON.stringify({ ...rest, approvals }),
      text.replace('"version":2', '"version":2.0'),
      text.replace('"version":2', '"version":2e0'),
      text.replace('"version":2', '"version":2,"version":2'),
      text.replace('mychannel', '\\u006dychannel'),
    ];
    for (const spelling of spellings) {
      expectReturned(parseConfig(utf8(spelling)), 'CONFIG_NOT_CANONICAL');
    }
  });

  test('that is not a JSON document is rejected', () => {
    for (const text of ['', '{', 'nul', '\ufeff{}', '[', '['.repeat(60_000)]) {
      expectReturned(parseConfig(utf8(text)), 'CONFIG_NOT_JSON');
    }
    expectReturned(parseConfig(Uint8Array.of(0x22, 0xff, 0x22)), 'CONFIG_NOT_JSON');
    expectReturned(parseConfig(new Uint8Array(65_537).fill(0x20)), 'CONFIG_NOT_JSON');
    for (const text of ['null', '1', '""', '[]', '{}']) {
      expectReturned(parseConfig(utf8(text)), 'CONFIG_FIELD');
    }
  });

  test.each(Object.keys(config))('without the field %s is rejected', (key) => {
    const { [key as keyof ChannelConfig]: _, ...rest } = config;
    expectReturned(parseConfig(documentOf(rest)), 'CONFIG_FIELD');
  });

  test.each([
    ['an unknown field', { extra: 1 }],
    ['an unknown field in batch', { batch: { ...defaultBatch, extra: 1 } }],
    ['an unknown field in raft', { raft: { ...defaultRaft, extra: 1 } }],
    ['an unknown field in a member', { members: [member(1, { extra: 1 })] }],
    ['a policy', { policies: { writers: 1 } }],
    ['policies that are a list', { policies: [] }],
    ['another version', { version: 1 }],
    ['a reserved channel name', { channel: 'submit' }],
    ['a reserved member name', { members: [member(1, { name: 'raft' })] }],
    ['an unknown role', { members: [member(1, { role: 'leader' })] }],
    ['node id 0', { nodes: [node(1, { id: 0 })] }],
    ['directory 0', { nodes: [node(1, { directory: 0 })] }],
    ['a text for yes', { frozen: 'yes' }],
    ['a channel that is not removed, said aloud', { removed: false }],
    [
      'more approvals than administrators',
      { policies: { admins: { keys: [memberOf(1).key], required: 2 } } },
    ],
    ['a text for a number', { createdMs: '1' }],
    ['a negative time', { createdMs: -1 }],
    ['a time after the year 9999', { createdMs: 253_402_300_800_000 }],
    ['no transactions in a block', { batch: { ...defaultBatch, maxTransactions: 0 } }],
    ['over 5000 transactions', { batch: { ...defaultBatch, maxTransactions: 5001 } }],
    ['no time-out', { batch: { ...defaultBatch, timeoutMs: 0 } }],
    ['a time-out no timer takes', { batch: { ...defaultBatch, timeoutMs: 2 ** 31 } }],
    ['no heartbeat', { raft: { ...defaultRaft, heartbeatTicks: 0 } }],
    ['elections faster than heartbeats', { raft: { ...defaultRaft, electionTicks: 2 } }],
    ['ticks of 1 ms', { raft: { ...defaultRaft, tickMs: 1, electionTicks: 1000 } }],
    ['ticks of days', { raft: { ...defaultRaft, tickMs: 2 ** 31 - 1 } }],
    ['elections after 90 ms', { raft: { ...defaultRaft, tickMs: 10, electionTicks: 9 } }],
    ['elections after 61 s', { raft: { ...defaultRaft, electionTicks: 610 } }],
    ['outgoing ids that are texts', { outgoing: ['1'] }],
    ['members that are no list', { members: {} }],
  ])('with %s is rejected', (_, change) => {
    expectReturned(parseConfig(bytesWith(change)), 'CONFIG_FIELD');
  });

  test.each([
    { tickMs: 10, electionTicks: 10, heartbeatTicks: 1 },
    { tickMs: 10, electionTicks: 6000, heartbeatTicks: 5999 },
    { tickMs: 5000, electionTicks: 12, heartbeatTicks: 1 },
  ])('with an election timeout of 100 ms to 60 s is accepted: %j', (raft) => {
    expect(parseConfig(bytesWith({ raft }))).not.toBeInstanceOf(Error);
  });

  test('with a field named __proto__ is rejected', () => {
    const text = Buffer.from(encodeConfig(config)).toString();
    expectReturned(parseConfig(utf8(text.replace('{', '{"__proto__":{},'))), 'CONFIG_FIELD');
  });

  test.each([
    ['no members', { members: [] }],
    ['only learners', { members: [member(1, { role: 'learner' })] }],
    ['unsorted members', { members: [member(2), member(1)] }],
    ['a name twice', { members: [member(1), member(2, { name: 'orderer1' })] }],
    ['a key twice', { members: [member(1), member(2, { key: memberOf(1).key })] }],
    [
      'an administrator twice',
      { policies: { admins: { keys: [1, 1].map((id) => memberOf(id).key), required: 1 } } },
    ],
    ['unsorted nodes', { nodes: [node(2), node(1)] }],
    ['nobody who votes', { nodes: [node(1, { votes: false })] }],
    ['a directory twice', { nodes: [node(1), node(2, { directory: node(1).directory })] }],
    ['another key for a node than for its member', { nodes: [node(1, { key: memberOf(9).key })] }],
    ['a node with the key of another member', { nodes: [node(1), node(2, { name: 'other' })] }],
    ['an id at nextNodeId', { nextNodeId: 3 }],
    ['unsorted outgoing', { outgoing: [2, 1] }],
    ['an outgoing id twice', { outgoing: [1, 1] }],
    ['an outgoing id never given', { outgoing: [4] }],
  ])('with %s is rejected', (_, change) => {
    expectReturned(parseConfig(bytesWith(change)), 'CONFIG_MEMBERS');
  });

  test('with a malformed or small-order key is rejected', () => {
    const zeroPoint = encodeKey(Uint8Array.of(1, ...new Array<number>(31).fill(0)));
    for (const key of ['U', zeroPoint, 7]) {
      expectReturned(parseConfig(bytesWith({ members: [member(1, { key })] })), 'BAD_KEY');
    }
  });
});

describe('the maximum block size', () => {
  const room = 640 * 1024 - 206;
  const withBatch = (change: object) => bytesWith({ batch: { ...defaultBatch, ...change } });

  test('may be at most 640 KiB', () => {
    expect(parseConfig(withBatch({ preferredBytes: room }))).not.toBeInstanceOf(Error);
    expectReturned(parseConfig(withBatch({ preferredBytes: room + 1 })), 'CONFIG_LIMITS');
    const oneTransaction = { preferredBytes: 1, maxTransactionBytes: room - 5 };
    expect(parseConfig(withBatch(oneTransaction))).not.toBeInstanceOf(Error);
    expectReturned(
      parseConfig(withBatch({ ...oneTransaction, maxTransactionBytes: room - 4 })),
      'CONFIG_LIMITS',
    );
  });

  test('depends on preferredBytes or on one transaction, whichever is larger', () => {
    expect(bodyBytesMax(defaultBatch)).toBe(524_288);
    expect(bodyBytesMax({ ...defaultBatch, preferredBytes: 1 })).toBe(262_149);
  });
});

describe('writers', () => {
  const keyOf = (at: number) => encodeKey(nobleCrypto.sha256(utf8(`writer ${at}`)));
  const writers = (count: number) => ({
    writers: { keys: Array.from({ length: count }, (_, at) => keyOf(at)).sort() },
  });
  const settingsWith = (policies: object) => readSettings({ ...settingsOf(config), policies });

  test('can be listed with or without administrators', () => {
    const admins = { keys: [memberOf(1).key], required: 1 };
    for (const policies of [writers(2), { admins, ...writers(1) }]) {
      expect(orThrow(parseConfig(bytesWith({ policies }))).config.policies).toEqual(policies);
    }
  });

  test('can be as many as 900, which leaves room for nodes and approvals', () => {
    const settings = orThrow(settingsWith(writers(900)));
    const approvals = [1, 2, 3]
      .map((id) => ({ key: memberOf(id).key, signature: 'ab'.repeat(64) }))
      .sort((left, right) => (left.key < right.key ? -1 : 1));
    const bytes = encodeConfig({ ...config, policies: settings.policies }, approvals);
    expect(orThrow(parseConfig(bytes)).config.policies.writers?.keys).toHaveLength(900);
    const rejection = settingsWith(writers(1_000));
    expectReturned(rejection, 'CONFIG_LIMITS');
    expect((rejection as LedgerError).message).toMatch(/about 900 writers/);
  });

  test.each([
    ['nobody', { writers: { keys: [] } }, 'CONFIG_MEMBERS'],
    ['a key twice', { writers: { keys: [keyOf(1), keyOf(1)] } }, 'CONFIG_MEMBERS'],
    ['a misspelt key', { writers: { keys: [`${keyOf(1).slice(0, -1)}A`] } }, 'BAD_KEY'],
    ['an unknown field', { writers: { keys: [keyOf(1)], required: 1 } }, 'CONFIG_FIELD'],
    ['another policy', { readers: { keys: [keyOf(1)] } }, 'CONFIG_FIELD'],
  ] as const)('that are %s are rejected', (_, policies, code) => {
    expectReturned(parseConfig(bytesWith({ policies })), code);
    expectReturned(settingsWith(policies), code);
  });
});

describe('approvals', () => {
  const approval = { key: memberOf(1).key, signature: 'ab'.repeat(64) };

  test('round-trip, sorted by key', () => {
    const approvals = [1, 2]
      .map((id) => ({ ...approval, key: memberOf(id).key }))
      .sort((left, right) => (left.key < right.key ? -1 : 1));
    expect(parseConfig(encodeConfig(config, approvals))).toEqual({ config, approvals });
    expectReturned(parseConfig(documentOf(config, approvals.toReversed())), 'CONFIG_FIELD');
  });

  test.each([
    ['a short signature', { ...approval, signature: 'ab' }],
    ['capital digits', { ...approval, signature: 'AB'.repeat(64) }],
    ['an unknown field', { ...approval, name: 'x' }],
  ])('with %s are rejected', (_, wrong) => {
    expectReturned(parseConfig(documentOf(config, [wrong])), 'CONFIG_FIELD');
  });
});

test('an invalid configuration is never written', () => {
  expectThrown(() => encodeConfig({ ...config, members: [] }), 'CONFIG_MEMBERS');
});

describe('user-written settings', () => {
  const written = (change: object) => readSettings({ ...settingsOf(config), ...change });
  const admins = (keys: readonly unknown[]) => ({ policies: { admins: { keys, required: 1 } } });
  const keys = [1, 2, 3].map((id) => memberOf(id).key);

  test('may have unsorted lists', () => {
    expect(written({ members: config.members.toReversed() })).toEqual(settingsOf(config));
    const sorted = { admins: { keys: keys.toSorted(), required: 1 } };
    expect(written(admins(keys))).toMatchObject({ policies: sorted });
    expect(written(admins(keys.toReversed()))).toMatchObject({ policies: sorted });
    const approvals = keys.map((key) => ({ key, signature: 'ab'.repeat(64) }));
    expect(readApprovals(approvals)).toEqual(readApprovals(approvals.toReversed()));
  });

  test.each([
    ['a member twice', { members: [member(1), member(1)] }, /the member orderer1 is listed twice/],
    [
      'a key twice',
      { members: [member(1), member(2, { key: memberOf(1).key })] },
      /orderer1 and orderer2 have the same key/,
    ],
    ['an administrator twice', admins([keys[0], keys[0]]), /key U\w+ is listed twice/],
    ['another version', { version: 3 }, /^version must be 2$/],
    ['hostile names', { members: [{ name: { toString: 1 } }, { name: null }, 7] }, /member/],
    ['hostile keys', admins([{ toString: 1 }, null]), /a key must be a string/],
  ])('with %s are rejected with a clear message', (_, change, sentence) => {
    expect((written(change) as LedgerError).message).toMatch(sentence);
  });

  test("that change a member's key are rejected with instructions for replacing the key", () => {
    const change = { members: [member(1, { key: memberOf(9).key }), ...config.members.slice(1)] };
    expect((parseConfig(bytesWith(change)) as LedgerError).message).toMatch(
      /the key of orderer1 cannot be changed: remove this member first/,
    );
  });
});
