/** No repair and no recovery deletes the last copy of a block. */
import { toHex } from '@cairn/ledger';
import { describe, expect, test } from 'vitest';
import { MemoryCluster, subjects } from '../support/memory-cluster.ts';

const CHANNEL = 'mychannel';
const BLOCKS = 12;

function submit(cluster: MemoryCluster, prefix: string, count: number): void {
  for (let at = 0; at < count; at += 1) {
    const id = { 'Nats-Msg-Id': `${prefix}-${at}` };
    expect(cluster.call(subjects.submit(CHANNEL), 'x', id).status).toBe(200);
  }
}

function running(orderers: number): MemoryCluster {
  const cluster = new MemoryCluster({ seed: 71, orderers });
  cluster.start();
  cluster.awaitLeader();
  submit(cluster, 'early', BLOCKS);
  cluster.world.runFor(3_000);
  return cluster;
}

/** Returns the keys of a table of the first copy of the channel, in order. */
const keysOf = (cluster: MemoryCluster, name: string, table = ''): string[] =>
  [...cluster.node(name).content.keys()]
    .filter((key) => key.startsWith(`\x10\0\0\0\0${table}`))
    .sort();

/** Deletes the last `count` records of each table, as a lost page does. */
function lose(cluster: MemoryCluster, name: string, tables: string, count = 1): void {
  for (const table of tables) {
    for (const key of keysOf(cluster, name, table).slice(-count))
      cluster.node(name).content.delete(key);
  }
}

function flip(cluster: MemoryCluster, name: string, key: string, at: number): void {
  const { content } = cluster.node(name);
  const value = Uint8Array.from(content.get(key)!);
  value[at < 0 ? value.length + at : at]! ^= 1;
  content.set(key, value);
}

const hashesOf = (cluster: MemoryCluster, name: string): string[] =>
  cluster.blocksOf(name).map(({ hash }) => toHex(hash));

function recover(cluster: MemoryCluster, name: string): void {
  const query = (hash: string | null) =>
    cluster.call(subjects.admin(name, 'recover'), JSON.stringify({ channel: CHANNEL, hash })).json;
  expect(query(query(null).hash)).toMatchObject({ recovered: true });
  expect(cluster.awaitLeader()).toBe(name);
}

function awaitVote(cluster: MemoryCluster, name: string): void {
  const votes = () => {
    const channel = cluster.node(name).orderer!.channel(CHANNEL);
    const newest = cluster.leader()?.orderer?.channel(CHANNEL)?.height;
    return channel?.membership.lacksVote === false && channel.height === newest;
  };
  expect(cluster.world.runUntil(votes, 60_000)).toBe(true);
}

describe('the only voter', () => {
  test.each([
    ['its state', 'S', 1],
    ['its terms', 'T', 1],
    ['its list of config blocks', 'C', 1],
    ['its last log entries', 'L', 3],
    ['the page with its state, terms, manifest and latest checksums', 'NSTm', 5],
    ['every checksum', 'NS', 100],
  ])('gets every block and receipt back by a recovery after losing %s', (_, tables, count) => {
    const cluster = running(1);
    submit(cluster, 'late', 2);
    const hashes = hashesOf(cluster, 'orderer1');
    cluster.kill('orderer1');
    lose(cluster, 'orderer1', tables, count);
    cluster.start();
    cluster.world.runFor(5_000);
    expect(cluster.leader()).toBeNull();
    recover(cluster, 'orderer1');
    cluster.world.runFor(5_000);
    expect(hashesOf(cluster, 'orderer1').slice(0, hashes.length)).toEqual(hashes);
    for (const id of ['early-0', 'late-1']) {
      const { json } = cluster.call(subjects.submit(CHANNEL), 'x', { 'Nats-Msg-Id': id });
      expect(json).toMatchObject({ status: 200, duplicate: true });
    }
    expect(cluster.channelOf('orderer1').damage.count).toBe(0);
  });

  test('repairs intact blocks that have lost their checksums', () => {
    const cluster = running(1);
    const hashes = hashesOf(cluster, 'orderer1');
    const { content } = cluster.node('orderer1');
    const lost = keysOf(cluster, 'orderer1', 'N').slice(3, 8);
    for (const key of lost) content.delete(key);
    expect(cluster.world.runUntil(() => lost.every((key) => content.has(key)), 60_000)).toBe(true);
    expect(hashesOf(cluster, 'orderer1')).toEqual(hashes);
  });

  test.each([
    ['header', 100],
    ['signature', 170],
    ['body', -1],
  ])('does not trust a block without a checksum if its %s is damaged', (_, at) => {
    const cluster = running(1);
    cluster.kill('orderer1');
    lose(cluster, 'orderer1', 'NS');
    flip(cluster, 'orderer1', keysOf(cluster, 'orderer1', 'B').at(-1)!, at);
    cluster.start();
    cluster.world.runFor(1_000);
    expect(cluster.node('orderer1').orderer!.unopened).toEqual([CHANNEL]);
    expect(keysOf(cluster, 'orderer1', 'B')).toHaveLength(BLOCKS + 1);
  });
});

