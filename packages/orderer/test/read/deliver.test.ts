/** Tests the block stream's flow control, termination and cleanup. */
import { concatBytes, utf8 } from '@cairn/ledger';
import type { BusMessage } from '@cairn/transport';
import { describe, expect, test } from 'vitest';
import { UNACKNOWLEDGED_OF_USER_MAX } from '../../src/read/deliver.ts';
import { type ClusterOptions, MemoryCluster, subjects } from '../support/memory-cluster.ts';
import { demote, followerIn, started } from '../support/removal.ts';

interface Reader {
  readonly messages: BusMessage[];
  readonly numbers: number[];
  readonly status: (string | undefined)[];
}

function deliver(
  cluster: MemoryCluster,
  request: unknown,
  acknowledges = true,
  headers = {},
): Reader {
  const bus = cluster.clientBus;
  const inbox = bus.createInbox();
  const reader: Reader = { messages: [], numbers: [], status: [] };
  bus.subscribe(inbox, (message) => {
    reader.messages.push(message);
    reader.status.push(message.header('Status'));
    const block = message.header('Cairn-Block');
    if (block !== undefined) reader.numbers.push(Number(block));
    if (acknowledges && message.reply !== null) bus.publish(message.reply, new Uint8Array(0));
  });
  bus.publish(subjects.deliver('mychannel'), utf8(JSON.stringify(request)), {
    reply: inbox,
    headers,
  });
  return reader;
}

function clusterOf(blocks: number, options: Partial<ClusterOptions> = {}): MemoryCluster {
  const cluster = new MemoryCluster({ seed: 21, orderers: 1, ...options });
  cluster.start();
  cluster.awaitLeader();
  for (let each = 0; each < blocks; each++) cluster.call(subjects.submit('mychannel'), `${each}`);
  return cluster;
}

const range = (from: number, to: number) =>
  Array.from({ length: to - from + 1 }, (_, at) => from + at);

test.each([
  [5_000, 1],
  [10, 4],
])('a paced stream that is acknowledged after %i ms sends %i more blocks', (delayMs, more) => {
  const cluster = clusterOf(0);
  for (const _ of range(1, 6)) cluster.call(subjects.submit('mychannel'), 'x'.repeat(140_000));
  const reader = deliver(cluster, { start: 1, content: 'bytes' }, false, { 'Cairn-Paced': 'true' });
  cluster.world.runFor(delayMs);
  expect(reader.numbers).toEqual([1, 2]);
  cluster.clientBus.publish(reader.messages[0]!.reply!, new Uint8Array(0));
  cluster.world.runFor(100);
  expect(reader.numbers).toEqual(range(1, 2 + more));
});

describe('batches of blocks', () => {
  const bytesOf = (cluster: MemoryCluster, from: number, end: number) =>
    concatBytes(
      ...cluster
        .blocksOf('orderer1')
        .slice(from, end)
        .map(({ bytes }) => bytes),
    );

  test('are streamed on request, and end at the stop block', () => {
    const cluster = clusterOf(12);
    const headers = { 'Cairn-Blocks-Max': '4' };
    const reader = deliver(cluster, { start: 1, stop: 9, content: 'bytes' }, true, headers);
    const json = deliver(cluster, { start: 1, stop: 3 }, true, headers);
    cluster.world.runFor(500);
    expect(reader.numbers).toEqual([1, 5, 9]);
    const counts = reader.messages.map((message) => message.header('Cairn-Block-Count'));
    expect(counts).toEqual(['4', '4', undefined, undefined]);
    const payloads = reader.messages.map(({ payload }) => payload);
    expect(concatBytes(...payloads)).toEqual(bytesOf(cluster, 1, 10));
    expect(json.numbers).toEqual([1, 2, 3]);
  });

  test('are fetched on request, and end at the newest block or the size limit', () => {
    const cluster = clusterOf(2);
    for (const size of [70_000, 1]) cluster.call(subjects.submit('mychannel'), 'x'.repeat(size));
    cluster.world.runFor(500);
    const fetch = (from: number, blocksMax: string) =>
      cluster.call(subjects.fetch('mychannel'), `${from}`, {
        Accept: 'application/octet-stream',
        'Cairn-Blocks-Max': blocksMax,
      });
    expect(fetch(1, '100').message!.header('Cairn-Block-Count')).toBe('3');
    expect(new Uint8Array(fetch(4, '100').message!.payload)).toEqual(bytesOf(cluster, 4, 5));
    expect(fetch(1, '0').json.error.code).toBe('BAD_HEADER');
  });
});

