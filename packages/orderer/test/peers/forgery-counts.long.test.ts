/** Routine changes of keys and members must not look like forgery to `CairnForgedMessages`. */
import { encodeKey, type OrdererName } from '@cairn/ledger';
import { nodeCrypto } from '@cairn/platform';
import { describe, expect, test } from 'vitest';
import { kindOf } from '../../src/frames/envelope.ts';
import { MemoryCluster } from '../support/memory-cluster.ts';
import { A, B, recoverChannel, recoverOn, SURVIVOR, startCluster } from '../support/recovery.ts';
import {
  awaitVoters,
  changeMembers,
  followerIn,
  NAMES,
  propose,
  remove,
  rotateKey,
  started,
} from '../support/removal.ts';

const ALERT_THRESHOLD = 100;
/** A few frames are in flight whenever a key changes. */
const ROUTINE_MAX = 20;

/** Returns the highest count among the orderers, because the alert applies to each of them. */
function countForged(cluster: MemoryCluster): number {
  const counts = cluster.alive.map(({ orderer }) => {
    const { dropped } = orderer!.traffic;
    return (dropped.get('badCode') ?? 0) + (dropped.get('repeated') ?? 0);
  });
  return Math.max(...counts);
}

/** Restarts an orderer with its blocks and a new key, as `cairn orderer rotate-key` does. */
function replaceKey(cluster: MemoryCluster, name: string): void {
  const node = cluster.node(name);
  let pending = cluster.genesis.size;
  for (const [channel, { hash }] of cluster.genesis)
    node.orderer!.bootstrap.renumber(channel, hash, null, () => pending--);
  expect(cluster.world.runUntil(() => pending === 0, 5_000)).toBe(true);
  cluster.kill(name);
  node.signer = nodeCrypto.createSigner(cluster.world.random.bytes(32));
  cluster.start(name);
}

function add(cluster: MemoryCluster, name: string, channel: string): void {
  const key = encodeKey(cluster.node(name).signer.publicKey);
  const member = { name: name as OrdererName, key, role: 'voter' } as const;
  changeMembers(cluster, (members) => [...members, member], channel);
}

test('a rotation is not counted, however long the operator pauses between its steps', () => {
  const channels = ['mychannel', ...Array.from({ length: 5 }, (_, at) => `channel${at}`)];
  const cluster = started(1, channels);
  for (const channel of channels) remove(cluster, 'orderer4', channel);
  replaceKey(cluster, 'orderer4');
  for (const group of [channels.slice(0, 1), channels.slice(1)]) {
    cluster.world.runFor(60_000);
    for (const channel of group) add(cluster, 'orderer4', channel);
  }
  cluster.world.runFor(20_000);
  for (const channel of channels) {
    const { isMember, lacksVote } = cluster.channelOf('orderer4', channel).membership;
    expect({ isMember, lacksVote }).toEqual({ isMember: true, lacksVote: false });
  }
  expect(countForged(cluster)).toBeLessThan(ROUTINE_MAX);
});

test.each(['empty', 'outdated'])(
  'a long catch-up of an %s member after a rotation is not counted',
  (data) => {
    const cluster = started(2, ['mychannel']);
    const leader = cluster.awaitLeader();
    const [rotated, late] = NAMES.filter((name) => name !== leader) as [string, string];
    cluster.kill(late);
    rotateKey(cluster, rotated, NAMES);
    if (data === 'empty') cluster.wipe(late);
    cluster.between = (to, frame) => (to === late && kindOf(frame) === 'append' ? [] : [frame]);
    cluster.start(late);
    cluster.world.runFor(60_000);
    cluster.between = (_, frame) => [frame];
    cluster.awaitHeight(cluster.channelOf(leader).height);
    awaitVoters(cluster, NAMES);
    expect(countForged(cluster)).toBeLessThan(ROUTINE_MAX);
  },
);

test('a former member that keeps its copy is not counted after a rotation', () => {
  const cluster = started(3, ['mychannel']);
  remove(cluster, 'orderer4');
  rotateKey(cluster, 'orderer3', NAMES.slice(0, 3));
  cluster.world.runFor(60_000);
  expect(countForged(cluster)).toBeLessThan(ROUTINE_MAX);
});

test.each(['its original key', 'a rotated key'])(
  'new orderers that rejoin a survivor with %s under their old names are not counted',
  (key) => {
    const cluster = startCluster({ seed: 5 });
    if (key === 'a rotated key') rotateKey(cluster, SURVIVOR, [A, B, SURVIVOR]);
    for (const name of [A, B]) cluster.kill(name);
    recoverOn(cluster, SURVIVOR);
    changeMembers(cluster, (members) => members.filter(({ name }) => name === SURVIVOR));
    cluster.between = (_, frame) => (kindOf(frame) === 'append' ? [] : [frame]);
    for (const name of [A, B]) {
      cluster.world.runFor(2_000);
      cluster.wipe(name);
      cluster.node(name).signer = nodeCrypto.createSigner(cluster.world.random.bytes(32));
      cluster.start(name);
      add(cluster, name, 'mychannel');
    }
    cluster.world.runFor(60_000);
    cluster.between = (_, frame) => [frame];
    awaitVoters(cluster, [A, B, SURVIVOR]);
    expect(countForged(cluster)).toBeLessThan(ROUTINE_MAX);
  },
);

