/**
 * Readers get pruned blocks from an archive or another member, or get a retryable error. Nothing
 * else is affected.
 */
import { TILE_WIDTH, toHex, utf8 } from '@cairn/ledger';
import { networkFailure } from '@cairn/platform';
import type { BusMessage } from '@cairn/transport';
import { beforeEach, describe, expect, test } from 'vitest';
import { MemoryCluster, subjects } from '../../support/memory-cluster.ts';

const FIRST = 'http://first.example';
const SECOND = 'http://second.example';
const BLOCKS = 600;
const ALL = ['orderer1', 'orderer2', 'orderer3'];
const CHANNEL = 'mychannel';
const fetch = subjects.fetch(CHANNEL);
const submit = subjects.submit(CHANNEL);

let cluster: MemoryCluster;
/** All blocks, as they were before pruning. */
let blocks: Uint8Array[];
let channelId: string;

/** Creates 600 blocks of one transaction each. Both archives have the first 512. */
function begin(seed: number): void {
  cluster = new MemoryCluster({
    seed,
    orderers: 3,
    batch: { maxTransactions: 1 },
    archives: [FIRST, SECOND],
  });
  cluster.start();
  const leader = cluster.awaitLeader();
  for (let height = cluster.channelOf(leader).height; height < BLOCKS; height += 1) {
    cluster.request(submit, `${height}`, { 'Nats-Msg-Id': `id-${height}` });
    if (height % 50 === 0) cluster.world.runFor(200);
  }
  cluster.awaitHeight(BLOCKS);
  cluster.world.runFor(5_000);
  blocks = cluster.blocksOf(leader).map(({ bytes }) => Uint8Array.from(bytes));
  channelId = toHex(cluster.channelOf(leader).channelId);
  for (const address of [FIRST, SECOND]) cluster.archive.fill(address, channelId, blocks);
}

/** Prunes the first 256 blocks on these orderers. */
function cut(names: readonly string[] = ALL): void {
  for (const name of names) {
    const { store } = cluster.node(name).orderer!;
    let isDone = false;
    store.channel(cluster.channelOf(name).channelId).cut(() => {
      isDone = true;
    });
    expect(cluster.world.runUntil(() => isDone, 1_000)).toBe(true);
  }
}

function read(number: number, subject = fetch): Uint8Array | string {
  const { json, message } = cluster.call(subject, `${number}`, {
    Accept: 'application/octet-stream',
  });
  return json?.error?.code ?? message!.payload;
}

interface Stream {
  readonly blocks: Uint8Array[];
  end: string | null;
}

function stream(start: number, stop: number): Stream {
  const bus = cluster.clientBus;
  const inbox = bus.createInbox();
  const stream: Stream = { blocks: [], end: null };
  bus.subscribe(inbox, (message: BusMessage) => {
    if (message.header('Cairn-Block') !== undefined) stream.blocks.push(message.payload);
    const status = message.header('Status') ?? '100';
    if (status !== '100') stream.end = status;
    if (message.reply !== null) bus.publish(message.reply, new Uint8Array(0));
  });
  const request = { start, stop, content: 'bytes' };
  bus.publish(subjects.deliver(CHANNEL), utf8(JSON.stringify(request)), { reply: inbox });
  return stream;
}

const silence = (isSilent = true): void => {
  for (const address of [FIRST, SECOND]) {
    if (isSilent) cluster.archive.silent.add(address);
    else cluster.archive.silent.delete(address);
  }
};

beforeEach(() => begin(7));

