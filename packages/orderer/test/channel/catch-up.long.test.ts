/**
 * Orderers that have lost their data directory must catch up, whatever happens to their messages.
 * They do not know their node id until they receive the block that adds their node.
 */
import { expect, test } from 'vitest';
import { catchUpBytesOf } from '../../src/peers/channel-link.ts';
import { MemoryCluster, subjects } from '../support/memory-cluster.ts';

const CHANNEL = 'mychannel';
const MEBIBYTE = 1024 * 1024;
/**
 * These blocks need several appends. Until the orderer has caught up, the channel lists both its
 * lost node and its new one.
 */
const CHAIN = 32;
const LARGE = 'x'.repeat(60_000);
/** More appends than a leader sends without an acknowledgement. */
const APPENDS = 80;

function submit(cluster: MemoryCluster, count: number, payload = 'x'): void {
  for (let at = 0; at < count; at += 1) {
    expect(cluster.call(subjects.submit(CHANNEL), payload).status).toBe(200);
  }
}

/** Deletes the orderer's data directory, and partitions it once it has part of the chain. */
function wipeAndCutOff(cluster: MemoryCluster, name: string): void {
  cluster.kill(name);
  cluster.wipe(name);
  cluster.start(name);
  const hasBegun = () => (cluster.node(name).orderer?.channel(CHANNEL)?.height ?? 0) > 1;
  expect(cluster.world.runUntil(hasBegun, 20_000)).toBe(true);
  expect(cluster.channelOf(name).membership.isNamed).toBe(false);
  const isCut = cluster.isCut;
  cluster.isCut = (from, to) => from === name || to === name || isCut(from, to);
}

test.each([
  [3, 1],
  [5, 2],
])(
  'in a cluster of %i, %i orderers without data catch up despite lost messages',
  (orderers, count) => {
    const cluster = new MemoryCluster({ seed: 71, orderers });
    cluster.start();
    const leader = cluster.awaitLeader();
    submit(cluster, CHAIN, LARGE);
    const followers = cluster.nodes.map(({ name }) => name).filter((name) => name !== leader);
    const names = followers.slice(0, count);
    for (const name of names) wipeAndCutOff(cluster, name);
    submit(cluster, APPENDS);
    cluster.isCut = () => false;
    const { height } = cluster.channelOf(leader);
    const hasCaughtUp = (name: string) => {
      const channel = cluster.channelOf(name);
      return channel.height >= height && !channel.membership.lacksVote;
    };
    expect(cluster.world.runUntil(() => names.every(hasCaughtUp), 20_000)).toBe(true);
    expect(cluster.leader()?.name).toBe(leader);
  },
);

test('little data is in flight to an orderer that hangs while catching up', () => {
  const cluster = new MemoryCluster({ seed: 72, orderers: 3 });
  cluster.start();
  const leader = cluster.awaitLeader();
  submit(cluster, 6 * CHAIN, LARGE);
  const name = cluster.nodes.find((node) => node.name !== leader)!.name;
  const sentBytes = () => {
    const { counts } = cluster.node(leader).orderer!.traffic;
    return counts.find(({ kind, direction }) => kind === 'append' && direction === 'out')!.bytes;
  };
  const beforeBytes = sentBytes();
  wipeAndCutOff(cluster, name);
  cluster.world.runFor(13_000);
  const receivedBytes = cluster.channelOf(name).height * LARGE.length;
  expect(sentBytes() - beforeBytes - receivedBytes).toBeLessThan(17 * MEBIBYTE);
});

test('a member that catches up has a limited number of small blocks in flight', () => {
  const cluster = new MemoryCluster({ seed: 74, orderers: 3 });
  cluster.start();
  const leader = cluster.awaitLeader();
  const { name } = cluster.nodes.find((node) => node.name !== leader)!;
  const { nodeId } = cluster.channelOf(name);
  cluster.kill(name);
  submit(cluster, 5_000);
  const channel = cluster.channelOf(leader);
  cluster.start(name);
  let inflightMax = 0;
  const hasCaughtUp = () => {
    const { state, next, match } = channel.status.progress.find(({ id }) => id === nodeId)!;
    if (state === 'replicate') inflightMax = Math.max(inflightMax, next - 1 - match);
    return match === channel.status.last;
  };
  expect(cluster.world.runUntil(hasCaughtUp, 20_000)).toBe(true);
  expect(inflightMax).toBe(4_096);
});

test("an orderer's channels share one limit on catch-up data in flight", () => {
  for (const channels of [0, 1]) expect(catchUpBytesOf(channels)).toBe(16 * MEBIBYTE);
  expect(100 * catchUpBytesOf(100)).toBeLessThanOrEqual(16 * MEBIBYTE);
  expect(1_000 * catchUpBytesOf(1_000)).toBeLessThanOrEqual(16 * MEBIBYTE);
});

test('no orderer reports a block as missing if the other orderers have it', () => {
  const cluster = new MemoryCluster({ seed: 73, orderers: 3 });
  cluster.start();
  const leader = cluster.awaitLeader();
  const [late] = cluster.nodes.map(({ name }) => name).filter((name) => name !== leader);
  cluster.kill(late!);
  submit(cluster, 5 * CHAIN, LARGE);
  const { height } = cluster.channelOf(leader);
  cluster.start(late!);
  const replies = new Set<string | number>();
  const isLate = () => (cluster.node(late!).orderer?.channel(CHANNEL)?.height ?? 0) < height;
  while (isLate()) {
    const { status, json } = cluster.call(subjects.fetch(CHANNEL), `${height - 1}`);
    replies.add(status === 200 ? 200 : json.error.code);
  }
  expect(replies.size).toBeGreaterThan(0);
  expect(replies).not.toContain('BLOCK_NOT_FOUND');
  const none = cluster.call(subjects.fetch(CHANNEL), `${height + 1_000}`);
  expect(none.json.error.code).toBe('BLOCK_NOT_FOUND');
});