describe('with many channels', () => {
  const channels = ['mychannel', ...Array.from({ length: 15 }, (_, at) => `channel${at}`)];

  function startChannels(): MemoryCluster {
    const cluster = new MemoryCluster({ seed: 8, orderers: 3, channels });
    cluster.start();
    for (const channel of channels) cluster.awaitLeader(channel);
    cluster.world.runFor(2_000);
    return cluster;
  }

  /** Follows `cairn orderer replace`. */
  function replaceMachines(cluster: MemoryCluster, names: readonly string[]): void {
    const change = (edit: Parameters<typeof changeMembers>[1]) => {
      for (const channel of channels) changeMembers(cluster, edit, channel);
    };
    for (const name of names) if (cluster.node(name).orderer) cluster.kill(name);
    cluster.world.runFor(3_000);
    change((members) => members.filter(({ name }) => !names.includes(name)));
    cluster.world.runFor(3_000);
    const added = names.map((name) => {
      cluster.wipe(name);
      const signer = nodeCrypto.createSigner(cluster.world.random.bytes(32));
      cluster.node(name).signer = signer;
      cluster.start(name);
      return {
        name: name as OrdererName,
        key: encodeKey(signer.publicKey),
        role: 'voter' as const,
      };
    });
    change((members) => [...members, ...added]);
    awaitAllVoters(cluster);
  }

  function awaitAllVoters(cluster: MemoryCluster): void {
    const hasVotes = (name: string) =>
      channels.every((channel) => {
        const membership = cluster.node(name).orderer!.channel(channel)?.membership;
        return membership?.isMember && !membership.lacksVote;
      });
    expect(cluster.world.runUntil(() => [A, B, SURVIVOR].every(hasVotes), 60_000)).toBe(true);
    cluster.world.runFor(3_000);
  }

  function rebuild(cluster: MemoryCluster): void {
    for (const name of [A, B, SURVIVOR]) cluster.kill(name);
    cluster.start(SURVIVOR);
    cluster.world.runFor(5_000);
    for (const channel of channels) recoverChannel(cluster, SURVIVOR, channel);
    replaceMachines(cluster, [A, B]);
  }

  function loseDisk(cluster: MemoryCluster): void {
    cluster.kill(A);
    cluster.wipe(A);
    cluster.start(A);
    awaitAllVoters(cluster);
  }

  test.each([
    ['a lost disk', loseDisk],
    ['a rebuild from one orderer', rebuild],
  ])('%s is not counted, even if the genesis block lists retired keys', (_, repair) => {
    const cluster = startChannels();
    replaceMachines(cluster, [SURVIVOR]);
    repair(cluster);
    // The count must not grow with the number of channels.
    expect(countForged(cluster)).toBeLessThan(channels.length / 2);
  });
});

test('a channel without a quorum that still lists a replaced key is not counted', () => {
  const cluster = started(9);
  for (const name of ['orderer2', 'orderer3']) remove(cluster, name, 'audit');
  rotateKey(cluster, 'orderer4', NAMES);
  const before = countForged(cluster);
  cluster.world.runFor(60_000);
  expect(countForged(cluster) - before).toBeLessThan(ALERT_THRESHOLD / 10);
});

/** Stops orderer4, and removes it from these channels without its knowledge. */
function removeWhileDown(cluster: MemoryCluster, ...channels: string[]): void {
  cluster.kill('orderer4');
  for (const channel of channels) propose(cluster, 'orderer4', channel);
  cluster.world.runFor(3_000);
}

test("an orderer that missed its removal from one channel and a peer's rotation is not counted", () => {
  const cluster = started(6);
  removeWhileDown(cluster, 'mychannel');
  for (const channel of cluster.genesis.keys()) remove(cluster, 'orderer3', channel);
  replaceKey(cluster, 'orderer3');
  add(cluster, 'orderer3', 'mychannel');
  cluster.start('orderer4');
  cluster.awaitLeader('audit');
  add(cluster, 'orderer3', 'audit');
  cluster.world.runFor(60_000);
  expect(countForged(cluster)).toBeLessThan(ROUTINE_MAX);
});

test('an orderer that missed its removal and then changed its key is not counted', () => {
  const cluster = started(7, ['mychannel']);
  removeWhileDown(cluster, 'mychannel');
  cluster.start('orderer4');
  cluster.world.runFor(5_000);
  replaceKey(cluster, 'orderer4');
  cluster.world.runFor(60_000);
  expect(countForged(cluster)).toBeLessThan(ROUTINE_MAX);
});

test("a process that uses a member's name with another key reaches the alert's threshold", () => {
  const cluster = started(4, ['mychannel']);
  replaceKey(cluster, followerIn(cluster));
  cluster.world.runFor(120_000);
  expect(countForged(cluster)).toBeGreaterThan(ALERT_THRESHOLD);
});