describe('a stream of blocks', () => {
  test('delivers a range in order and ends with 200', () => {
    const cluster = clusterOf(40);
    const reader = deliver(cluster, { start: 'oldest', stop: 40 });
    cluster.world.runFor(500);
    expect(reader.numbers).toEqual(range(0, 40));
    expect(reader.status.at(-1)).toBe('200');
  });

  test('follows the channel, and sends a heartbeat every two seconds', () => {
    const cluster = clusterOf(1);
    const reader = deliver(cluster, { start: 'next', content: 'header' });
    cluster.world.runFor(5_000);
    expect(reader.status).toEqual(['100', '100']);
    cluster.call(subjects.submit('mychannel'), 'more');
    cluster.world.runFor(200);
    expect(reader.numbers).toEqual([2]);
  });

  test('delivers a block as soon as it is committed and on disk, from any orderer', () => {
    const cluster = new MemoryCluster({ seed: 16, orderers: 3 });
    cluster.start();
    cluster.awaitLeader();
    const { world } = cluster;
    let submittedAtMs = 0;
    const waitedMs: number[] = [];
    for (const { name } of cluster.nodes) {
      cluster.channelOf(name).visible.follow(() => waitedMs.push(world.nowMs - submittedAtMs));
    }
    for (let each = 0; each < 20; each++) {
      world.runFor(333 + 7 * each);
      submittedAtMs = world.nowMs;
      cluster.call(subjects.submit('mychannel'), `${each}`);
    }
    world.runFor(200);
    expect(waitedMs).toHaveLength(3 * 20);
    // This allows for a few network and disk round trips, but not for a 100 ms tick.
    expect(Math.max(...waitedMs)).toBeLessThan(15);
  });

  test('pauses at sixteen unacknowledged messages, and gives up after thirty seconds', () => {
    const cluster = clusterOf(40);
    const reader = deliver(cluster, { start: 'oldest' }, false);
    cluster.world.runFor(29_000);
    expect(reader.messages).toHaveLength(16);
    const another = Array.from({ length: 10 }, () => deliver(cluster, { start: 'next' }));
    cluster.world.runFor(500);
    const rejection = another.at(-1)!.messages[0]!;
    expect(rejection.header('Nats-Service-Error-Code'), 'there is room for nine more').toBe('503');
    cluster.world.runFor(5_000);
    const free = deliver(cluster, { start: 'oldest', stop: 0 });
    cluster.world.runFor(500);
    expect(free.numbers).toEqual([0]);
  });

  test('limits unacknowledged messages per user, even if the user has hundreds of streams', () => {
    const cluster = clusterOf(20, { deliverStreamsMax: 1_000 });
    const readers = Array.from({ length: 900 }, () => deliver(cluster, { start: 'oldest' }, false));
    cluster.world.runFor(10_000);
    const sent = readers.map(({ messages }) => messages.length);
    expect(Math.min(...sent), 'each reader begins').toBeGreaterThan(0);
    const all = sent.reduce((sum, each) => sum + each, 0);
    expect(all).toBeLessThanOrEqual(UNACKNOWLEDGED_OF_USER_MAX + readers.length);
    const another = deliver(cluster, { start: 'oldest', stop: 20 });
    cluster.world.runFor(1_000);
    expect(another.numbers, 'a reader that acknowledges continues').toEqual(range(0, 20));
  });

  test('ends immediately when the reader disconnects', () => {
    const cluster = clusterOf(1);
    for (let each = 0; each < 30; each++) {
      cluster.clientBus.publish(subjects.deliver('mychannel'), utf8('{"start":"oldest"}'), {
        reply: cluster.clientBus.createInbox(),
      });
      cluster.world.runFor(100);
    }
    const reader = deliver(cluster, { start: 'oldest', stop: 1 });
    cluster.world.runFor(500);
    expect(reader.numbers).toEqual([0, 1]);
  });

  test('reports a block whose JSON does not fit in a message, headers included', () => {
    const small = clusterOf(1);
    const genesis = deliver(small, { start: 0, stop: 0 });
    small.world.runFor(100);
    const bytes = genesis.messages[0]!.payload.length;
    for (const payloadBytesMax of range(bytes - 1, bytes + 300)) {
      if ((payloadBytesMax - bytes) % 50 !== 0) continue;
      const cluster = clusterOf(0, { payloadBytesMax });
      const reader = deliver(cluster, { start: 0, stop: 0 });
      cluster.world.runFor(500);
      const status = reader.status.at(-1);
      expect(['200', '413'], `${payloadBytesMax} bytes`).toContain(status);
      expect(reader.numbers).toEqual(status === '200' ? [0] : []);
    }
  });

  test('ends with an error when its orderer stops', () => {
    const cluster = clusterOf(1);
    const reader = deliver(cluster, { start: 'next' });
    cluster.world.runFor(100);
    cluster.stop('orderer1');
    cluster.world.runFor(3_000);
    expect(reader.status).toEqual(['503']);
  });
});

