/**
 * Tests a fork, in which an old copy of a directory was restored and a majority continued without a
 * committed block.
 */
import type { MemberId } from '@cairn/raft';
import { describe, expect, test } from 'vitest';
import { MemoryCluster, subjects } from '../support/memory-cluster.ts';

const CHANNEL = 'mychannel';

interface Fork {
  readonly cluster: MemoryCluster;
  /** The orderer that holds the block that the other two have lost. */
  readonly alone: string;
  readonly others: readonly string[];
}

/**
 * L is the leader. A is stopped and backed up, and then B is stopped while L and A commit a block.
 * L then goes down, A is restored from the backup, and A and B continue.
 */
function forked(seed: number): Fork {
  const cluster = new MemoryCluster({ seed, orderers: 3 });
  cluster.start();
  const alone = cluster.awaitLeader();
  const [a, b] = cluster.nodes.map(({ name }) => name).filter((name) => name !== alone);
  const others = [a!, b!];
  cluster.call(subjects.submit(CHANNEL), 'first');
  cluster.awaitHeight(2);
  cluster.world.runFor(2_000);
  cluster.kill(a!);
  const copy = new Map(cluster.node(a!).content);
  cluster.start(a!);
  cluster.kill(b!);
  expect(cluster.call(subjects.submit(CHANNEL), 'lost').status).toBe(200);
  // After one more tick, the commit index on disk covers the block.
  cluster.world.runFor(500);
  cluster.kill(alone);
  cluster.kill(a!);
  cluster.node(a!).content = copy;
  // Make L forget the latest starts of its peers. Otherwise, L would detect that A runs on an old
  // copy, and would prevent the fork.
  const { content } = cluster.node(alone);
  for (const key of content.keys()) if (key.startsWith('\x05')) content.delete(key);
  cluster.start(a!, b!);
  cluster.awaitLeader();
  expect(cluster.call(subjects.submit(CHANNEL), 'instead').json.block).toBe(2);
  return { cluster, alone, others };
}

const hashAt = (cluster: MemoryCluster, subject: string): string =>
  cluster.call(subject, '2').json.block.hash;

function expectStopped({ cluster, alone, others }: Fork): void {
  const isStopped = () => cluster.channelOf(alone).state === 'failed';
  expect(cluster.world.runUntil(isStopped, 5_000)).toBe(true);
  cluster.world.runFor(100);
  const { state, problem } = cluster.call(subjects.infoFrom(CHANNEL, alone), '').json;
  expect(state).toBe('stopped');
  expect(problem.code).toBe('CHANNEL_FORKED');
  expect(problem.message).toContain('starting at block 2.');
  for (const name of others) expect(cluster.channelOf(name).problem).toBeNull();
  const majority = hashAt(cluster, subjects.fetchFrom(CHANNEL, others[0]!));
  const shared = Array.from({ length: 12 }, () => hashAt(cluster, subjects.fetch(CHANNEL)));
  expect(new Set(shared)).toEqual(new Set([majority]));
  expect(hashAt(cluster, subjects.fetchFrom(CHANNEL, alone))).not.toBe(majority);
  expect(cluster.call(subjects.submit(CHANNEL), 'resumed').status).toBe(200);
  const { error } = cluster.call(subjects.submitTo(CHANNEL, alone), 'refused').json;
  expect(error.code).toBe('CHANNEL_FORKED');
}

describe('a fork', () => {
  test.each([1, 2, 3, 4])(
    "stops the channel on the one orderer whose history differs from the majority's: seed %i",
    (seed) => {
      const fork = forked(seed);
      fork.cluster.start(fork.alone);
      expectStopped(fork);
      const kept = fork.cluster.node(fork.alone).evidence.map(({ reason }) => reason);
      expect(kept).toEqual(['CHANNEL_FORKED', 'CHANNEL_FORKED']);
    },
  );

  test('is remembered across a restart, even without a majority to confirm it', () => {
    const fork = forked(5);
    const { cluster, alone, others } = fork;
    cluster.start(alone);
    expectStopped(fork);
    cluster.kill(alone);
    cluster.kill(others[0]!);
    cluster.start(alone);
    expect(cluster.channelOf(alone).problem?.code).toBe('CHANNEL_FORKED');
    cluster.world.runFor(5_000);
    expect(cluster.leader(), 'one of three is no majority').toBeNull();
    cluster.start(others[0]!);
    cluster.awaitLeader();
    expectStopped(fork);
  });

  test('is detected again if its record is damaged, and the diverging blocks are kept', () => {
    const fork = forked(5);
    const { cluster, alone } = fork;
    cluster.start(alone);
    expectStopped(fork);
    cluster.kill(alone);
    const { content } = cluster.node(alone);
    const [key, record] = [...content].find(([each]) => each[0] === '\x10' && each[5] === 'F')!;
    content.set(key, record.with(7, record[7]! ^ 1));
    cluster.start(alone);
    cluster.world.runFor(10_000);
    expectStopped(fork);
  });

  test('keeps its blocks if other damage prevents the channel from opening', () => {
    const fork = forked(5);
    const { cluster, alone } = fork;
    cluster.start(alone);
    expectStopped(fork);
    cluster.kill(alone);
    const keysOf = (table: string) =>
      [...cluster.node(alone).content.keys()].filter(
        (key) => key[0] === '\x10' && key[5] === table,
      );
    const blocks = keysOf('B');
    for (const key of keysOf('S')) cluster.node(alone).content.delete(key);
    cluster.start(alone);
    cluster.world.runFor(30_000);
    expect(cluster.node(alone).orderer!.unopened).toHaveLength(1);
    expect(blocks).not.toEqual([]);
    expect(keysOf('B')).toEqual(blocks);
  });

  test("is detected at the leader's first message, even if the other history is far ahead", () => {
    const fork = forked(6);
    for (let more = 0; more < 70; more++) fork.cluster.call(subjects.submit(CHANNEL), 'more');
    fork.cluster.start(fork.alone);
    expectStopped(fork);
  });

  test('does not stop the other members if only one member claims it', () => {
    const cluster = new MemoryCluster({ seed: 7, orderers: 3 });
    cluster.start();
    const leader = cluster.awaitLeader();
    cluster.call(subjects.submit(CHANNEL), 'first');
    cluster.awaitHeight(2);
    for (const { name } of cluster.nodes) {
      if (name === leader) continue;
      const channel = cluster.channelOf(name);
      const { term, commit } = channel.statusSummary;
      const from = cluster.nodeId(leader) as MemberId;
      const prevTerm = (term + 5) as typeof term;
      const claim = { from, to: channel.nodeId, term: prevTerm, prevIndex: commit, prevTerm };
      channel.receive({ type: 'append', ...claim, commit, entries: [] });
    }
    cluster.world.runFor(3_000);
    for (const { name } of cluster.nodes) expect(cluster.channelOf(name).problem).toBeNull();
    cluster.awaitLeader();
    expect(cluster.call(subjects.submit(CHANNEL), 'second').status).toBe(200);
  });
});
