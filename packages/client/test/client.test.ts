import { utf8 } from '@cairn/ledger';
import { nodeCrypto } from '@cairn/platform';
import { CairnError, type Rejection, subjectsOf } from '@cairn/transport';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { connect, createClient, realClock, realRandom } from '../src/index.ts';
import { CHANNEL, sampleChannel } from './support/sample-channel.ts';
import {
  CHANNEL_ID,
  infoReply,
  type Stage,
  serveInfo,
  serveOthers,
  stage,
} from './support/scripted-orderer.ts';
import { settled } from './support/scripted-tree.ts';

function codeThrown(action: () => unknown): string | null {
  try {
    action();
  } catch (error) {
    return (error as CairnError).code;
  }
  return null;
}

describe('connecting', () => {
  test('to an address without a server rejects with NO_NATS', async () => {
    const attempt = connect({ servers: 'nats://127.0.0.1:1', connectTimeoutMs: 100 });
    await expect(attempt).rejects.toMatchObject({ code: 'NO_NATS' });
  });

  test('with a prefix that is not a subject token is rejected before connecting', async () => {
    await expect(connect({ prefix: 'a.b' })).rejects.toMatchObject({ code: 'MALFORMED_REQUEST' });
  });
});

describe('invalid arguments from untyped code', () => {
  /** As a JavaScript program would call it. */
  type Loose = Record<string, (...values: unknown[]) => Promise<unknown>>;

  async function fault(call: () => unknown): Promise<string> {
    try {
      await call();
    } catch (error) {
      if (error instanceof CairnError) return `${error.code}: ${error.message}`;
      return String(error);
    }
    return 'no error';
  }

  test.each([
    [{ servers: [] }, /servers of connect must be an address such as/],
    [{ servers: 4222 }, /servers of connect must be an address/],
    [{ credentials: { credsFile: 'user.creds' } }, /a path, or .* the text of a \.creds file/],
    [{ credentials: { nkeySeed: 'user.nk' } }, /a path, or .* the seed of a NATS user/],
    [{ credentials: { user: 'a', password: 'b' } }, /must be the path of a seed file/],
    [{ tls: { ca: 'x.pem' } }, /tls of connect must be .*: caFile, certFile, keyFile/],
    [{ connectTimeoutMs: '5s' }, /connectTimeoutMs of connect must be a number of milliseconds/],
    ['nats://127.0.0.1:1', /takes its options as an object, not a string/],
  ])('connect(%j) fails immediately with the reason', async (options, sentence) => {
    const loose = connect as (options: unknown) => Promise<unknown>;
    const told = await fault(() => loose(options));
    expect(told).toMatch(/^MALFORMED_REQUEST: /);
    expect(told).toMatch(sentence);
  });

  test.each<[string, unknown[], RegExp]>([
    ['submit', [{ a: 1 }], /^MALFORMED_REQUEST: A payload must be a string .*, not an object/],
    ['submit', [], /^MALFORMED_REQUEST: A payload must be .*, not undefined/],
    ['submit', ['x', { id: 17 }], /^BAD_ID: An id must be a string, not a number/],
    ['submit', ['x', { id: null }], /^BAD_ID: An id must be a string, not null/],
    ['submit', ['x', 'an-id'], /^MALFORMED_REQUEST: submit takes its options as an object/],
    ['submit', ['x', { timeoutMs: Number.NaN }], /timeoutMs of submit must be a number/],
    ['submitMany', ['text'], /^MALFORMED_REQUEST: submitMany takes an iterable .*, not a string/],
    ['submitMany', [[], { concurrency: 'all' }], /concurrency of submitMany must be a whole/],
    ['block', ['latest'], /^BAD_NUMBER: "latest" is not a block number/],
    ['block', ['7'], /^BAD_NUMBER: "7" is not/],
    ['block', [Number.NaN], /^BAD_NUMBER: NaN is not/],
    ['follow', [{ from: 'latest' }], /from of follow must be a block number or one of/],
    ['blocks', [{ to: 'next' }], /to of blocks must be a block number or one of newest/],
    ['transaction', [17], /^BAD_ID: An id must be a string/],
    ['info', [{ signal: 'stop' }], /signal of info must be an AbortSignal/],
  ])('%s(...%j) fails immediately with the reason', async (method, values, sentence) => {
    const channel = stage().client.channel(CHANNEL) as unknown as Loose;
    expect(await fault(() => channel[method]!(...values))).toMatch(sentence);
  });
});

