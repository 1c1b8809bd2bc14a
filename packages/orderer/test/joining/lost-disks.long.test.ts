/**
 * An orderer restores unusable data from the other members. It fetches damaged blocks individually,
 * and rejoins as a new node after other damage or a rollback.
 */

import { frameIn } from '@cairn/test/support/forged-frames';
import { describe, expect, test } from 'vitest';
import type { Frame } from '../../src/frames/index.ts';
import { MemoryCluster, subjects } from '../support/memory-cluster.ts';

const CHANNEL = 'mychannel';
const TABLE_AT = 5;
const tables = { block: 'B', entry: 'L', number: 'N', state: 'S', manifest: 'm' } as const;

function running(seed: number) {
  const cluster = new MemoryCluster({ seed, orderers: 3 });
  cluster.start();
  const leader = cluster.awaitLeader();
  submit(cluster, 6);
  cluster.world.runFor(3_000);
  const name = cluster.nodes.find((node) => node.name !== leader)!.name;
  return { cluster, name };
}

let submitted = 0;
function submit(cluster: MemoryCluster, count: number): void {
  for (let at = 0; at < count; at += 1) {
    const id = { 'Nats-Msg-Id': `id-${submitted++}` };
    expect(cluster.call(subjects.submit(CHANNEL), 'x', id).status).toBe(200);
  }
}

function damage(cluster: MemoryCluster, name: string, table: string): void {
  const { content } = cluster.node(name);
  const keys = [...content.keys()].filter((key) => key[0] === '\x10' && key[TABLE_AT] === table);
  for (const key of keys) {
    const value = Uint8Array.from(content.get(key)!);
    value[value.length >> 1]! ^= 1;
    content.set(key, value);
  }
  expect(keys.length).toBeGreaterThan(0);
}

const isWell = (cluster: MemoryCluster, name: string): boolean => {
  const channel = cluster.node(name).orderer?.channel(CHANNEL);
  const others = cluster.nodes.filter((node) => node.name !== name);
  return (
    channel !== undefined &&
    channel.state === 'active' &&
    channel.damage.count === 0 &&
    !channel.membership.lacksVote &&
    others.every((other) => cluster.channelOf(other.name).height === channel.height)
  );
};

function expectSameBlocks(cluster: MemoryCluster, name: string): void {
  const height = cluster.channelOf(name).height;
  for (let number = 0; number < height; number += 1) {
    const [here, there] = cluster.nodes.map((node) => {
      const { json } = cluster.call(subjects.fetchFrom(CHANNEL, node.name), `${number}`);
      return json.block?.hash;
    });
    expect(here, `block ${number}`).toBe(there);
    expect(here).toBeDefined();
  }
}

describe('on a running orderer', () => {
  test.each(['block', 'number', 'entry'] as const)(
    'every damaged record in table "%s" is found and replaced, even if nothing reads it',
    (table) => {
      const { cluster, name } = running(51);
      damage(cluster, name, tables[table]);
      cluster.world.runFor(60_000);
      expect(isWell(cluster, name)).toBe(true);
      expectSameBlocks(cluster, name);
      submit(cluster, 2);
    },
  );
});