describe('a block that all orderers have pruned', () => {
  test('is served as before: as bytes, as JSON, with its proof and in a stream', () => {
    const before = cluster.call(fetch, '100').json;
    cut();
    expect(read(100)).toEqual(blocks[100]);
    expect(cluster.call(fetch, '100').json).toEqual(before);
    const proof = cluster.call(fetch, 'proof 101 0').message!.payload;
    expect(Buffer.from(proof).toString()).toMatch(/^c2sp\.org\/tlog-proof/);
    const all = stream(0, BLOCKS - 1);
    cluster.world.runFor(2_000);
    expect(all).toEqual({ blocks, end: '200' });
  });

  test('is fetched once for all concurrent readers', () => {
    cut();
    const name = cluster.leader()!.name;
    const replies = Array.from({ length: 20 }, () =>
      cluster.request(subjects.fetchFrom(CHANNEL, name), '100'),
    );
    cluster.world.runFor(100);
    expect(replies.every(({ status }) => status === 200)).toBe(true);
    // One archive read fetches the table of block lengths, and a second read fetches the block.
    expect(cluster.archive.reads).toHaveLength(2);
  });

  test('is accepted only from a source that has it intact', () => {
    cluster.archive.damage(FIRST, channelId, 100);
    cut();
    const all = stream(90, 110);
    cluster.world.runFor(500);
    expect(all).toEqual({ blocks: blocks.slice(90, 111), end: '200' });
    cluster.archive.damage(SECOND, channelId, 100);
    cluster.world.runFor(20_000);
    const { code, message, retryable } = cluster.call(fetch, '100').json.error;
    expect({ code, retryable }).toEqual({ code: 'ARCHIVE_DAMAGED', retryable: false });
    expect(message).toContain('restore it from a copy of the archive');
    // Orderers of release 0.4 send this request. They would delete their own copy of the block if
    // the reply had any other error code.
    const named = cluster.call(subjects.fetchFrom(CHANNEL, 'orderer1'), '100').json;
    expect(named.error).toMatchObject({ code: 'ARCHIVE_UNREACHABLE', cause: 'ARCHIVE_DAMAGED' });
    cluster.archive.refused.set(SECOND, networkFailure('notAllowed', ' (status 403)'));
    cluster.world.runFor(20_000);
    expect(cluster.call(fetch, '100').json.error).toMatchObject({
      code: 'ARCHIVE_UNREACHABLE',
      message: expect.stringContaining('the server does not allow it'),
      retryable: true,
    });
    cluster.archive.refused.clear();
    expect(read(101)).toEqual(blocks[101]);
  });

  test('is fetched about once per stream when many streams read at different positions', () => {
    cut();
    const { name } = cluster.leader()!;
    const { fetcher } = cluster.channelOf(name);
    const positions = Array.from({ length: 20 }, (_, at) => 1 + at * 10);
    const read = positions.map(() => 0);
    const next = (at: number): void => {
      const number = positions[at]! + read[at]!;
      if (number >= 250) return;
      fetcher.fetch(number, (isFound) => {
        expect([isFound, fetcher.find(number)]).toEqual([true, blocks[number]]);
        read[at]! += 1;
        cluster.world.after(1, () => next(at));
      });
    };
    for (const at of positions.keys()) next(at);
    cluster.world.runFor(2_000);
    expect(read).toEqual(positions.map((from) => 250 - from));
    const fetched = cluster.archive.reads.reduce((sum, { from, to }) => sum + to - from, 0);
    const bytesFrom = (from: number) =>
      blocks.slice(from, 250).reduce((sum, { length }) => sum + length, 0);
    const needed = positions.reduce((sum, from) => sum + bytesFrom(from), 0);
    expect(fetched).toBeLessThan(1.5 * needed);
  });

  test('still yields the original receipt for a resubmission, even without an archive', () => {
    const first = cluster.call(submit, '100', { 'Nats-Msg-Id': 'id-100' }).json;
    silence();
    cut();
    const again = cluster.call(submit, '100', { 'Nats-Msg-Id': 'id-100' }).json;
    expect(again).toMatchObject({ status: 200, block: first.block, blockHash: first.blockHash });
    expect(again.duplicate).toBe(true);
    const position = cluster.call(subjects.transaction(CHANNEL), 'id-100').json;
    expect(position).toMatchObject({ state: 'committed', block: first.block });
    expect(cluster.archive.reads).toEqual([]);
  });
});

describe('while no archive responds', () => {
  beforeEach(() => silence());

  test('readers get a retryable error within two seconds, and ordering is unaffected', () => {
    cut();
    const startedMs = cluster.world.nowMs;
    const reply = cluster.request(fetch, '100');
    const old = stream(100, 200);
    expect(cluster.call(submit, 'new').status).toBe(200);
    expect(cluster.world.nowMs - startedMs).toBeLessThan(50);
    cluster.world.runUntil(() => reply.done && old.end !== null, 10_000);
    expect(cluster.world.nowMs - startedMs).toBeLessThan(1_900);
    expect(reply.json.error).toMatchObject({ code: 'ARCHIVE_UNREACHABLE', retryable: true });
    expect(old).toEqual({ blocks: [], end: '503' });
    silence(false);
    cluster.world.runFor(4_000);
    expect(read(100)).toEqual(blocks[100]);
  });

  test('a member that keeps all blocks serves them to the others', () => {
    cut(['orderer1', 'orderer2']);
    for (const name of ALL) {
      const channel = cluster.channelOf(name);
      let isFound: boolean | null = null;
      if (name === 'orderer3') continue;
      channel.fetcher.fetch(100, (found) => {
        isFound = found;
      });
      cluster.world.runFor(5_000);
      expect(isFound).toBe(true);
      expect(channel.blocks.bytesOf(100)).toEqual(blocks[100]);
    }
  });

  test('an orderer that is addressed directly does not query the others', () => {
    cut(['orderer1', 'orderer2']);
    let requested = 0;
    cluster.clientBus.subscribe(subjects.fetchFrom(CHANNEL, 'orderer3'), ({ payload }) => {
      // Members also poll each other for the latest config block.
      if (Buffer.from(payload).toString() !== 'config') requested += 1;
    });
    expect(read(100, subjects.fetchFrom(CHANNEL, 'orderer1'))).toBe('ARCHIVE_UNREACHABLE');
    expect(requested).toBe(0);
  });
});

