/** Consumers that share a stream must see what they would see on streams of their own. */

import { utf8Decode } from '@cairn/ledger';
import { nodeCrypto } from '@cairn/platform';
import { firstVoters, ModelChannel } from '@cairn/test/support/model-channel';
import { subjectsOf } from '@cairn/transport';
import * as fc from 'fast-check';
import { describe, expect, onTestFinished, test, vi } from 'vitest';
import { type ChannelClient, createClient, type FollowOptions } from '../../src/index.ts';
import { RETAINED_BYTES_MAX } from '../../src/stream/delivery.ts';
import { BlockVerifier } from '../../src/verify/verifier.ts';
import { CHANNEL, sampleChannel, signerOf } from '../support/sample-channel.ts';
import { type DeliverScript, type Fate, serveDeliver } from '../support/scripted-deliver.ts';
import {
  rejectionOf,
  type Stage,
  serveFetch,
  serveInfo,
  stage,
} from '../support/scripted-orderer.ts';
import { codeOf, serve } from '../support/scripted-tree.ts';
import { seededRandom } from '../support/virtual-time.ts';

interface Habits extends FollowOptions {
  /** The time that the application spends on each block. */
  readonly busyMs?: number;
  /** Aborts the signal after this many blocks. */
  readonly count?: number;
}

/** Follows a channel, and overwrites every payload after reading it. */
function consume({ time }: Stage, channel: ChannelClient, habits: Habits = {}) {
  const { busyMs = 0, count, ...options } = habits;
  const stop = new AbortController();
  const seen = { numbers: [] as number[], payloads: [] as string[], end: null as unknown };
  const follow = async () => {
    for await (const block of channel.follow({ signal: stop.signal, ...options })) {
      seen.numbers.push(block.number);
      for (const { payload } of block.kind === 'data' ? block.transactions : []) {
        seen.payloads.push(String(payload.subarray(0, 20)));
        payload.fill(0);
      }
      if (seen.numbers.length === count) stop.abort('aborted');
      if (busyMs > 0) await new Promise<void>((resolve) => time.after(busyMs, resolve));
    }
    return 'ended';
  };
  void follow()
    .catch(codeOf)
    .then((end) => Object.assign(seen, { end }));
  return seen;
}

/** A channel that the test can extend, with one client that counts its signature checks. */
function liveChannel(script: DeliverScript = {}) {
  const world = stage();
  const sample = sampleChannel();
  serveInfo(world, sample);
  serveFetch(world, sample);
  const log = serveDeliver(world, sample, script);
  const connect = () => {
    const ports = { clock: world.time, random: seededRandom(), crypto: nodeCrypto };
    return createClient(world.broker.connect({ name: 'other' }), ports).channel(CHANNEL);
  };
  const grow = async (count: number, sizeBytes = 0) => {
    for (let added = 0; added < count; added++) {
      sample.addData([`block ${sample.blocks.length}`.padEnd(sizeBytes)]);
      log.announce();
      await world.time.pass(10);
    }
  };
  return { world, sample, log, connect, grow, channel: world.client.channel(CHANNEL) };
}

const range = (from: number, end: number) => Array.from({ length: end - from }, (_, i) => from + i);