describe('a starting orderer', () => {
  test.each(['state', 'manifest'] as const)(
    'with damage in table "%s" recovers, and votes again',
    (table) => {
      const { cluster, name } = running(53);
      cluster.kill(name);
      damage(cluster, name, tables[table]);
      cluster.start(name);
      submit(cluster, 8);
      expect(cluster.world.runUntil(() => isWell(cluster, name), 60_000)).toBe(true);
      expectSameBlocks(cluster, name);
    },
  );

  test('with an older copy of its directory does not vote until it has rejoined as a voter', () => {
    const { cluster, name } = running(54);
    cluster.kill(name);
    const copy = new Map(cluster.node(name).content);
    cluster.start(name);
    submit(cluster, 3);
    cluster.world.runFor(2_000);
    cluster.kill(name);
    cluster.node(name).content = copy;
    // Restart the leader, so that it no longer remembers what this orderer has acknowledged.
    const leader = cluster.awaitLeader();
    cluster.kill(leader);
    cluster.start(leader);
    cluster.start(name);
    expect(cluster.world.runUntil(() => cluster.channelOf(name).state === 'failed', 5_000)).toBe(
      true,
    );
    expect(cluster.channelOf(name).problem?.code).toBe('DATA_OLDER_THAN_ACKNOWLEDGED');
    expect(cluster.world.runUntil(() => isWell(cluster, name), 60_000)).toBe(true);
    expectSameBlocks(cluster, name);
  });

  test.each([0, 2])(
    'with an older copy is detected by the leader without a vote request (%i blocks later)',
    (later) => {
      const { cluster, name } = running(56);
      const leader = cluster.leader()!.name;
      const copy = new Map(cluster.node(name).content);
      submit(cluster, 5);
      cluster.world.runFor(1_000);
      cluster.kill(name);
      cluster.node(name).content = copy;
      const isVote = (payload: Uint8Array) => (frameIn(payload) as Frame).kind === 'vote';
      cluster.between = (_to, payload) => (isVote(payload) ? [] : [payload]);
      let appends = 0;
      const subject = subjects.raft({ channel: CHANNEL, to: name, from: leader });
      cluster.clientBus.subscribe(subject, () => {
        appends += 1;
      });
      cluster.start(name);
      submit(cluster, later);
      const isStopped = () => cluster.problemsOf(name).length > 0;
      expect(cluster.world.runUntil(isStopped, 2_000)).toBe(true);
      expect(cluster.world.runUntil(() => isWell(cluster, name), 60_000)).toBe(true);
      expectSameBlocks(cluster, name);
      expect(appends).toBeLessThan(100);
    },
  );

  test('leaves its damaged data unchanged while the channel has no majority', () => {
    const { cluster, name } = running(55);
    for (const node of cluster.nodes) cluster.kill(node.name);
    damage(cluster, name, tables.block);
    cluster.start(name);
    cluster.world.runFor(30_000);
    expect([...cluster.node(name).content.keys()].some((key) => key[TABLE_AT] === 'B')).toBe(true);
  });
});

describe('a damaged copy of a channel', () => {
  const hasLeft = (cluster: MemoryCluster, name: string): boolean =>
    cluster.node(name).orderer!.store.left().length > 0;

  test('is kept while it holds the only intact copy of a block', () => {
    const { cluster, name } = running(57);
    cluster.kill(name);
    damage(cluster, name, tables.block);
    const blockTwo = `\x10\0\0\0\0B${'\0'.repeat(7)}\x02`;
    for (const { content } of cluster.alive) content.set(blockTwo, new Uint8Array(1));
    const isKnown = () => cluster.alive.every((it) => cluster.channelOf(it.name).damage.count > 0);
    expect(cluster.world.runUntil(isKnown, 30_000)).toBe(true);
    cluster.start(name);
    cluster.world.runFor(15_000);
    expect(hasLeft(cluster, name)).toBe(false);
  });

  test('is kept until a quorum of the other members holds all committed blocks', () => {
    const { cluster, name } = running(58);
    const leader = cluster.awaitLeader();
    const lagging = cluster.nodes.find((node) => ![name, leader].includes(node.name))!.name;
    // The lagging member keeps the leader in power by responding to heartbeats, but receives no
    // blocks.
    cluster.between = (to, payload) =>
      to === lagging && (frameIn(payload) as Frame).kind === 'append' ? [] : [payload];
    submit(cluster, 1);
    cluster.kill(name);
    damage(cluster, name, tables.block);
    cluster.start(name);
    cluster.world.runFor(15_000);
    expect(hasLeft(cluster, name)).toBe(false);
    cluster.between = (_to, payload) => [payload];
    expect(cluster.world.runUntil(() => isWell(cluster, name), 60_000)).toBe(true);
  });

  test('is replaced, and rejoins as a new node, if neither the channel name nor block 0 can be read', () => {
    const { cluster, name } = running(59);
    const { directory } = cluster.channelOf(name).membership;
    cluster.kill(name);
    cluster.node(name).content.delete('\x02\0\0\0\0');
    damage(cluster, name, tables.block);
    cluster.start(name);
    expect(cluster.world.runUntil(() => isWell(cluster, name), 60_000)).toBe(true);
    expect(cluster.channelOf(name).membership.directory).not.toBe(directory);
  });

  test('is reported to an administrator who queries the channel', () => {
    const { cluster, name } = running(60);
    cluster.kill(name);
    damage(cluster, name, tables.block);
    cluster.start(name);
    const request = JSON.stringify({ step: 'ask', channel: CHANNEL });
    const { json } = cluster.call(subjects.admin(name, 'join'), request);
    expect(json).toMatchObject({ state: 'active', height: null, genesis: null });
  });
});