describe('an orderer that restarts with an empty disk', () => {
  const isBack = (name: string): boolean => {
    const channel = cluster.node(name).orderer?.channel(CHANNEL);
    return channel?.membership.lacksVote === false && channel.height >= BLOCKS;
  };

  function wipe(): { name: string; leader: string; term: number } {
    const leader = cluster.leader()!.name;
    const name = ALL.find((each) => each !== leader)!;
    const { term } = cluster.channelOf(leader);
    cluster.kill(name);
    cluster.wipe(name);
    cluster.node(name).founded.add(CHANNEL);
    cluster.start(name);
    return { name, leader, term };
  }

  test('gets all blocks from a leader that has pruned the old ones, and becomes a voter again', () => {
    cut();
    const { name, leader, term } = wipe();
    cluster.world.runUntil(() => cluster.archive.reads.length > 0, 30_000);
    const requestedMs = cluster.world.nowMs;
    cluster.world.runUntil(() => cluster.channelOf(name).height >= TILE_WIDTH, 30_000);
    // The blocks are sent as soon as they are available, not at the next heartbeat.
    expect(cluster.world.nowMs - requestedMs).toBeLessThan(50);
    expect(cluster.world.runUntil(() => isBack(name), 30_000)).toBe(true);
    expect(
      cluster
        .blocksOf(name)
        .slice(0, BLOCKS)
        .map(({ bytes }) => bytes),
    ).toEqual(blocks);
    expect(cluster.channelOf(leader)).toMatchObject({ isLeader: true, term });
    expect(cluster.channelOf(leader).damage.count).toBe(0);
  });

  test('waits while no archive responds, and its leader keeps leading', () => {
    cut();
    silence();
    const { name, leader, term } = wipe();
    cluster.world.runFor(30_000);
    expect(isBack(name)).toBe(false);
    expect(cluster.channelOf(name).height).toBe(1);
    expect(cluster.call(submit, 'new').status).toBe(200);
    expect(cluster.channelOf(leader)).toMatchObject({ isLeader: true, term });
    silence(false);
    expect(cluster.world.runUntil(() => isBack(name), 30_000)).toBe(true);
  });

  const blockKeys = (name: string): string[] =>
    [...cluster.node(name).content.keys()].filter((key) => key[5] === 'B').toSorted();

  /** Damages a block that a follower needs to open its channel. */
  function damageOne(): string {
    const name = ALL.find((each) => each !== cluster.leader()!.name)!;
    cluster.kill(name);
    const { content } = cluster.node(name);
    const key = blockKeys(name).at(-1)!;
    const value = content.get(key)!;
    content.set(
      key,
      Uint8Array.from(value, (byte) => byte ^ 1),
    );
    return name;
  }

  test('keeps damaged data while it may have the last copy of a pruned block', () => {
    const name = damageOne();
    for (const other of ALL.filter((each) => each !== name)) {
      const { content } = cluster.node(other);
      const key = blockKeys(other)[128]!;
      const damaged = Uint8Array.from(content.get(key)!, (byte) => byte ^ 1);
      content.set(key, damaged);
    }
    silence();
    const before = blockKeys(name).length;
    cluster.start(name);
    cluster.world.runFor(30_000);
    expect(blockKeys(name)).toHaveLength(before);
  });

  test('keeps damaged data until the leader can serve pruned blocks', () => {
    cut();
    // Let the deletion of the pruned records finish, because a restart would resume it.
    cluster.world.runFor(1_000);
    silence();
    const name = damageOne();
    cluster.start(name);
    const count = (): number => blockKeys(name).length;
    const before = count();
    cluster.world.runFor(30_000);
    expect(count()).toBe(before);
    silence(false);
    expect(cluster.world.runUntil(() => isBack(name), 60_000)).toBe(true);
  });
});

test('damaged hashes of pruned blocks are rewritten', () => {
  cut();
  const { name } = cluster.leader()!;
  const { content } = cluster.node(name);
  const keys = [...content.keys()].filter((key) => key[0] === '\x10' && key[5] === 'E');
  for (const key of keys) content.set(key, new Uint8Array(content.get(key)!.length));
  const { store } = cluster.node(name).orderer!;
  const { tree } = store.channel(cluster.channelOf(name).channelId);
  const isDamaged = (): boolean => tree.hashes(0, TILE_WIDTH).includes(null);
  expect(isDamaged()).toBe(true);
  expect(cluster.world.runUntil(() => !isDamaged(), 120_000)).toBe(true);
  expect(cluster.world.runUntil(() => cluster.channelOf(name).damage.count === 0, 1_000)).toBe(
    true,
  );
});
