import { encodeKey, toBase64, toHex } from '@cairn/ledger';
import { nodeCrypto, realClock } from '@cairn/platform';
import { describe, expect, test } from 'vitest';
import { toFetchResult } from '../../src/fetch-result.ts';
import { ChannelBootstrap } from '../../src/joining/bootstrap.ts';
import { Consent } from '../../src/joining/consent.ts';
import { PENDING_INVITATIONS_MAX } from '../../src/joining/invited-channels.ts';
import { MemoryCluster, subjects } from '../support/memory-cluster.ts';

/** Starts three orderers without a channel, and returns helpers for their `join` endpoint. */
function unfounded(seed: number) {
  const cluster = new MemoryCluster({ seed, orderers: 3 });
  const genesis = cluster.genesis.get('mychannel')!;
  for (const node of cluster.nodes) node.founded.add('mychannel');
  cluster.start();
  cluster.world.runFor(10);
  const join = (name: string, step: object) =>
    cluster.call(subjects.admin(name, 'join'), JSON.stringify(step)).json;
  const prepare = { step: 'prepare', genesis: toBase64(genesis.bytes), instead: null };
  const begin = { step: 'begin', channel: 'mychannel', channelId: toHex(genesis.hash) };
  return { cluster, join, prepare, begin, query: { step: 'ask', channel: 'mychannel' } };
}

const NAMES = ['orderer1', 'orderer2', 'orderer3'];

describe('creating a channel', () => {
  test('takes two idempotent steps on every member', () => {
    const { cluster, join, prepare, begin, query } = unfounded(81);
    const { channelId, genesis } = { ...begin, ...prepare };
    for (const name of NAMES) {
      expect(join(name, query)).toMatchObject({ orderer: name, state: 'none', channelId: null });
      for (const _ of [1, 2]) {
        expect(join(name, prepare)).toMatchObject({ state: 'prepared', channelId, genesis });
      }
    }
    cluster.world.runFor(5_000);
    expect(cluster.leader()).toBeNull();
    for (const name of [...NAMES, ...NAMES]) {
      expect(join(name, begin)).toMatchObject({ state: 'active', channelId, genesis });
    }
    cluster.awaitLeader();
    expect(cluster.call(subjects.submit('mychannel'), 'one').json.block).toBe(1);
    expect(join('orderer1', prepare)).toMatchObject({ state: 'active' });
  });

  test('does not start the channel on an orderer that lacks block 0, or just because an orderer restarts', () => {
    const { cluster, join, prepare, begin } = unfounded(82);
    expect(join('orderer1', begin)).toMatchObject({ state: 'none' });
    join('orderer1', prepare);
    cluster.kill('orderer1');
    cluster.start('orderer1');
    cluster.world.runFor(10);
    expect(cluster.node('orderer1').orderer!.channels).toEqual([]);
    expect(join('orderer1', begin)).toMatchObject({ state: 'active' });
  });

  test('is completed by the first message from a member that has started the channel', () => {
    const { cluster, join, prepare, begin } = unfounded(83);
    for (const name of NAMES) join(name, prepare);
    join('orderer2', begin);
    cluster.awaitLeader();
    cluster.world.runFor(3_000);
    for (const name of NAMES) expect(cluster.channelOf(name).leaderName).not.toBeNull();
  });

  test('can be withdrawn from an orderer until that orderer has started the channel', () => {
    const { cluster, join, prepare, begin } = unfounded(85);
    const ended = { channelId: begin.channelId, approvals: [] };
    const leave = JSON.stringify({ channel: 'mychannel', ended });
    const withdraw = (name: string) => cluster.call(subjects.admin(name, 'leave'), leave).json;
    for (const name of NAMES) join(name, prepare);
    expect(withdraw('orderer1')).toMatchObject({ state: 'none' });
    for (const name of NAMES) join(name, begin);
    cluster.awaitLeader();
    expect(cluster.node('orderer1').orderer!.channels).toEqual([]);
    expect(withdraw('orderer2')).toMatchObject({ error: { code: 'STILL_A_MEMBER' } });
  });

  test('is rejected if a different block 0 is already stored under that name, unless it is replaced', () => {
    const { cluster, join, prepare, begin } = unfounded(84);
    const wider = { ...new MemoryCluster({ seed: 84, orderers: 3, batch: { timeoutMs: 7 } }) };
    const other = wider.genesis.get('mychannel')!;
    const otherPrepare = { ...prepare, genesis: toBase64(other.bytes) };
    join('orderer1', prepare);
    const rejected = { status: 409, error: { code: 'CHANNEL_EXISTS' } };
    expect(join('orderer1', otherPrepare)).toMatchObject(rejected);
    const replacing = { ...otherPrepare, instead: begin.channelId };
    expect(join('orderer1', replacing)).toMatchObject({ channelId: toHex(other.hash) });
    expect(join('orderer1', begin)).toMatchObject({ state: 'prepared' });
    join('orderer1', { ...begin, channelId: toHex(other.hash) });
    expect(join('orderer1', { ...prepare, instead: toHex(other.hash) })).toMatchObject(rejected);
    expect(cluster.node('orderer1').orderer!.channels).toHaveLength(1);
  });

  test('is rejected by an orderer whose key is not in block 0', () => {
    const { join, prepare } = unfounded(85);
    const strangers = new MemoryCluster({ seed: 99, orderers: 3 }).genesis.get('mychannel')!;
    const step = { ...prepare, genesis: toBase64(strangers.bytes) };
    expect(join('orderer1', step)).toMatchObject({ status: 403, error: { code: 'NOT_ALLOWED' } });
  });

  test.each([
    ['nothing', ''],
    ['no JSON', '{'],
    ['an unknown step', '{"step":"leave"}'],
    ['a field too many', '{"step":"ask","channel":"mychannel","force":true}'],
    ['no base64', '{"step":"prepare","genesis":"?","instead":null}'],
    ['no block 0', '{"step":"prepare","genesis":"AAAA","instead":null}'],
    ['a name that is none', '{"step":"ask","channel":"a.b"}'],
    ['a megabyte', `{"step":"prepare","genesis":"${'A'.repeat(1_000_000)}","instead":null}`],
  ])('rejects %s', (_what, payload) => {
    const { cluster } = unfounded(86);
    const reply = cluster.call(subjects.admin('orderer1', 'join'), payload);
    expect(reply.json).toMatchObject({ status: 400, error: { code: 'MALFORMED_REQUEST' } });
    expect(cluster.node('orderer1').orderer!.channels).toEqual([]);
  });
});