test('a member with a damaged state supplies the block that the others have lost', () => {
  const cluster = running(3);
  const hashes = hashesOf(cluster, 'orderer1');
  for (const { name } of cluster.nodes) cluster.kill(name);
  for (const name of ['orderer1', 'orderer2'])
    flip(cluster, name, keysOf(cluster, name, 'B')[5]!, -1);
  lose(cluster, 'orderer3', 'S');
  cluster.start();
  cluster.world.runFor(60_000);
  awaitVote(cluster, 'orderer3');
  expect(hashesOf(cluster, 'orderer1').slice(0, hashes.length)).toEqual(hashes);
});

test('a damaged copy of a committed block is saved, but not as an abandoned block', () => {
  const cluster = running(3);
  cluster.kill('orderer1');
  for (const key of keysOf(cluster, 'orderer1', 'B').slice(0, 2))
    flip(cluster, 'orderer1', key, -1);
  cluster.node('orderer1').content.delete(keysOf(cluster, 'orderer1', 'N')[1]!);
  cluster.start('orderer1');
  expect(cluster.world.runUntil(() => keysOf(cluster, 'orderer1').length === 0, 60_000)).toBe(true);
  expect(cluster.node('orderer1').evidence.map(({ reason }) => reason)).toEqual(['unverified-1']);
});

describe('blocks that a recovery abandons', () => {
  /** Stops all members, after orderer3 has missed five acknowledged blocks. */
  function withLaggingMember(): MemoryCluster {
    const cluster = running(3);
    cluster.kill('orderer3');
    cluster.world.runFor(5_000);
    submit(cluster, 'late', 5);
    for (const name of ['orderer1', 'orderer2']) cluster.kill(name);
    return cluster;
  }

  const savedBy = (cluster: MemoryCluster, name: string): string[] =>
    cluster.node(name).evidence.map(({ reason }) => reason);
  const abandoned = [13, 14, 15, 16, 17].map((number) => `abandoned-${number}`);

  test('are saved before the log is truncated', () => {
    const cluster = withLaggingMember();
    lose(cluster, 'orderer1', 'S');
    cluster.start('orderer3');
    cluster.world.runFor(5_000);
    recover(cluster, 'orderer3');
    cluster.start('orderer1');
    awaitVote(cluster, 'orderer1');
    expect(savedBy(cluster, 'orderer1')).toEqual(abandoned);
  });

  test('are counted, and saved before a damaged copy is deleted', () => {
    const cluster = withLaggingMember();
    flip(cluster, 'orderer1', keysOf(cluster, 'orderer1', 'B')[0]!, -1);
    cluster.start('orderer3', 'orderer1');
    cluster.world.runFor(5_000);
    const request = JSON.stringify({ step: 'ask', channel: CHANNEL });
    const { json } = cluster.call(subjects.admin('orderer1', 'join'), request);
    expect(json).toMatchObject({ height: null, storedHeight: 18 });
    recover(cluster, 'orderer3');
    awaitVote(cluster, 'orderer1');
    expect(cluster.world.runUntil(() => keysOf(cluster, 'orderer1').length === 0, 5_000)).toBe(
      true,
    );
    expect(cluster.node('orderer1').evidence).toMatchObject([
      { reason: abandoned[0], blocks: abandoned.length },
    ]);
  });
});