describe('the consumers of one channel', () => {
  test('see the same as consumers with their own streams, whatever happens', {
    timeout: 900_000,
  }, async () => {
    const habits = fc.record(
      {
        back: fc.nat(6),
        busyMs: fc.constantFrom(0, 0, 15, 700),
        count: fc.integer({ min: 1, max: 9 }),
      },
      { requiredKeys: ['back', 'busyMs'] },
    );
    const fault = fc.constantFrom<Fate>('lose', 'repeat', 'end', 'leave', 'freeze', {
      reject: rejectionOf('NO_LEADER', 50),
    });
    const step = fc.oneof(
      { weight: 3, arbitrary: habits },
      { weight: 4, arbitrary: fc.constantFrom('grow', 'grow', 'grow', 'config', 'reconnect') },
      { weight: 2, arbitrary: fc.record({ fault }) },
    );
    const ending = fc.constantFrom('none', 'forged', 'removed');
    const scenario = fc.tuple(fc.array(step, { minLength: 10, maxLength: 16 }), ending);
    type Scenario = typeof scenario extends fc.Arbitrary<infer Value> ? Value : never;
    const play = async (isShared: boolean, [steps, end]: Scenario) => {
      const faults: Fate[] = [];
      let removedAt = Number.POSITIVE_INFINITY;
      const removed = { reject: rejectionOf('CHANNEL_REMOVED') };
      const { world, sample, log, connect, grow, channel } = liveChannel({
        fate: (number) => (number >= removedAt ? removed : (faults.shift() ?? 'send')),
      });
      const consumers: ReturnType<typeof consume>[] = [];
      for (const step of steps) {
        if (step === 'grow') await grow(2);
        else if (step === 'config') sample.addConfig(100 + sample.blocks.length);
        else if (step === 'reconnect') {
          world.clientBus.disconnect();
          world.clientBus.reconnect();
        } else if ('fault' in step) faults.push(step.fault);
        else {
          const { back, ...rest } = step;
          const from = Math.max(0, sample.blocks.length - back);
          consumers.push(consume(world, isShared ? channel : connect(), { from, ...rest }));
        }
      }
      // A lost block is noticed only when a later one arrives.
      faults.length = 0;
      await grow(1);
      if (end === 'forged') sample.addData(['forged'], signerOf(66));
      if (end === 'removed') removedAt = sample.addData(['never sent']).header.number;
      log.announce();
      await world.time.pass(30_000);
      return consumers;
    };
    await fc.assert(
      fc.property(scenario, async (played) => {
        expect(await play(true, played)).toEqual(await play(false, played));
      }),
      { numRuns: process.env.CAIRN_CAMPAIGN === 'full' ? 300 : 8 },
    );
  });

  test('use one stream, which outlives the consumer that opened it and ends with the last', async () => {
    const { world, log, grow, channel } = liveChannel();
    const first = consume(world, channel, { from: 1, count: 2 });
    const others = range(0, 20).map(() => consume(world, channel, { from: 1, count: 5 }));
    await grow(5);
    await world.time.pass(10);
    expect(first).toMatchObject({ numbers: [1, 2], end: 'aborted' });
    const payloads = range(1, 6).map((number) => `block ${number}`);
    for (const seen of others) expect(seen).toMatchObject({ payloads, end: 'aborted' });
    expect(log.starts).toEqual([1]);
    await world.time.pass(5_000);
    expect(log.open()).toBe(0);
  });

  test('verify each block once, and request each tile once', async () => {
    const model = new ModelChannel(firstVoters, CHANNEL);
    model.grow(9);
    const world = stage();
    const shown = { blocks: model.blocks.slice(0, 5), channelId: model.channelId };
    const script = { channel: model, certified: 4 };
    serveInfo(world, shown);
    serve(world, script);
    const log = serveDeliver(world, shown);
    const consumers = range(0, 5).map(() =>
      consume(world, world.client.channel(CHANNEL), { from: 4 }),
    );
    await world.time.pass(1_500);
    const advance = vi.spyOn(BlockVerifier.prototype, 'advance');
    onTestFinished(() => advance.mockRestore());
    const tiles: string[] = [];
    world.ordererBus.subscribe(subjectsOf().fetch(CHANNEL), ({ payload }) => {
      if (utf8Decode(payload)!.startsWith('tile')) tiles.push(utf8Decode(payload)!);
    });
    script.certified = 5;
    shown.blocks.push(...model.blocks.slice(5, 8));
    log.announce();
    await world.time.pass(10);
    for (const { numbers } of consumers) expect(numbers).toEqual([4, 5, 6, 7]);
    expect([advance.mock.calls.length, tiles.length]).toEqual([3, 1]);
  });

  test('reject a block under an outdated configuration, even if a newer consumer accepts it', async () => {
    const { world, sample, log, grow, channel } = liveChannel();
    const { header, hash } = sample.addConfig(123);
    // Later blocks repeat this block's claim that the genesis configuration is in force.
    const outdated = { ...header, configNumber: sample.blocks[0]!.header.number };
    const config = sample.blocks.splice(1, 1, { ...sample.blocks[1]!, header: outdated, hash })[0]!;
    await grow(2);
    sample.blocks[1] = config;
    const newer = consume(world, channel, { from: 2 });
    const older = consume(world, channel, { from: 1 });
    log.announce();
    await world.time.pass(1_000);
    expect(newer).toMatchObject({ numbers: [2, 3], end: null });
    expect(older).toMatchObject({ numbers: [1], end: 'VERIFICATION_FAILED' });
  });

  test('move to the live stream after catching up, and a range is read from its buffer', async () => {
    const { world, log, grow, channel } = liveChannel();
    await grow(3);
    consume(world, channel);
    await grow(3);
    const late = consume(world, channel, { from: 0 });
    await grow(3);
    await world.time.pass(5_000);
    expect(late.numbers).toEqual(range(0, 10));
    expect(log.open()).toBe(1);
    const streams = log.starts.length;
    const blocks = channel.blocks({ from: 9 });
    const reading = blocks.next();
    await world.time.pass(10);
    expect([(await reading).value.number, log.starts.length]).toEqual([9, streams]);
  });

  test('are not delayed by a stalled consumer, which later continues on its own stream', async () => {
    const { world, log, grow, channel } = liveChannel();
    const changes: boolean[] = [];
    const stalled = channel.follow({ from: 1, onConnectionChange: (is) => void changes.push(is) });
    void stalled.next();
    const fast = consume(world, channel, { from: 1 });
    const sizeBytes = 250_000;
    const count = Math.ceil(RETAINED_BYTES_MAX / sizeBytes) + 8;
    await grow(count, sizeBytes);
    expect([fast.numbers, log.starts]).toEqual([range(1, count + 1), [1]]);
    const resumed = Promise.all(range(1, count).map(() => stalled.next()));
    await world.time.pass(100);
    expect((await resumed).map(({ value }) => value.number)).toEqual(range(2, count + 1));
    expect([log.starts, changes]).toEqual([[1, 2], []]);
  });

  test('resume on one stream after the leader is lost, and are all notified', async () => {
    const { world, log, grow, channel } = liveChannel({
      fate: (number, stream) =>
        number === 2 && stream === 0 ? { reject: rejectionOf('NO_LEADER') } : 'send',
    });
    const changes = range(0, 5).map(() => [] as unknown[]);
    const consumers = changes.map((own) =>
      consume(world, channel, { from: 1, onConnectionChange: (_, why) => own.push(why?.code) }),
    );
    await world.time.pass(10);
    await grow(3);
    expect(log.starts).toEqual([1, 2]);
    for (const { numbers } of consumers) expect(numbers).toEqual([1, 2, 3]);
    for (const own of changes) expect(own).toEqual(['NO_LEADER', undefined]);
  });

  test('release the stream on a quiet channel, even if they are aborted between two blocks', async () => {
    const { world, log, grow, channel } = liveChannel();
    await grow(1);
    const stop = new AbortController();
    const waiting = channel.follow();
    void waiting.next();
    void channel.follow({ from: 1, signal: stop.signal }).next();
    await world.time.pass(10);
    void waiting.return?.();
    stop.abort();
    await world.time.pass(2_500);
    expect(log.open()).toBe(0);
  });

  test('check the hash link when they move to the live stream', async () => {
    const [channel, fork] = ['', 'fork'].map((note) => {
      const model = new ModelChannel(firstVoters, CHANNEL);
      model.grow(2);
      model.grow(3, note);
      return model;
    }) as [ModelChannel, ModelChannel];
    const world = stage();
    const shown = { blocks: channel.blocks.slice(0, 5), channelId: channel.channelId };
    serveInfo(world, shown);
    serve(world, { channel, certified: 0 });
    let history = channel;
    const log = serveDeliver(world, shown, {
      tamper: ({ header }) => history.blocks[header.number]!.bytes,
    });
    const live = consume(world, world.client.channel(CHANNEL), { from: 4 });
    await world.time.pass(10);
    history = fork;
    const misled = consume(world, world.client.channel(CHANNEL), { from: 1 });
    await world.time.pass(10);
    history = channel;
    shown.blocks.push(channel.blocks[5]!);
    log.announce();
    await world.time.pass(30_000);
    expect(live).toMatchObject({ numbers: [4, 5], end: null });
    expect(misled).toMatchObject({ numbers: [1, 2, 3, 4], end: 'VERIFICATION_FAILED' });
  });
});

describe('acknowledgments', () => {
  test('are sent after four blocks or 100 ms, and none is skipped', async () => {
    const { world, log, grow, channel } = liveChannel();
    consume(world, channel, { from: 1 });
    await world.time.pass(10);
    await grow(3);
    expect(log.acknowledged).toEqual([]);
    await grow(3);
    expect(log.acknowledged).toEqual([1, 2, 3, 4]);
    await world.time.pass(100);
    expect(log.acknowledged).toEqual([1, 2, 3, 4, 5, 6]);
  });

  test('are not delayed for long if the orderer sends one message at a time', async () => {
    const { world, sample, channel } = liveChannel({ window: 1 });
    for (let count = 0; count < 30; count++) sample.addData(['waiting']);
    const seen = consume(world, channel, { from: 1 });
    await world.time.pass(110);
    expect(seen.numbers).toHaveLength(30);
  });
});
