import { utf8 } from '@cairn/ledger';
import { type BusMessage, type CairnError, inboxPrefixOf, subjectsOf } from '@cairn/transport';
import * as fc from 'fast-check';
import { describe, expect, test } from 'vitest';
import type { VerifiedBlock } from '../../src/index.ts';
import { CHANNEL, type SampleChannel, sampleChannel, signerOf } from '../support/sample-channel.ts';
import { type Fate, serveDeliver } from '../support/scripted-deliver.ts';
import {
  infoReply,
  publishRejection,
  rejectionOf,
  type Stage,
  serveFetch,
  serveInfo,
  serveOthers,
  stage,
} from '../support/scripted-orderer.ts';

function channelOf(count: number): SampleChannel {
  const channel = sampleChannel();
  for (let number = 1; number < count; number++) {
    if (number % 5 === 3) channel.addConfig(100 + number);
    else channel.addData([`block ${number}`]);
  }
  return channel;
}

function serve(world: Stage, channel: SampleChannel) {
  serveInfo(world, channel);
  serveFetch(world, channel);
}

function collect(blocks: AsyncIterable<VerifiedBlock>) {
  const seen: { numbers: number[]; done: boolean; error: CairnError | null } = {
    numbers: [],
    done: false,
    error: null,
  };
  void (async () => {
    try {
      for await (const block of blocks) seen.numbers.push(block.number);
    } catch (error) {
      seen.error = error as CairnError;
    }
    seen.done = true;
  })();
  return seen;
}

const range = (from: number, end: number) => Array.from({ length: end - from }, (_, i) => from + i);

describe('reading a range of blocks', () => {
  test('yields all blocks from oldest to newest and ends', async () => {
    const world = stage();
    const channel = channelOf(40);
    serve(world, channel);
    const log = serveDeliver(world, channel);
    const seen = collect(world.client.channel(CHANNEL).blocks());
    await world.time.pass(1_000);
    expect(seen).toEqual({ numbers: range(0, 40), done: true, error: null });
    expect(log.starts).toEqual([0]);
    expect(log.unacknowledgedMax).toBeLessThanOrEqual(16);
  });

  test('yields each block once, in order, despite lost, repeated or ended deliveries', async () => {
    const channel = channelOf(30);
    const fate = fc.oneof(
      { weight: 8, arbitrary: fc.constant<Fate>('send') },
      { weight: 1, arbitrary: fc.constantFrom<Fate>('lose', 'repeat', 'end', 'leave', 'freeze') },
      { weight: 1, arbitrary: fc.constant<Fate>({ reject: rejectionOf('STOPPING', 50) }) },
    );
    await fc.assert(
      fc.property(
        fc.array(fate, { minLength: 30, maxLength: 120 }),
        fc.integer({ min: 0, max: 29 }),
        fc.integer({ min: 0, max: 29 }),
        async (fates, one, other) => {
          const world = stage();
          serve(world, channel);
          const left = [...fates];
          serveDeliver(world, channel, { fate: () => left.shift() ?? 'send' });
          const [from, to] = [Math.min(one, other), Math.max(one, other)];
          const seen = collect(world.client.channel(CHANNEL).blocks({ from, to }));
          await world.time.pass(1_200_000);
          expect(seen).toEqual({ numbers: range(from, to + 1), done: true, error: null });
        },
      ),
      { numRuns: 40 },
    );
  });

  test('rejects a properly signed block that does not follow the previous one', async () => {
    const world = stage();
    const channel = channelOf(6);
    const fork = sampleChannel();
    for (let number = 1; number < 6; number++) fork.addData([`other ${number}`]);
    serve(world, channel);
    serveDeliver(world, channel, {
      tamper: (block) => (block.header.number === 2 ? fork.blocks[2]! : block).bytes,
    });
    const seen = collect(world.client.channel(CHANNEL).blocks());
    await world.time.pass(1_000);
    expect(seen.numbers).toEqual([0, 1]);
    expect(seen.error?.code).toBe('VERIFICATION_FAILED');
    expect(seen.error?.message).toContain('PREVIOUS_HASH');
  });

  test('rejects a block signed by a non-member', async () => {
    const world = stage();
    const channel = channelOf(3);
    channel.addData(['forged'], signerOf(66));
    serve(world, channel);
    serveDeliver(world, channel);
    const seen = collect(world.client.channel(CHANNEL).blocks());
    await world.time.pass(1_000);
    expect(seen.numbers).toEqual([0, 1, 2]);
    expect(seen.error?.code).toBe('VERIFICATION_FAILED');
  });

  test('gives up if nothing arrives within the stall timeout', async () => {
    const world = stage();
    const channel = channelOf(6);
    serve(world, channel);
    serveDeliver(world, channel, { fate: (number) => (number < 4 ? 'send' : 'freeze') });
    const seen = collect(world.client.channel(CHANNEL).blocks({ stallTimeoutMs: 20_000 }));
    await world.time.pass(60_000);
    expect(seen.numbers).toEqual([0, 1, 2, 3]);
    expect(seen.error?.code).toBe('NO_ANSWER');
  });

  test('ends with the newest block of the leader, whichever orderer replies first', async () => {
    const world = stage();
    const channel = channelOf(6);
    const behind = { ...channel, blocks: channel.blocks.slice(0, 3) };
    const replies = [{ ...infoReply(behind), leader: 'orderer2', state: 'follower' }];
    world.ordererBus.subscribe(subjectsOf().info(CHANNEL), ({ reply }) => {
      world.ordererBus.publish(reply!, utf8(JSON.stringify(replies.pop() ?? infoReply(channel))));
    });
    serveFetch(world, channel);
    serveDeliver(world, channel);
    const seen = collect(world.client.channel(CHANNEL).blocks());
    await world.time.pass(1_000);
    expect(seen.numbers).toEqual([0, 1, 2, 3, 4, 5]);
  });

  test('reports a channel that does not exist', async () => {
    const world = stage();
    serveOthers(world);
    const seen = collect(world.client.channel(CHANNEL).blocks());
    await world.time.pass(1_000);
    expect(seen.error?.code).toBe('CHANNEL_NOT_FOUND');
  });

  test('rejects an invalid range', async () => {
    const world = stage();
    serve(world, channelOf(3));
    const seen = collect(world.client.channel(CHANNEL).blocks({ from: -1 }));
    await world.time.pass(1_000);
    expect(seen.error?.code).toBe('BAD_NUMBER');
  });
});