describe('an unknown option', () => {
  const warned: string[] = [];
  const listen = (warning: Error) => warned.push(`${warning.name}: ${warning.message}`);
  beforeAll(() => void process.on('warning', listen));
  afterAll(() => void process.off('warning', listen));

  test.each<[string, RegExp, (world: Stage) => Promise<unknown>]>([
    [
      'connect',
      /has no option "server"\. Did you mean servers\?$/,
      () => connect({ server: 'x', servers: 'nats://127.0.0.1:1', connectTimeoutMs: 1 } as object),
    ],
    [
      'submit',
      /has no option "comment"\. Valid options are id, timeoutMs, .*\.$/,
      ({ client }) => client.channel(CHANNEL).submit('x', { comment: 'a' } as object),
    ],
    [
      'A submission',
      /has no field "orderId"\. Without an id, resubmitting it creates a duplicate/,
      async ({ client }) => {
        const items = [{ payload: 'x', orderId: '17' }];
        const [item] = await client.channel(CHANNEL).submitMany(items);
        throw new CairnError(item!.outcome as Rejection);
      },
    ],
    [
      'info',
      /has no option "patience"\. Valid options are timeoutMs, signal\.$/,
      ({ client }) => client.channel(CHANNEL).info({ patience: 1 } as object),
    ],
  ])('of %s causes one warning and is ignored', async (call, sentence, run) => {
    const world = stage();
    serveOthers(world);
    for (let i = 0; i < 2; i++) {
      const outcome = await settled(world, run(world));
      expect(['NO_NATS', 'CHANNEL_NOT_FOUND']).toContain((outcome as CairnError).code);
    }
    const own = warned.filter((text) => text.startsWith(`Warning: ${call} `));
    expect(own).toEqual([expect.stringMatching(sentence)]);
  });
});

describe('selecting a channel', () => {
  test('twice returns the same object, so that submissions share frames', () => {
    const { client } = stage();
    expect(client.channel(CHANNEL)).toBe(client.channel(CHANNEL));
    expect(client.channel(CHANNEL)).not.toBe(client.channel(CHANNEL, { verify: false }));
    expect(client.channel(CHANNEL)).not.toBe(
      client.channel(CHANNEL, { state: 'after a recovery' }),
    );
  });

  test('with an invalid name, id or genesis block is rejected', () => {
    const { client } = stage();
    const { blocks, channelId } = sampleChannel();
    const genesis = blocks[0]!.bytes;
    expect(codeThrown(() => client.channel('Not A Name'))).toBe('MALFORMED_REQUEST');
    expect(codeThrown(() => client.channel('submit'))).toBe('MALFORMED_REQUEST');
    expect(codeThrown(() => client.channel(CHANNEL, { channelId: 'abc' }))).toBe(
      'MALFORMED_REQUEST',
    );
    expect(codeThrown(() => client.channel(CHANNEL, { genesis: utf8('x') }))).toBe(
      'VERIFICATION_FAILED',
    );
    expect(codeThrown(() => client.channel(CHANNEL, { genesis, channelId: CHANNEL_ID }))).toBe(
      'CHANNEL_MISMATCH',
    );
    expect(client.channel(CHANNEL, { genesis }).channelId).toBe(channelId);
  });

  test('with a name that contradicts its genesis block is rejected with both names', () => {
    const genesis = sampleChannel().blocks[0]!.bytes;
    const message = expect.stringContaining(`for misspelled belongs to the channel ${CHANNEL}.`);
    expect(() => stage().client.channel('misspelled', { genesis })).toThrow(
      expect.objectContaining({ code: 'CHANNEL_MISMATCH', retryable: false, message }),
    );
  });

  test('with a different prefix uses different subjects', async () => {
    const world = stage();
    const { clientBus, ordererBus, time } = world;
    const client = createClient(clientBus, {
      clock: time,
      random: realRandom,
      crypto: nodeCrypto,
      prefix: 'test',
    });
    ordererBus.subscribe(subjectsOf('test').info(CHANNEL), ({ reply }) => {
      ordererBus.publish(reply!, utf8(JSON.stringify(infoReply())));
    });
    expect(await settled(world, client.channel(CHANNEL).info())).toMatchObject({ height: 1 });
  });
});

