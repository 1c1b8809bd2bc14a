/**
 * Tests what a client that knew the old ledger sees after a channel is recreated under the same
 * name.
 */
import { utf8Decode } from '@cairn/ledger';
import { type BusMessage, channelMismatch, headerNames, subjectsOf } from '@cairn/transport';
import { describe, expect, onTestFinished, test, vi } from 'vitest';
import { ChannelReader } from '../src/read/reader.ts';
import { CHANNEL, type SampleChannel, sampleChannel } from './support/sample-channel.ts';
import { serveDeliver } from './support/scripted-deliver.ts';
import {
  CHANNEL_ID,
  infoReply,
  type Reply,
  receiptOf,
  rejectionOf,
  type Stage,
  serveBatch,
  serveFetch,
  serveInfo,
  stage,
} from './support/scripted-orderer.ts';
import { submit } from './support/submitting.ts';

const NEW_ID = 'f'.repeat(64);

/** A leader that checks channel ids. `ordered` holds the transaction ids in its current ledger. */
function serveLedger(world: Stage) {
  const state = { channelId: CHANNEL_ID, ordered: [] as string[] };
  serveBatch(world, ({ ids, message }): Reply => {
    const wanted = message.header(headerNames.channelId) ?? state.channelId;
    if (wanted !== state.channelId)
      return { all: channelMismatch(CHANNEL, wanted, state.channelId) };
    state.ordered.push(...ids);
    return ids.map((id) => receiptOf(id, { channelId: state.channelId }));
  });
  return state;
}