describe('following a channel', () => {
  test('starts with the next block and yields each one as it is created', async () => {
    const world = stage();
    const channel = channelOf(4);
    serve(world, channel);
    const log = serveDeliver(world, channel);
    const seen = collect(world.client.channel(CHANNEL).follow());
    await world.time.pass(20_000);
    for (let i = 0; i < 3; i++) {
      channel.addData([`new ${i}`]);
      log.announce();
      await world.time.pass(10_000);
    }
    expect(seen).toEqual({ numbers: [4, 5, 6], done: false, error: null });
    expect(log.starts).toEqual([4]);
  });

  test('restarts sooner if an orderer has sent nothing at all', async () => {
    const world = stage();
    const channel = channelOf(5);
    serve(world, channel);
    const log = serveDeliver(world, channel, {
      fate: (_, stream) => (stream === 0 ? 'freeze' : 'send'),
    });
    const seen = collect(world.client.channel(CHANNEL).follow({ from: 'oldest' }));
    await world.time.pass(2_400);
    expect(seen.numbers).toEqual([]);
    await world.time.pass(200);
    expect(seen.numbers).toEqual([0, 1, 2, 3, 4]);
    expect(log.starts).toEqual([0, 0]);
  });

  test('restarts from the next block after 4 s without a message', async () => {
    const world = stage();
    const channel = channelOf(5);
    serve(world, channel);
    const log = serveDeliver(world, channel, {
      fate: (number, stream) => (number === 3 && stream === 0 ? 'freeze' : 'send'),
    });
    const seen = collect(world.client.channel(CHANNEL).follow({ from: 'oldest' }));
    await world.time.pass(3_900);
    expect(seen.numbers).toEqual([0, 1, 2]);
    await world.time.pass(200);
    expect(seen.numbers).toEqual([0, 1, 2, 3, 4]);
    expect(log.starts).toEqual([0, 3]);
  });

  test('switches orderers immediately if the serving orderer exits, but not if it is only silent', async () => {
    const world = stage();
    const channel = channelOf(5);
    serve(world, channel);
    const inboxPrefix = inboxPrefixOf('orderer2');
    const second = world.broker.connect({ name: 'orderer2', inboxPrefix });
    const survey: number[] = [];
    second.subscribe(subjectsOf().infoFrom(CHANNEL, 'orderer2'), () => {
      survey.push(world.time.monotonicMs());
    });
    const log = serveDeliver({ ...world, ordererBus: second }, channel);
    const seen = collect(world.client.channel(CHANNEL).follow({ from: 0 }));
    await world.time.pass(1_800);
    expect(log.starts).toEqual([0]);
    expect(survey).toHaveLength(2);
    second.disconnect();
    const third = serveDeliver(world, channel);
    channel.addData(['after its end']);
    await world.time.pass(1_000);
    expect(seen.numbers).toEqual([0, 1, 2, 3, 4, 5]);
    expect(third.starts).toEqual([5]);
  });

  test('reports when the connection or the orderer is lost, and when it is back', async () => {
    const world = stage();
    const channel = channelOf(3);
    serve(world, channel);
    const log = serveDeliver(world, channel, {
      fate: (number) => (number === 3 ? 'leave' : 'send'),
    });
    const told: unknown[] = [];
    const onConnectionChange = (connected: boolean, reason: CairnError | null) =>
      told.push(connected ? reason : reason?.code);
    collect(world.client.channel(CHANNEL).follow({ from: 0, onConnectionChange }));
    await world.time.pass(10_000);
    expect(told).toEqual([]);
    world.clientBus.disconnect();
    await world.time.pass(10_000);
    expect(told).toEqual(['DISCONNECTED']);
    world.clientBus.reconnect();
    await world.time.pass(2_100);
    expect(told).toEqual(['DISCONNECTED', null]);
    channel.addData(['its orderer leaves']);
    log.announce();
    await world.time.pass(1);
    expect(told.slice(2)).toEqual(['NO_ANSWER']);
  });

  test('resumes immediately on another orderer when the serving orderer leaves the channel', async () => {
    const world = stage();
    const channel = channelOf(5);
    serve(world, channel);
    const log = serveDeliver(world, channel, {
      fate: (number, stream) => (number === 3 && stream === 0 ? 'leave' : 'send'),
    });
    const seen = collect(world.client.channel(CHANNEL).follow({ from: 'oldest' }));
    await world.time.pass(100);
    expect(seen).toEqual({ numbers: [0, 1, 2, 3, 4], done: false, error: null });
    expect(log.starts).toEqual([0, 3]);
  });

  test('restarts immediately when the connection is restored', async () => {
    const world = stage();
    const channel = channelOf(3);
    serve(world, channel);
    const log = serveDeliver(world, channel);
    const seen = collect(world.client.channel(CHANNEL).follow({ from: 0 }));
    await world.time.pass(100);
    world.clientBus.disconnect();
    channel.addData(['while away']);
    log.announce();
    await world.time.pass(1_000);
    world.clientBus.reconnect();
    await world.time.pass(100);
    expect(seen.numbers).toEqual([0, 1, 2, 3]);
    expect(log.starts).toEqual([0, 3]);
  });

  test('survives a period in which no orderer serves the channel', async () => {
    const world = stage();
    const channel = channelOf(3);
    serve(world, channel);
    const seen = collect(world.client.channel(CHANNEL).follow({ from: 0 }));
    await world.time.pass(10_000);
    expect(seen).toEqual({ numbers: [], done: false, error: null });
    serveDeliver(world, channel);
    await world.time.pass(1_000);
    expect(seen.numbers).toEqual([0, 1, 2]);
  });

  test('slows the sender down for a slow application, and loses no block', async () => {
    const world = stage();
    const channel = channelOf(60);
    serve(world, channel);
    const log = serveDeliver(world, channel);
    const numbers: number[] = [];
    void (async () => {
      for await (const block of world.client.channel(CHANNEL).follow({ from: 0 })) {
        numbers.push(block.number);
        await new Promise((resolve) => world.time.after(3_000, () => resolve(null)));
      }
    })();
    await world.time.pass(200_000);
    expect(numbers).toEqual(range(0, 60));
    expect(log.unacknowledgedMax).toBeLessThanOrEqual(16);
  });

  test('ends with the reason of an aborted signal', async () => {
    const world = stage();
    const channel = channelOf(3);
    serve(world, channel);
    serveDeliver(world, channel);
    const controller = new AbortController();
    const seen = collect(world.client.channel(CHANNEL).follow({ signal: controller.signal }));
    await world.time.pass(100);
    controller.abort(new Error('seen enough'));
    await world.time.pass(100);
    expect(seen.done).toBe(true);
    expect((seen.error as Error | null)?.message).toBe('seen enough');
  });

  test('throws an AbortError if the signal has no reason, as earlier releases did', async () => {
    const world = stage();
    const channel = channelOf(3);
    serve(world, channel);
    serveDeliver(world, channel);
    const controller = new AbortController();
    const options = { from: 0, signal: controller.signal } as const;
    const seen = collect(world.client.channel(CHANNEL).follow(options));
    await world.time.pass(100);
    controller.abort();
    await world.time.pass(100);
    expect(seen.error).toMatchObject({ name: 'AbortError' });
  });

  test.each(['while it waits', 'while a block is processed', 'before it begins'])(
    'ends without an exception when `until` is aborted %s',
    async (when) => {
      const world = stage();
      const channel = channelOf(3);
      serve(world, channel);
      serveDeliver(world, channel);
      const stop = new AbortController();
      if (when === 'before it begins') stop.abort();
      const numbers: number[] = [];
      let isDone = false;
      void (async () => {
        for await (const { number } of world.client
          .channel(CHANNEL)
          .follow({ from: 0, until: stop.signal })) {
          numbers.push(number);
          if (number === 1 && when === 'while a block is processed') stop.abort();
        }
        isDone = true;
      })();
      await world.time.pass(100);
      stop.abort();
      await world.time.pass(100);
      const expected = { 'while it waits': 3, 'while a block is processed': 2 }[when] ?? 0;
      expect([numbers.length, isDone]).toEqual([expected, true]);
    },
  );

  test('ends with CLIENT_CLOSED when the client is closed, and leaves no timer', async () => {
    const world = stage();
    const channel = channelOf(3);
    serve(world, channel);
    serveDeliver(world, channel, { fate: () => 'freeze' });
    const seen = collect(world.client.channel(CHANNEL).follow({ from: 0 }));
    await world.time.pass(100);
    await world.client.close();
    await world.time.pass(2_000);
    expect(seen.error?.code).toBe('CLIENT_CLOSED');
    expect(world.time.timerCount).toBe(0);
  });
});

