/**
 * Damaged bytes on one orderer's disk are never served. Other members reply, and everything else
 * continues.
 */
import { utf8 } from '@cairn/ledger';
import { describe, expect, test } from 'vitest';
import { thisRelease } from '../../src/release.ts';
import { MemoryCluster, subjects } from '../support/memory-cluster.ts';

/** Starts three orderers with two channels, and damages block 2 of `mychannel` on a follower. */
function damaged() {
  const cluster = new MemoryCluster({ seed: 41, orderers: 3, channels: ['mychannel', 'another'] });
  cluster.start();
  cluster.awaitLeader();
  cluster.awaitLeader('another');
  for (const id of ['a', 'b', 'c']) {
    cluster.call(subjects.submit('mychannel'), 'x', { 'Nats-Msg-Id': id });
  }
  cluster.call(subjects.submit('another'), 'x');
  cluster.call(subjects.submit('another'), 'y');
  cluster.awaitHeight(4);
  cluster.world.runFor(3_000);
  const { name } = cluster.nodes.find((node) => node.name !== cluster.leader()!.name)!;
  damageBlock(cluster, name, 2);
  return { cluster, name };
}

function damageBlock(cluster: MemoryCluster, name: string, number: number, channel?: string): void {
  const bytes = Buffer.from(cluster.channelOf(name, channel).visible.bytesOf(number));
  const { content } = cluster.node(name);
  const [key, value] = [...content].find(([, stored]) => bytes.equals(stored))!;
  const changed = Uint8Array.from(value);
  changed[changed.length - 1]! ^= 1;
  content.set(key, changed);
}

/** Streams all blocks, and returns their numbers and the final status. */
function streamOf({ clientBus: bus }: MemoryCluster): readonly (string | undefined)[] {
  const inbox = bus.createInbox();
  const heard: (string | undefined)[] = [];
  bus.subscribe(inbox, (message) => {
    heard.push(message.header('Cairn-Block') ?? message.header('Status'));
    if (message.reply !== null) bus.publish(message.reply, new Uint8Array(0));
  });
  const request = utf8('{"start":"oldest","content":"bytes"}');
  bus.publish(subjects.deliver('mychannel'), request, { reply: inbox });
  return heard;
}

/** Checks that the channel keeps running on that orderer, and reports the damaged block. */
function expectToGoOn(cluster: MemoryCluster, name: string): void {
  expect(cluster.channelOf(name).state).toBe('active');
  const { problem, state } = cluster.call(subjects.infoFrom('mychannel', name), '').json;
  expect(state).not.toBe('stopped');
  expect(problem.code).toBe('DATA_DAMAGED');
  expect(problem.message).toMatch(/^Damaged on this disk: block 2\./);
  expect(cluster.channelOf(name, 'another').damage.count).toBe(0);
  const { height } = cluster.channelOf(name);
  expect(cluster.call(subjects.submit('mychannel'), 'resumed').status).toBe(200);
  cluster.awaitHeight(height + 1);
}

