import { utf8 } from '@cairn/ledger';
import { headerNames, subjectsOf } from '@cairn/transport';
import { describe, expect, test } from 'vitest';
import { CHANNEL, sampleChannel } from './support/sample-channel.ts';
import {
  CHANNEL_ID,
  infoReply,
  publishRejection,
  receiptOf,
  rejectionOf,
  type Stage,
  serveBatch,
  serveFetch,
  stage,
} from './support/scripted-orderer.ts';
import { submit } from './support/submitting.ts';

const audit = sampleChannel('audit');

async function blockOf(world: Stage, channelId: string, number = 0) {
  const outcome: { block?: object; code?: string } = {};
  world.client
    .channel(CHANNEL, { channelId })
    .block(number)
    .then(
      (block) => Object.assign(outcome, { block }),
      ({ code }) => Object.assign(outcome, { code }),
    );
  await world.time.pass(1_000);
  return outcome;
}

describe('a reply to a different request', () => {
  test('is ignored for a read, and another orderer is tried', async () => {
    const world = stage();
    const channel = sampleChannel();
    let count = 0;
    const { requested } = serveFetch(world, channel, (bytes) =>
      ++count < 3 ? new Uint8Array(audit.blocks[0]!.bytes) : bytes,
    );
    const { block } = await blockOf(world, channel.channelId);
    expect(block).toMatchObject({ number: 0, channel: CHANNEL });
    expect(requested).toEqual(['0', '0', '0']);
  });

  test('fails a read if it keeps arriving', async () => {
    const world = stage();
    const channel = sampleChannel();
    const { requested } = serveFetch(world, channel, () => new Uint8Array(audit.blocks[0]!.bytes));
    expect(await blockOf(world, channel.channelId)).toEqual({ code: 'CHANNEL_MISMATCH' });
    expect(requested).toHaveLength(20);
  });

  test('is ignored even if it is a rejection', async () => {
    const world = stage();
    world.ordererBus.subscribe(subjectsOf().fetch(CHANNEL), ({ reply }) => {
      const other = { ...rejectionOf('BLOCK_NOT_FOUND'), channel: 'audit' };
      publishRejection(world.ordererBus, reply!, other);
    });
    expect(await blockOf(world, CHANNEL_ID)).toEqual({ code: 'BAD_REPLY' });
  });

  test('never implies that a transaction was not ordered', async () => {
    const world = stage();
    const script = [{ all: rejectionOf('MALFORMED_REQUEST') }, [receiptOf('a')]];
    serveBatch(world, (_, index) => script[index]!);
    const outcome = submit(world, { id: 'a' });
    await world.time.pass(1_000);
    expect(outcome).toEqual({ receipt: receiptOf('a') });
  });
});

test('a traced submission gets its own request, which carries the trace', async () => {
  const world = stage();
  const heard = serveBatch(world, ({ ids }) => ids.map((id) => receiptOf(id)));
  const traceparent = `00-${'a'.repeat(32)}-${'b'.repeat(16)}-01`;
  submit(world, { id: 'a' });
  submit(world, { id: 'b', trace: { traceparent, tracestate: 'x=1' } });
  submit(world, { id: 'c' });
  submit(world, { id: 'd' });
  await world.time.pass(1);
  expect(heard.map(({ ids }) => ids)).toEqual([['a'], ['b'], ['c', 'd']]);
  const traces = heard.map(({ message }) => message.header(headerNames.traceparent));
  expect(traces).toEqual([undefined, traceparent, undefined]);
  expect(heard[1]!.message.header(headerNames.tracestate)).toBe('x=1');
});

test('a transaction that was signed elsewhere is sent with its author', async () => {
  const world = stage();
  const heard = serveBatch(world, ({ ids }) => ids.map((id) => receiptOf(id)));
  const authorship = { author: new Uint8Array(32).fill(7), signature: new Uint8Array(64).fill(9) };
  submit(world, { id: 'a', authorship });
  await world.time.pass(1);
  const sent = Buffer.from(heard[0]!.message.payload);
  expect(sent.includes(Buffer.from(authorship.author))).toBe(true);
  expect(sent.includes(Buffer.from(authorship.signature))).toBe(true);
});

test('a read quickly switches from a hung orderer to another one', async () => {
  const world = stage();
  let survey = 0;
  world.ordererBus.subscribe(subjectsOf().info(CHANNEL), (message) => {
    if (++survey > 1) world.ordererBus.publish(message.reply!, utf8(JSON.stringify(infoReply())));
  });
  let height = 0;
  world.client
    .channel(CHANNEL)
    .info()
    .then((info) => {
      height = info.height;
    });
  await world.time.pass(1_100);
  expect(height).toBe(1);
});