/**
 * Creates a `ChannelBootstrap` on a directory that held other channels. `fetchable` lists the
 * orderers that have a channel.
 */
function invited(
  channels: readonly string[],
  fetchable: readonly string[],
  { created = false, hasLeft = false, isCredible = true, ordererName = 'orderer3' } = {},
) {
  const { genesis, nodes } = new MemoryCluster({ seed: 88, orderers: 3, channels });
  const begun: string[] = [];
  const named = new Set<string>();
  const store = {
    created,
    prepared: () => new Map(),
    channels: () => [],
    left: () => [],
    storedHeight: () => 0,
    announcements: { has: () => false, add: (_: Uint8Array, done: () => void) => done() },
    hasLeft: () => hasLeft,
    isReplacing: () => false,
    isReplacingFork: () => false,
  } as never;
  const bootstrap = new ChannelBootstrap({
    store,
    crypto: nodeCrypto,
    identity: { ordererName, publicKey: encodeKey(nodes[2]!.signer.publicKey), directory: 9 },
    begin: ({ config }, done) => {
      begun.push(config.channel);
      done();
    },
    dataLostMs: null,
    hasOperators: false,
    consent: new Consent(store, realClock, false),
    fetch: (orderer, channel, _request, done) =>
      done(toFetchResult(fetchable.includes(orderer) ? genesis.get(channel)!.bytes : null)),
    channel: (name) => (named.has(name) ? ({ membership: { isNamed: true } } as never) : undefined),
    problemOf: () => undefined,
    open: () => {},
    end: (_channel, done) => done(),
  });
  const idOf = (channel: string) => genesis.get(channel)!.hash;
  const invite = (by: string, channel: string): void =>
    bootstrap.invited(by, channel, idOf(channel), isCredible);
  return { bootstrap, invite, begun, named, idOf };
}

test('one orderer can make another join only a limited number of channels that do not list it yet', () => {
  const names = Array.from({ length: PENDING_INVITATIONS_MAX + 4 }, (_, at) => `channel-${at}`);
  const { invite, begun, named } = invited(names, ['orderer1', 'orderer2']);
  for (const name of names) invite('orderer1', name);
  expect(begun).toEqual(names.slice(0, PENDING_INVITATIONS_MAX));
  invite('orderer2', names.at(-1)!);
  expect(begun).toHaveLength(PENDING_INVITATIONS_MAX + 1);
  named.add(names[0]!);
  invite('orderer1', names.at(-2)!);
  expect(begun).toHaveLength(PENDING_INVITATIONS_MAX + 2);
});

describe('a channel that only one orderer has', () => {
  test('is not joined by a second orderer just because the first orderer invites it', () => {
    const { invite, begun } = invited(['mychannel'], ['orderer1']);
    invite('orderer1', 'mychannel');
    expect(begun).toEqual([]);
  });

  test('is not joined by a non-member, even if a second orderer has the channel', () => {
    const fetchable = ['orderer1', 'orderer2'];
    const { invite, begun } = invited(['mychannel'], fetchable, { ordererName: 'orderer9' });
    invite('orderer1', 'mychannel');
    expect(begun).toEqual([]);
  });

  test('is joined by an orderer that an administrator has told to expect it', () => {
    const { bootstrap, invite, begun, idOf } = invited(['mychannel', 'another'], ['orderer1']);
    bootstrap.expect('mychannel', toHex(idOf('mychannel')), () => {});
    invite('orderer1', 'another');
    invite('orderer1', 'mychannel');
    expect(begun).toEqual(['mychannel']);
  });

  test.each([
    ['a new data directory, which may have lost it', { created: true }],
    ['a directory that held it before', { hasLeft: true }],
  ])('is joined by %s, unless the invitation could be forged', (_, directory) => {
    const { invite, begun } = invited(['mychannel'], ['orderer1'], directory);
    invite('orderer1', 'mychannel');
    expect(begun).toEqual(['mychannel']);
    const missingInArchive = invited(['mychannel'], ['orderer1'], {
      ...directory,
      isCredible: false,
    });
    missingInArchive.invite('orderer1', 'mychannel');
    expect(missingInArchive.begun).toEqual([]);
  });
});

test('an orderer reports that it lacks a channel only if the request addresses that orderer by name', () => {
  const { cluster } = unfounded(87);
  const reply = cluster.call(subjects.infoFrom('mychannel', 'orderer2'), '');
  expect(reply.json).toMatchObject({
    status: 503,
    error: { code: 'NOT_FOUNDED', retryable: false, message: expect.stringContaining('orderer2') },
  });
  expect(cluster.call(subjects.info('mychannel'), '').json).toBeNull();
  expect(cluster.call(subjects.submit('mychannel'), 'x').status).toBe(503);
});