test('a stream waits for the only member of an earlier release, which holds each request', async () => {
  const world = stage();
  const { ordererBus, time, client } = world;
  const [channel, subjects] = [channelOf(3), subjectsOf()];
  const leaderless = { ...infoReply(channel), leader: null, state: 'follower' };
  for (const subject of [subjects.info(CHANNEL), subjects.infoFrom(CHANNEL, 'orderer1')]) {
    ordererBus.subscribe(subject, ({ reply }) =>
      ordererBus.publish(reply!, utf8(JSON.stringify(leaderless))),
    );
  }
  ordererBus.subscribe(subjects.fetchFrom(CHANNEL, 'orderer1'), ({ reply }) =>
    publishRejection(ordererBus, reply!, rejectionOf('BAD_NUMBER')),
  );
  serveFetch(world, channel);
  const holding: typeof ordererBus = Object.create(ordererBus, {
    subscribe: {
      value: (subject: string, handle: (message: BusMessage) => void) =>
        ordererBus.subscribe(subject, (message) => time.after(1_500, () => handle(message))),
    },
    publish: { value: ordererBus.publish.bind(ordererBus) },
    createInbox: { value: ordererBus.createInbox.bind(ordererBus) },
  });
  serveDeliver({ ...world, ordererBus: holding }, channel);
  const seen = collect(client.channel(CHANNEL, { verify: false }).blocks({ from: 0, to: 2 }));
  await time.pass(2_000);
  expect(seen).toEqual({ numbers: [0, 1, 2], done: true, error: null });
});