describe('an orderer that has lost its leader', () => {
  const lastRejection = ({ messages }: Reader) => messages.at(-1)?.header('Cairn-Refusal');

  test.each(['voter', 'learner'])('ends its streams after the known blocks, as a %s', (role) => {
    const cluster = started(5, ['mychannel']);
    const name = followerIn(cluster);
    if (role === 'learner') demote(cluster, name);
    const readers = range(1, 8).map(() => deliver(cluster, { start: 0 }));
    // An idle channel sends fewer heartbeats, which must not look like a missing leader.
    cluster.world.runFor(60_000);
    expect(readers.filter(lastRejection)).toEqual([]);

    const isPeer = (each: string) => each !== name && each.startsWith('orderer');
    cluster.isCut = (from, to) => [from, to].includes(name) && [from, to].some(isPeer);
    cluster.world.runFor(3_000);
    expect(readers.filter(lastRejection)).toEqual([]);
    cluster.world.runFor(5_000);
    expect(readers.map(lastRejection).filter(Boolean)).toEqual(['NO_LEADER', 'NO_LEADER']);
  });

  test('ends its streams if it hears the leader, but the leader does not hear it', () => {
    const cluster = started(5, ['mychannel']);
    const name = followerIn(cluster);
    const readers = range(1, 8).map(() => deliver(cluster, { start: 0 }));
    cluster.isCut = (from, to) => from === name && to.startsWith('orderer');
    cluster.world.runFor(10_000);
    expect(readers.map(lastRejection).filter(Boolean)).toEqual(['NO_LEADER', 'NO_LEADER']);
  });

  test('serves its blocks to new streams, and never sends them a heartbeat', () => {
    const cluster = clusterOf(2, { orderers: 3 });
    cluster.awaitHeight(3);
    for (const name of ['orderer1', 'orderer2']) cluster.kill(name);
    cluster.world.runFor(6_000);
    const caughtUp = deliver(cluster, { start: 3 });
    const bounded = deliver(cluster, { start: 0, stop: 2 });
    const open = deliver(cluster, { start: 0 });
    cluster.world.runFor(100);
    expect(lastRejection(caughtUp)).toBe('NO_LEADER');
    cluster.world.runFor(2_500);
    expect([bounded.numbers, bounded.status.at(-1)]).toEqual([[0, 1, 2], '200']);
    expect([open.numbers, lastRejection(open)]).toEqual([[0, 1, 2], 'NO_LEADER']);
    expect(open.status).not.toContain('100');
  });
});