describe('submitting after the channel was recreated', () => {
  test('is rejected once without ordering anything, and later submissions go to the new channel', async () => {
    const world = stage();
    const ledger = serveLedger(world);
    const before = submit(world, { id: 'before' });
    await world.time.pass(1);
    Object.assign(ledger, { channelId: NEW_ID, ordered: [] });
    const [told, alike] = [submit(world, { id: 'told' }), submit(world, { id: 'alike' })];
    await world.time.pass(1);
    expect(before.receipt).toBeDefined();
    for (const { error } of [told, alike]) {
      expect(error).toMatchObject({ code: 'CHANNEL_MISMATCH', retryable: false });
      expect(error?.message).toContain(CHANNEL_ID);
      expect(error?.message).toContain(NEW_ID);
    }
    expect(ledger.ordered).toEqual([]);
    const after = submit(world, { id: 'after' });
    await world.time.pass(1);
    expect(after.receipt).toMatchObject({ channelId: NEW_ID });
    expect(world.client.channel(CHANNEL).channelId).toBe(NEW_ID);
  });

  test('never silently orders an id in the new channel if the id was first submitted to the old channel', async () => {
    const world = stage();
    const ledger = serveLedger(world);
    submit(world, { id: 'before' });
    await world.time.pass(1);
    world.ordererBus.disconnect();
    const early = { id: 'early', timeoutMs: 100 };
    const [own, drawn] = [submit(world, early), submit(world, { timeoutMs: 100 })];
    await world.time.pass(3_000);
    expect([own.error?.retryable, drawn.error?.retryable]).toEqual([true, true]);
    Object.assign(ledger, { channelId: NEW_ID, ordered: [] });
    world.ordererBus.reconnect();
    submit(world, { id: 'told' });
    await world.time.pass(1);
    for (const id of ['early', drawn.error?.refusal.id]) {
      const again = submit(world, { id });
      await world.time.pass(1);
      expect(again.error).toMatchObject({ code: 'CHANNEL_MISMATCH', retryable: false });
      expect(again.error?.message).toContain(CHANNEL_ID);
      expect(ledger.ordered).not.toContain(id);
      const knowingly = submit(world, { id });
      await world.time.pass(1);
      expect(knowingly.receipt).toMatchObject({ id, channelId: NEW_ID });
    }
  });

  test('does not order an append whose version was looked up in the old ledger', async () => {
    const world = stage();
    const ledger = serveLedger(world);
    submit(world, { id: 'account-7@1' });
    await world.time.pass(1);
    Object.assign(ledger, { channelId: NEW_ID, ordered: [] });
    // The old ledger's reply is delayed until another call has switched the client to the new
    // ledger.
    const lookup = vi.spyOn(ChannelReader.prototype, 'transaction').mockImplementation(async () => {
      await new Promise((resolve) => world.time.after(10, () => resolve(null)));
      return { ...receiptOf('account-7@1'), state: 'committed', height: 2 };
    });
    onTestFinished(() => lookup.mockRestore());
    const account = world.client.channel(CHANNEL).key('account-7');
    const outcome = account.append('{"eventId":"a"}', { after: 1 }).catch((error) => error);
    submit(world, { id: 'told' });
    await world.time.pass(20);
    expect(await outcome).toMatchObject({ code: 'CHANNEL_MISMATCH' });
    expect(ledger.ordered).toEqual([]);
  });

  test('rejects the repetition of an update once, whatever its position in the batch', async () => {
    const world = stage();
    const ledger = serveLedger(world);
    const update = (id: string) =>
      world.client
        .channel(CHANNEL)
        .update({ id, keys: [], timeoutMs: 100 }, () => ({ payload: 'x' }))
        .catch((error) => error);
    submit(world, { id: 'before' });
    await world.time.pass(1);
    world.ordererBus.disconnect();
    const early = Promise.all(['first', 'second'].map(update));
    await world.time.pass(3_000);
    expect(await early).toMatchObject([{ code: 'OUTCOME_UNKNOWN' }, { code: 'OUTCOME_UNKNOWN' }]);
    Object.assign(ledger, { channelId: NEW_ID, ordered: [] });
    world.ordererBus.reconnect();
    submit(world, { id: 'told' });
    await world.time.pass(1);
    const again = Promise.all(['new', 'second'].map(update));
    await world.time.pass(1);
    expect(await again).toMatchObject([{ channelId: NEW_ID }, { code: 'CHANNEL_MISMATCH' }]);
    const knowingly = update('second');
    await world.time.pass(1);
    expect([(await knowingly).channelId, ledger.ordered]).toEqual([NEW_ID, ['new', 'second']]);
  });

  test('keeps being rejected if the application pinned the old channel id', async () => {
    const world = stage();
    const ledger = serveLedger(world);
    ledger.channelId = NEW_ID;
    const channel = world.client.channel(CHANNEL, { channelId: CHANNEL_ID });
    for (const id of ['a', 'b']) {
      const outcome = channel.submit('x', { id }).catch((error) => error);
      await world.time.pass(1);
      expect(await outcome).toMatchObject({ code: 'CHANNEL_MISMATCH' });
    }
    expect(ledger.ordered).toEqual([]);
  });

  test('sends all transactions of a bulk submission to the same ledger', async () => {
    const world = stage();
    const ledger = serveLedger(world);
    const input = async function* () {
      yield { id: 'a', payload: 'x' };
      await new Promise((resolve) => world.time.after(10, () => resolve(null)));
      Object.assign(ledger, { channelId: NEW_ID, ordered: [] });
      yield { id: 'b', payload: 'x' };
      await new Promise((resolve) => world.time.after(10, () => resolve(null)));
      yield { id: 'c', payload: 'x' };
    };
    const statuses: number[] = [];
    void (async () => {
      const outcomes = world.client.channel(CHANNEL).submitMany(input());
      for await (const { outcome } of outcomes) statuses.push(outcome.status);
    })();
    await world.time.pass(100);
    expect(statuses).toEqual([200, 409, 409]);
    expect(ledger.ordered).toEqual([]);
  });

  test('never reports an ordered transaction as rejected if orderers do not check ids', async () => {
    const world = stage();
    let channelId = CHANNEL_ID;
    serveBatch(world, ({ ids }) => ids.map((id) => receiptOf(id, { channelId })));
    submit(world);
    await world.time.pass(1);
    channelId = NEW_ID;
    const free = submit(world);
    const pinned = world.client.channel(CHANNEL, { channelId: CHANNEL_ID }).submit('x');
    const error = pinned.catch((reason) => reason);
    await world.time.pass(1);
    expect(free.receipt).toMatchObject({ channelId: NEW_ID });
    expect(await error).toMatchObject({ code: 'CHANNEL_MISMATCH' });
    expect((await error).message).toContain('has ordered');
  });
});