describe('a damaged block', () => {
  test('causes DATA_DAMAGED if the request is addressed to the orderer that has it', () => {
    const { cluster, name } = damaged();
    const subject = subjects.fetchFrom('mychannel', name);
    expect(cluster.call(subject, '2').json.error).toMatchObject({
      code: 'DATA_DAMAGED',
      retryable: true,
      message: `On the disk of ${name}, block 2 of mychannel is damaged: ask another orderer.`,
    });
    expect(cluster.call(subject, '1').json.block.number).toBe(1);
    expectToGoOn(cluster, name);
  });

  test('is served by another member if the request addresses no specific orderer', () => {
    const { cluster, name } = damaged();
    for (let turn = 0; turn < 12; turn++) {
      expect(cluster.call(subjects.fetch('mychannel'), '2').json.block.number).toBe(2);
      expect(cluster.call(subjects.fetch('mychannel'), 'proof 2 0').json, 'no refusal').toBeNull();
    }
    expectToGoOn(cluster, name);
  });

  test('is served by another member right after a start, when no leader is known yet', () => {
    const { cluster, name } = damaged();
    cluster.kill(name);
    cluster.start(name);
    expect(cluster.channelOf(name).leaderName).toBeNull();
    for (let turn = 0; turn < 12; turn++) {
      expect(cluster.call(subjects.fetch('mychannel'), '2').json.block.number).toBe(2);
    }
  });

  test('is served as long as one member has it intact', () => {
    const { cluster, name } = damaged();
    const leader = cluster.leader()!.name;
    damageBlock(cluster, leader, 2);
    const third = cluster.nodes.find((node) => node.name !== name && node.name !== leader)!;
    damageBlock(cluster, third.name, 3);
    for (let turn = 0; turn < 12; turn++) {
      expect(cluster.call(subjects.fetch('mychannel'), '2').json.block.number).toBe(2);
      expect(cluster.call(subjects.fetch('mychannel'), '3').json.block.number).toBe(3);
    }
    for (const each of cluster.nodes) damageBlock(cluster, each.name, 1);
    const { error } = cluster.call(subjects.fetch('mychannel'), '1').json;
    expect(error.code, 'no member has it').toBe('DATA_DAMAGED');
  });

  test('is delivered intact in the block stream of every member', () => {
    const { cluster } = damaged();
    const streams = Array.from({ length: 12 }, () => streamOf(cluster));
    cluster.world.runFor(1_000);
    for (const heard of streams) expect(heard).toEqual(['0', '1', '2', '3']);
  });

  test('ends a stream with 503 instead of being skipped if no member has it', () => {
    const { cluster, name } = damaged();
    for (const other of cluster.alive) if (other.name !== name) other.bus!.disconnect();
    const heard = streamOf(cluster);
    cluster.world.runFor(1_900);
    for (const other of cluster.alive) if (other.name !== name) other.bus!.reconnect();
    expect(heard).toEqual(['0', '1', '503']);
    cluster.awaitLeader();
    expectToGoOn(cluster, name);
  });

  test('that holds the configuration does not stop a leaderless node when a non-member contacts the node', () => {
    const { cluster, name } = damaged();
    damageBlock(cluster, name, 0);
    for (const other of cluster.alive) if (other.name !== name) other.bus!.disconnect();
    const channel = cluster.channelOf(name);
    expect(cluster.world.runUntil(() => channel.leaderName === null, 30_000)).toBe(true);
    const subject = subjects.raft({ channel: 'mychannel', to: name, from: 'stranger' });
    cluster.clientBus.publish(subject, Uint8Array.of(thisRelease.frames.at(-1)!.number));
    cluster.world.runFor(100);
    expect([channel.state, channel.problem]).toEqual(['active', null]);
  });
});

test('a block that no member has does not delay the repair of another channel', () => {
  const { cluster, name } = damaged();
  for (const node of cluster.nodes) if (node.name !== name) damageBlock(cluster, node.name, 2);
  damageBlock(cluster, name, 1, 'another');
  cluster.call(subjects.fetchFrom('mychannel', name), '2');
  cluster.call(subjects.fetchFrom('another', name), '1');
  cluster.world.runFor(1_500);
  expect(cluster.channelOf(name).repair.state).toBe('waiting');
  expect(cluster.channelOf(name, 'another').counters.blocksRepaired).toBe(1);
});

test('leadership moves to the only member whose id index is intact', () => {
  const cluster = new MemoryCluster({ seed: 41, orderers: 3 });
  cluster.start();
  cluster.awaitLeader();
  const submit = () => cluster.call(subjects.submit('mychannel'), 'x', { 'Nats-Msg-Id': 'a' }).json;
  const { block } = submit();
  cluster.call(subjects.submit('mychannel'), 'x');
  cluster.world.runFor(3_000);
  const [first, second, intact] = cluster.nodes;
  // Without this block, no member can rebuild its index.
  for (const { name } of cluster.nodes) damageBlock(cluster, name, block);
  for (const { content } of [first!, second!]) {
    const [key, page] = [...content].find(([each]) => each[0] === '\x10' && each[5] === 'p')!;
    content.set(key, page.with(9, page[9]! ^ 1));
  }
  cluster.channelOf(cluster.awaitLeader()).leadership.transfer(first!.name);
  cluster.world.runFor(1_000);
  expect(cluster.awaitLeader()).toBe(first!.name);
  for (let tries = 0; tries < 60 && submit()?.status !== 200; tries++) {
    cluster.world.runFor(1_000);
  }
  expect(submit()).toMatchObject({ status: 200, block, duplicate: true });
  expect(cluster.awaitLeader()).toBe(intact!.name);
});
