/** An orderer with `operators` joins a channel only with their consent, and still repairs itself. */
import { genesisBlock, toHex } from '@cairn/ledger';
import { nodeCrypto } from '@cairn/platform';
import { describe, expect, test } from 'vitest';
import { MemoryCluster, subjects } from '../support/memory-cluster.ts';
import { sendSigned, setOperators } from '../support/operator.ts';
import { addAgain, awaitVoters, remove } from '../support/removal.ts';

const channel = 'mychannel';
const orderer = 'orderer3';
const NAMES = ['orderer1', 'orderer2', orderer];

function started(hasOperators: boolean) {
  const cluster = new MemoryCluster({ seed: 81, orderers: 3 });
  if (hasOperators) setOperators(cluster);
  cluster.start();
  cluster.awaitLeader();
  expect(cluster.call(subjects.submit(channel), 'x').status).toBe(200);
  cluster.world.runFor(1_000);
  return cluster;
}

const joins = (cluster: MemoryCluster): boolean =>
  cluster.world.runUntil(() => cluster.channelOf(orderer) !== undefined, 6_000);

function loseDisk(cluster: MemoryCluster): void {
  cluster.kill(orderer);
  cluster.wipe(orderer);
  cluster.start(orderer);
}

function announce(cluster: MemoryCluster, id: Uint8Array = cluster.genesis.get(channel)!.hash) {
  const body = { step: 'expect', channel, channelId: toHex(id) };
  expect(sendSigned(cluster, { orderer, verb: 'join', body }).status).toBe(200);
}

const pin = (cluster: MemoryCluster, { bytes } = cluster.genesis.get(channel)!) =>
  cluster.pins.set(orderer, [{ name: channel, genesis: bytes }]);

describe.each([
  ['without operators, it accepts any invitation', false],
  ['with operators, it waits for their announcement', true],
])('%s', (_, hasOperators) => {
  function expectConsent(cluster: MemoryCluster): void {
    expect(joins(cluster)).toBe(!hasOperators);
    if (!hasOperators) return;
    announce(cluster, new Uint8Array(32));
    expect(joins(cluster)).toBe(false);
    announce(cluster);
    expect(joins(cluster)).toBe(true);
    awaitVoters(cluster, NAMES);
  }

  test('after losing its disk', () => {
    const cluster = started(hasOperators);
    loseDisk(cluster);
    expectConsent(cluster);
  });

  test('after leaving the channel, even if its configuration lists the channel', () => {
    const cluster = started(hasOperators);
    pin(cluster);
    cluster.kill(orderer);
    cluster.start(orderer);
    remove(cluster, orderer);
    cluster.world.runFor(3_000);
    const left = sendSigned(cluster, { orderer, verb: 'leave', body: { channel } });
    expect(left.json.state).toBe('none');
    addAgain(cluster, orderer);
    expectConsent(cluster);
  });

  test('after a restart on an empty directory, when only other members confirm the invitation', () => {
    const cluster = started(hasOperators);
    cluster.isCut = (from, to) => from === orderer || to === orderer;
    loseDisk(cluster);
    cluster.world.runFor(500);
    cluster.kill(orderer);
    cluster.isCut = () => false;
    cluster.start(orderer);
    expect(cluster.node(orderer).orderer!.store.created).toBe(false);
    expectConsent(cluster);
  });
});

test('an orderer with operators rejoins a channel that its configuration lists', () => {
  const cluster = started(true);
  pin(cluster);
  loseDisk(cluster);
  expect(joins(cluster)).toBe(true);
});

test.each([false, true])(
  'an orderer ignores an invitation that contradicts its configuration (operators: %s)',
  (hasOperators) => {
    const cluster = started(hasOperators);
    const { config } = cluster.channelOf(orderer);
    pin(cluster, genesisBlock({ ...config, createdMs: config.createdMs + 1 }, nodeCrypto));
    loseDisk(cluster);
    expect(joins(cluster)).toBe(false);
  },
);

test.each([false, true])(
  'an orderer with operators replaces a damaged copy by itself (restarted midway: %s)',
  (isRestarted) => {
    const cluster = started(true);
    cluster.kill(orderer);
    const { content } = cluster.node(orderer);
    for (const key of content.keys()) {
      if (key.startsWith('\x10\0\0\0\0B')) content.set(key, new Uint8Array(1));
    }
    cluster.start(orderer);
    const { store } = cluster.node(orderer).orderer!;
    expect(cluster.world.runUntil(() => store.left().length > 0, 30_000)).toBe(true);
    if (isRestarted) {
      cluster.kill(orderer);
      cluster.start(orderer);
      expect(cluster.node(orderer).orderer!.store.channels()).toEqual([]);
    }
    const isRepaired = () => cluster.channelOf(orderer)?.membership.isMember === true;
    expect(cluster.world.runUntil(isRepaired, 30_000)).toBe(true);
    awaitVoters(cluster, NAMES);
    expect(cluster.blocksOf(orderer)[1]).toEqual(cluster.blocksOf('orderer1')[1]);
  },
);