function ledgerOf(count: number, createdMs?: number): SampleChannel {
  const channel = sampleChannel(CHANNEL, createdMs);
  while (channel.blocks.length < count) channel.addData([`block ${channel.blocks.length}`]);
  return channel;
}

function serveReads(world: Stage, channel: SampleChannel) {
  const name = () => 'orderer1';
  const info = serveInfo(world, channel, name);
  serveFetch(world, channel);
  return { info, deliver: serveDeliver(world, channel) };
}

async function readAll(world: Stage, blocks: AsyncIterable<{ readonly number: number }>) {
  const seen: { numbers: number[]; error?: { code: string; message: string } } = { numbers: [] };
  const reading = (async () => {
    for await (const { number } of blocks) seen.numbers.push(number);
  })().catch((error) => {
    seen.error = error;
  });
  await world.time.pass(10_000);
  void reading;
  return seen;
}

/** Serves `info` on the leader's own subject, as every orderer does. */
function serveLeaderInfo({ ordererBus }: Stage, channel: SampleChannel) {
  const subject = subjectsOf().infoFrom(CHANNEL, 'orderer1');
  ordererBus.subscribe(subject, ({ reply }) => {
    ordererBus.publish(subjectsOf().info(CHANNEL), new Uint8Array(0), { reply: reply! });
  });
  return channel;
}

describe('resuming from a position in the old channel', () => {
  test('does not wait for a block number that the new channel does not have', async () => {
    const world = stage();
    serveReads(world, serveLeaderInfo(world, ledgerOf(3)));
    const channel = world.client.channel(CHANNEL);
    for (const blocks of [channel.follow({ from: 1_000 }), channel.blocks({ from: 1_000 })]) {
      const { numbers, error } = await readAll(world, blocks);
      expect({ numbers, code: error?.code }).toEqual({ numbers: [], code: 'BLOCK_NOT_FOUND' });
    }
    const next = await readAll(world, channel.follow({ from: 3 }));
    expect(next).toEqual({ numbers: [] });
  });

  test('checks that the block at that position belongs to the current channel', async () => {
    const world = stage();
    const channel = ledgerOf(6);
    const old = ledgerOf(9, 1_700_000_000_000);
    serveReads(world, serveLeaderInfo(world, channel));
    const client = world.client.channel(CHANNEL);
    const positionIn = ({ blocks }: SampleChannel, number: number) => ({
      number,
      hash: Buffer.from(blocks[number]!.hash).toString('hex'),
    });
    const same = await readAll(world, client.blocks({ from: positionIn(channel, 3) }));
    expect(same).toEqual({ numbers: [4, 5] });
    for (const number of [3, 8]) {
      const { error } = await readAll(world, client.follow({ from: positionIn(old, number) }));
      expect(error).toMatchObject({ code: 'CHANNEL_MISMATCH' });
    }
    const named = { ...positionIn(old, 3), channelId: old.channelId };
    const { error } = await readAll(world, client.follow({ from: named }));
    expect(error?.message).toContain(old.channelId);
    expect(error?.message).toContain(channel.channelId);
  });

  test('ends an interrupted stream if the channel name now refers to a different ledger', async () => {
    const world = stage();
    const channel = ledgerOf(5);
    serveInfo(world, channel);
    serveFetch(world, channel);
    const wanted: (string | undefined)[] = [];
    world.ordererBus.subscribe(subjectsOf().deliver(CHANNEL), (message: BusMessage) => {
      wanted.push(message.header(headerNames.channelId));
    });
    serveDeliver(world, channel, {
      fate: () => ({ reject: channelMismatch(CHANNEL, channel.channelId, NEW_ID) }),
    });
    const { numbers, error } = await readAll(
      world,
      world.client.channel(CHANNEL).follow({ from: 0 }),
    );
    expect({ numbers, code: error?.code }).toEqual({ numbers: [], code: 'CHANNEL_MISMATCH' });
    expect(wanted).toEqual([channel.channelId, channel.channelId, channel.channelId]);
    expect(world.client.channel(CHANNEL).channelId).toBe(NEW_ID);
  });
});