describe('queries', () => {
  test("info returns an orderer's reply and pins the channel id", async () => {
    const world = stage();
    serveInfo(world);
    const client = world.client.channel(CHANNEL);
    const told = { ...infoReply(), leader: null, state: 'follower' };
    expect(await settled(world, client.info())).toEqual(told);
    expect(client.channelId).toBe(CHANNEL_ID);
  });

  test('info for one orderer is sent to that orderer', async () => {
    const world = stage();
    const { ordererBus, client } = world;
    ordererBus.subscribe(subjectsOf().infoFrom(CHANNEL, 'orderer2'), ({ reply }) => {
      ordererBus.publish(reply!, utf8(JSON.stringify(infoReply())));
    });
    const channel = client.channel(CHANNEL);
    expect(await settled(world, channel.infoOf('orderer2'))).toMatchObject({ status: 200 });
    expect(await settled(world, channel.infoOf('orderer3'))).toMatchObject({ code: 'NOT_FOUND' });
    expect(await settled(world, channel.infoOf('not.a.name'))).toMatchObject({
      code: 'MALFORMED_REQUEST',
    });
  });

  test('a transaction is looked up by its id', async () => {
    const world = stage();
    const { ordererBus, client } = world;
    const reply = {
      status: 200,
      channel: CHANNEL,
      channelId: CHANNEL_ID,
      id: 'a',
      state: 'unknown',
      height: 3,
    };
    ordererBus.subscribe(subjectsOf().transaction(CHANNEL), (message) => {
      ordererBus.publish(message.reply!, utf8(JSON.stringify(reply)));
    });
    const channel = client.channel(CHANNEL);
    expect(await settled(world, channel.transaction('a'))).toEqual(reply);
    expect(await settled(world, channel.transaction('b'))).toMatchObject({ code: 'BAD_REPLY' });
  });

  test('a query waits if no orderer has started yet', async () => {
    const world = stage();
    const channel = world.client.channel(CHANNEL);
    expect(await settled(world, channel.info({ timeoutMs: 500 }))).toMatchObject({
      code: 'NO_ANSWER',
      retryable: true,
    });
    world.time.after(2_000, () => serveInfo(world));
    expect(await settled(world, channel.info())).toMatchObject({ status: 200 });
  });

  test('a query waits if an orderer lists the channel but does not serve it yet', async () => {
    const world = stage();
    serveOthers(world, CHANNEL);
    world.time.after(2_000, () => serveInfo(world));
    expect(await settled(world, world.client.channel(CHANNEL).info())).toMatchObject({
      status: 200,
    });
  });

  test('a query fails with CHANNEL_NOT_FOUND if it has no responders, and with NO_ANSWER if it keeps timing out', async () => {
    const world = stage();
    serveOthers(world);
    const channel = world.client.channel(CHANNEL);
    expect(await settled(world, channel.info())).toMatchObject({ code: 'CHANNEL_NOT_FOUND' });
    let survey = 0;
    world.ordererBus.subscribe(subjectsOf().info(CHANNEL), () => {
      survey++;
    });
    expect(await settled(world, channel.info({ timeoutMs: 5_000 }))).toMatchObject({
      code: 'NO_ANSWER',
    });
    expect(survey).toBeGreaterThan(1);
  });

  test('a query waits until its timeout for a lost connection to be restored', async () => {
    const world = stage();
    world.clientBus.disconnect();
    expect(await settled(world, world.client.channel(CHANNEL).info())).toMatchObject({
      code: 'DISCONNECTED',
    });
    expect(world.time.timerCount).toBe(0);
  });

  test('a malformed reply is rejected', async () => {
    const world = stage();
    const { ordererBus, client } = world;
    ordererBus.subscribe(subjectsOf().info(CHANNEL), ({ reply }) => {
      ordererBus.publish(reply!, utf8('{"status":200}'));
    });
    const code = await settled(world, client.channel(CHANNEL, { channelId: CHANNEL_ID }).info());
    expect(code).toBeInstanceOf(CairnError);
  });
});

test('the client works with the real clock and random number generator', async () => {
  const before = realClock.monotonicMs();
  await new Promise<void>((resolve) => {
    realClock.after(5, resolve);
  });
  expect(realClock.monotonicMs()).toBeGreaterThan(before);
  expect(realRandom.bytes(10)).toHaveLength(10);
  expect(realRandom.below(3)).toBeLessThan(3);
});