test('following a removed channel ends when its orderers delete it', async () => {
  const world = stage();
  const channel = ledgerOf(2);
  serveInfo(world, channel);
  world.ordererBus.subscribe(subjectsOf().deliver(CHANNEL), ({ reply }) => {
    const { status } = rejectionOf('CHANNEL_REMOVED');
    const headers = {
      [headerNames.status]: String(status),
      [headerNames.error]: 'It was removed.',
    };
    world.ordererBus.publish(reply!, new Uint8Array(0), { headers });
  });
  const { error } = await readAll(world, world.client.channel(CHANNEL).follow());
  expect(error).toMatchObject({ code: 'CHANNEL_REMOVED', message: 'It was removed.' });
});

test('reading can skip config blocks', async () => {
  const world = stage();
  const channel = ledgerOf(2);
  channel.addConfig(70);
  channel.addData(['after']);
  serveReads(world, channel);
  const client = world.client.channel(CHANNEL);
  expect((await readAll(world, client.blocks({ kind: 'data' }))).numbers).toEqual([1, 3]);
  expect((await readAll(world, client.follow({ from: 0, kind: 'data' }))).numbers).toEqual([1, 3]);
  expect((await readAll(world, client.blocks({ kind: 'config' }))).numbers).toEqual([0, 2]);
});

test('a transaction is not reported as unknown just because one orderer has not received its block yet', async () => {
  const world = stage();
  const { ordererBus, client } = world;
  serveBatch(world, ({ ids }) => ids.map((id) => receiptOf(id, { block: 7 })));
  let height = 5;
  ordererBus.subscribe(subjectsOf().transaction(CHANNEL), ({ payload, reply }) => {
    const id = utf8Decode(payload);
    const position = height > 7 ? { state: 'committed', block: 7, index: 0 } : { state: 'unknown' };
    const response = {
      status: 200,
      channel: CHANNEL,
      channelId: CHANNEL_ID,
      id,
      height,
      ...position,
    };
    ordererBus.publish(reply!, new TextEncoder().encode(JSON.stringify(response)));
  });
  submit(world, { id: 'a' });
  await world.time.pass(1);
  const survey = client.channel(CHANNEL).transaction('a');
  await world.time.pass(500);
  height = 8;
  await world.time.pass(1_000);
  expect(await survey).toMatchObject({ state: 'committed', block: 7 });
});

test("the height in `info` always includes the blocks of the client's own receipts", async () => {
  const world = stage();
  const { ordererBus, client } = world;
  serveBatch(world, ({ ids }) => ids.map((id) => receiptOf(id, { block: 7 })));
  let height = 7;
  ordererBus.subscribe(subjectsOf().info(CHANNEL), ({ reply }) => {
    const response = { ...infoReply(), height };
    ordererBus.publish(reply!, new TextEncoder().encode(JSON.stringify(response)));
  });
  submit(world, { id: 'a' });
  await world.time.pass(1);
  const survey = client.channel(CHANNEL).info();
  await world.time.pass(500);
  height = 8;
  await world.time.pass(1_000);
  expect(await survey).toMatchObject({ height: 8 });
});

test('a JetStream publish acknowledgement is not taken as a reply and does not end a stream', async () => {
  const world = stage();
  const { ordererBus } = world;
  const archive = (subject: string) =>
    ordererBus.subscribe(subject, ({ reply }) => {
      const acknowledgement = '{"stream":"ARCHIVE", "seq":17}';
      ordererBus.publish(reply!, new TextEncoder().encode(acknowledgement));
    });
  for (const verb of ['info', 'deliver', 'batch'] as const) archive(subjectsOf()[verb](CHANNEL));
  const ledger = ledgerOf(4);
  const { channelId } = ledger;
  serveReads(world, ledger);
  const frames = serveBatch(world, ({ ids }) => ids.map((id) => receiptOf(id, { channelId })));
  const blocks = world.client.channel(CHANNEL).blocks();
  expect(await readAll(world, blocks)).toEqual({ numbers: [0, 1, 2, 3] });
  const outcome = submit(world);
  await world.time.pass(1);
  expect(outcome.receipt).toBeDefined();
  expect(frames).toHaveLength(1);
});
