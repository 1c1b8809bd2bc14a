/** Tests the calls that wait out an outage, so that an application needs no retry loop. */
import { toHex } from '@cairn/ledger';
import { nodeCrypto } from '@cairn/platform';
import { subjectsOf } from '@cairn/transport';
import { describe, expect, onTestFinished, test, vi } from 'vitest';
import {
  type AtomicOptions,
  CairnError,
  type ChannelClient,
  type Client,
  type FollowOptions,
  isReceipt,
} from '../src/index.ts';
import { CHANNEL, sampleChannel } from './support/sample-channel.ts';
import { serveDeliver } from './support/scripted-deliver.ts';
import {
  publishRejection,
  rejectionOf,
  serveBatch,
  serveFetch,
  serveInfo,
  serveOthers,
  stage,
} from './support/scripted-orderer.ts';
import { accept } from './support/submitting.ts';

const OUTAGE_MS = 35_000;
const RECOVERY_MS = 15_000;

/** Returns an async listener that throws. `message` must be unique, because warnings are not repeated. */
function createRejectingListener(message: string) {
  const warn = vi.spyOn(process, 'emitWarning').mockImplementation(() => {});
  onTestFinished(() => warn.mockRestore());
  return {
    onConnectionChange: () => Promise.reject(new Error(message)),
    countWarnings: () =>
      warn.mock.calls.filter(
        ([text, options]) => `${text}`.endsWith(message) && options?.code === 'LISTENER_FAILED',
      ).length,
  };
}

function observe(call: Promise<unknown>) {
  const outcome: { value?: unknown; error?: unknown } = {};
  call.then(
    (value) => Object.assign(outcome, { value }),
    (error) => Object.assign(outcome, { error }),
  );
  return outcome;
}

const ledger = sampleChannel();
for (const text of ['one', 'two']) ledger.addData([text]);
const position = { number: 1, hash: toHex(ledger.blocks[1]!.hash), channelId: ledger.channelId };

function startOutage() {
  const world = stage();
  const endOutage = () => {
    serveInfo(world, ledger);
    serveFetch(world, ledger);
    serveDeliver(world, ledger);
    return world.time.pass(RECOVERY_MS);
  };
  return { world, channel: world.client.channel(CHANNEL), endOutage };
}

describe.each(['submit', 'submitAtomic'])('%s with untilCommitted', (call) => {
  function submit(channel: ChannelClient, more: AtomicOptions = {}) {
    const options = { untilCommitted: true, ...more };
    return observe(
      call === 'submit'
        ? channel.submit('x', { id: 'a', ...options })
        : channel.submitAtomic([{ id: 'a', payload: 'x' }], options).then(([first]) => first),
    );
  }

  const author = nodeCrypto.createSigner(new Uint8Array(32).fill(1));

  test.each([
    ['unsigned', {}],
    ['signed', { author }],
  ])('commits after an outage, if it is %s', async (_, options) => {
    const { world, channel } = startOutage();
    const outcome = submit(channel, options);
    await world.time.pass(OUTAGE_MS);
    expect(outcome).toEqual({});
    serveInfo(world);
    serveBatch(world, accept);
    await world.time.pass(RECOVERY_MS);
    expect(outcome).toMatchObject({ value: { status: 200, id: 'a' } });
  });

  test('ends on its signal, and sends nothing more', async () => {
    const { world, channel } = startOutage();
    const stop = new AbortController();
    const outcome = submit(channel, { signal: stop.signal });
    await world.time.pass(OUTAGE_MS);
    stop.abort('stopped');
    const heard = serveBatch(world, accept);
    await world.time.pass(RECOVERY_MS);
    expect([outcome, heard.length]).toEqual([{ error: 'stopped' }, 0]);
  });

  test('ends when the client is closed', async () => {
    const { world, channel } = startOutage();
    const outcome = submit(channel);
    await world.time.pass(OUTAGE_MS);
    await Promise.all([world.client.close(), world.time.pass(1)]);
    expect(outcome.error).toMatchObject({ code: 'OUTCOME_UNKNOWN', retryable: false });
  });

  test.each([0, 1])('ends on a permanent error after %i lost replies', async (lost) => {
    const { world, channel } = startOutage();
    serveInfo(world);
    const code = 'NOT_A_WRITER';
    serveBatch(world, (_, at) =>
      at < lost ? 'silence' : { all: { ...rejectionOf(code), id: 'a' } },
    );
    const outcome = submit(channel);
    await world.time.pass(OUTAGE_MS);
    const isUnknown = lost > 0 && call === 'submitAtomic';
    expect(outcome.error).toMatchObject(
      isUnknown ? { code: 'OUTCOME_UNKNOWN', cause: { code } } : { code },
    );
  });
});

describe.each(['submit', 'submitAtomic', 'submitMany', 'ordered'])('the listener of %s', (call) => {
  function submit(channel: ChannelClient, more: AtomicOptions = {}) {
    const reasons: (string | boolean)[] = [];
    const options: AtomicOptions = {
      untilCommitted: true,
      onConnectionChange: (connected, reason) => reasons.push(reason?.code ?? connected),
      ...more,
    };
    const items = [{ id: 'a', payload: 'x' }];
    const start = () => {
      if (call === 'submit') return channel.submit('x', { id: 'a', ...options });
      if (call === 'submitAtomic') return channel.submitAtomic(items, options);
      return channel.submitMany(items, { ...options, ordered: call === 'ordered' }).next();
    };
    return { reasons, outcome: observe(start()) };
  }

  test('receives each new reason once, and then the recovery', async () => {
    const { world, channel } = startOutage();
    serveInfo(world);
    const { reasons, outcome } = submit(channel);
    await world.time.pass(RECOVERY_MS);
    let respond: Parameters<typeof serveBatch>[1] = () => ({
      all: { ...rejectionOf('FROZEN'), id: 'a' },
    });
    serveBatch(world, (...request) => respond(...request));
    await world.time.pass(OUTAGE_MS);
    respond = () => 'silence';
    await world.time.pass(OUTAGE_MS);
    respond = accept;
    await world.time.pass(RECOVERY_MS);
    expect(reasons).toEqual(['NO_LEADER', 'FROZEN', 'NO_ANSWER', true]);
    expect(outcome).toHaveProperty('value');
  });

  test('receives the reason while a signature needs the channel id, and stops on close', async () => {
    const { world } = startOutage();
    const author = nodeCrypto.createSigner(new Uint8Array(32).fill(1));
    const { reasons } = submit(world.client.channel(CHANNEL, { author }));
    await world.time.pass(RECOVERY_MS);
    await Promise.all([world.client.close(), world.time.pass(RECOVERY_MS)]);
    expect([reasons, world.time.timerCount]).toEqual([['NO_ANSWER'], 0]);
  });

  test('is not called without an outage', async () => {
    const { world, channel } = startOutage();
    serveInfo(world);
    serveBatch(world, accept);
    const { reasons, outcome } = submit(channel);
    await world.time.pass(RECOVERY_MS);
    expect([reasons, 'value' in outcome]).toEqual([[], true]);
  });

  test('causes only a warning if its promise rejects', async () => {
    const { world, channel } = startOutage();
    serveInfo(world);
    const { onConnectionChange, countWarnings } = createRejectingListener(call);
    const { outcome } = submit(channel, { onConnectionChange });
    await world.time.pass(RECOVERY_MS);
    serveBatch(world, accept);
    await world.time.pass(RECOVERY_MS);
    expect(['value' in outcome, countWarnings()]).toEqual([true, 1]);
  });

  test('cannot lose the receipt by throwing', async () => {
    const { world, channel } = startOutage();
    serveInfo(world);
    const { outcome } = submit(channel, { onConnectionChange: () => JSON.parse('') });
    await world.time.pass(RECOVERY_MS);
    serveBatch(world, accept);
    await world.time.pass(RECOVERY_MS);
    expect(outcome).toHaveProperty('value');
  });
});

test("a queued submission reports the outage, and an abort keeps the signal's reason", async () => {
  const { world, channel } = startOutage();
  serveInfo(world);
  const stop = new AbortController();
  const options = { untilCommitted: true, signal: stop.signal };
  const payload = new Uint8Array(200_000);
  for (let count = 0; count < 100; count++) observe(channel.submit(payload, options));
  const heard: unknown[] = [];
  const onConnectionChange: AtomicOptions['onConnectionChange'] = (_, reason) => {
    heard.push(reason?.code, world.client.stats().queued > 0);
    stop.abort('stopped');
  };
  const outcome = observe(channel.submit('x', { ...options, onConnectionChange }));
  await world.time.pass(RECOVERY_MS);
  expect([heard, outcome]).toEqual([['NO_LEADER', true], { error: 'stopped' }]);
  expect(world.time.timerCount).toBe(0);
});

describe('a stream with waitForOrderers', () => {
  const follow = (channel: ChannelClient, options: FollowOptions) =>
    observe(channel.follow({ waitForOrderers: true, ...options }).next());

  test.each<[FollowOptions, number]>([
    [{ from: 'oldest' }, 0],
    [{ from: 'newest' }, 2],
    [{ from: position }, 2],
    [{ since: 1e12 }, 0],
    // The leader does not report its time, so any block may be newer than the call.
    [{ from: 'next' }, 1],
  ])('and %j reports an outage, and then starts at block %i', async (options, number) => {
    const { world, channel, endOutage } = startOutage();
    const onConnectionChange = vi.fn();
    const outcome = follow(channel, { ...options, onConnectionChange });
    await world.time.pass(OUTAGE_MS);
    await endOutage();
    expect(outcome).toMatchObject({ value: { value: { number } } });
    expect(onConnectionChange.mock.calls).toMatchObject([
      [false, { code: 'NO_ANSWER' }],
      [true, null],
    ]);
  });

  test.each(['follow', 'followHeaders', 'followTransactions'] as const)(
    'keeps waiting in %s, with a warning, if the promise of its listener rejects',
    async (call) => {
      const { world, channel } = startOutage();
      const { onConnectionChange, countWarnings } = createRejectingListener(call);
      const outcome = observe(channel[call]({ waitForOrderers: true, onConnectionChange }).next());
      await world.time.pass(OUTAGE_MS);
      expect([outcome, countWarnings()]).toEqual([{}, 1]);
    },
  );

  test('ends with the error that its listener throws synchronously', async () => {
    const { world, channel } = startOutage();
    const outcome = follow(channel, { onConnectionChange: () => JSON.parse('') });
    await world.time.pass(OUTAGE_MS);
    expect(outcome.error).toBeInstanceOf(SyntaxError);
  });

  test.each(['follow', 'followHeaders', 'followTransactions'] as const)(
    'outlasts the default timeout of %s, and ends on either signal',
    async (call) => {
      const { world, channel } = startOutage();
      const stop = new AbortController();
      const outcomes = [
        {},
        { waitForOrderers: true, signal: stop.signal },
        { waitForOrderers: true, until: stop.signal },
      ].map((options) => observe(channel[call](options).next()));
      await world.time.pass(OUTAGE_MS);
      stop.abort('stopped');
      await world.time.pass(RECOVERY_MS);
      expect(outcomes).toMatchObject([
        { error: { code: 'NO_ANSWER' } },
        { error: 'stopped' },
        { value: { done: true } },
      ]);
      expect(world.time.timerCount).toBe(0);
    },
  );

  test('waits out an outage that begins after the first reply', async () => {
    const { world, channel, endOutage } = startOutage();
    const info = serveInfo(world, ledger);
    const outcome = follow(channel, { from: position });
    await world.time.pass(OUTAGE_MS);
    info.close();
    await endOutage();
    expect(outcome).toMatchObject({ value: { value: { number: 2 } } });
  });

  test.each<[string, FollowOptions]>([
    ['CHANNEL_MISMATCH', { from: { ...position, channelId: 'f'.repeat(64) } }],
    ['BLOCK_NOT_FOUND', { from: 99 }],
  ])('ends with %s', async (code, options) => {
    const { channel, endOutage } = startOutage();
    const outcome = follow(channel, options);
    await endOutage();
    expect(outcome.error).toMatchObject({ code });
  });

  test('ends if the name of the channel is wrong', async () => {
    const { world, channel } = startOutage();
    serveOthers(world);
    const outcome = follow(channel, {});
    await world.time.pass(RECOVERY_MS);
    expect(outcome.error).toMatchObject({ code: 'CHANNEL_NOT_FOUND' });
  });
});

describe('while only a non-member is up', () => {
  const { channelId } = ledger;
  const state = JSON.stringify({ version: 1, channelId, configBlock: null, checkpoint: null });
  const from = position;

  test.each<[string, (channel: ChannelClient, client: Client) => Promise<unknown>]>([
    ['the position of blocks', (channel) => channel.blocks({ from }).next()],
    ['the position of follow', (channel) => channel.follow({ from, since: 1e12 }).next()],
    ['the position of followHeaders', (channel) => channel.followHeaders({ from }).next()],
    [
      'the position of followTransactions',
      (channel) => channel.followTransactions({ from }).next(),
    ],
    ['the state of a channel', (_, client) => client.channel(CHANNEL, { state }).submit('x')],
    ['the state of prove', (channel) => channel.prove('a', { state })],
    ['the state of light', (channel) => channel.light({ state })],
    ['the state of findState', (channel) => channel.findState(state)],
  ])('%s keeps the outage retryable', async (_, call) => {
    const { world, channel } = startOutage();
    serveOthers(world);
    const outcome = observe(call(channel, world.client));
    await world.time.pass(RECOVERY_MS);
    expect(outcome.error).toMatchObject({ code: 'NO_ANSWER', retryable: true });
  });

  test('a position ends the wait only if its own ledger was removed, and pins nothing', async () => {
    const { world, channel, endOutage } = startOutage();
    serveOthers(world);
    const removal = rejectionOf('CHANNEL_REMOVED');
    world.ordererBus.subscribe(subjectsOf().watch(CHANNEL), ({ reply }) => {
      if (reply !== null) publishRejection(world.ordererBus, reply, removal);
    });
    const resume = (channelId: string | undefined) =>
      observe(channel.follow({ from: { ...from, channelId }, waitForOrderers: true }).next());
    const removed = resume(removal.channelId);
    await world.time.pass(RECOVERY_MS);
    expect(removed.error).toMatchObject({ code: 'CHANNEL_REMOVED' });
    const current = resume(channelId);
    await world.time.pass(OUTAGE_MS);
    await endOutage();
    expect(current).toMatchObject({ value: { value: { number: 2 } } });
  });
});

describe.each(['DISCONNECTED', 'NOT_AUTHENTICATED'])('the cause %s', (cause) => {
  const timeoutMs = 5_000;
  const options = { id: 'a', timeoutMs };
  const item = { id: 'a', payload: 'x' };
  const author = nodeCrypto.createSigner(new Uint8Array(32).fill(1));

  test.each<[string, (channel: ChannelClient, client: Client) => Promise<unknown>]>([
    ['submit', (channel) => channel.submit('x', options)],
    ['submit without an id', (channel) => channel.submit('x', { timeoutMs })],
    ['a signed submit', (channel) => channel.submit('x', { ...options, author })],
    ['submitAtomic', (channel) => channel.submitAtomic([item], { timeoutMs })],
    [
      'submitMany',
      async (channel) => {
        const [first] = await channel.submitMany([item], { timeoutMs });
        if (!isReceipt(first!.outcome)) throw new CairnError(first!.outcome);
      },
    ],
    ['append', (channel) => channel.key('k').append('{"eventId":"a"}', { after: 0, timeoutMs })],
    ['update', (channel) => channel.update({ ...options, keys: ['k'] }, () => ({ payload: 'x' }))],
    ['newest', (channel) => channel.key('k').newest({ timeoutMs })],
    ['height', (channel) => channel.height({ timeoutMs })],
    ['block', (channel) => channel.block(1, { timeoutMs })],
    ['lookup', (channel) => channel.lookup('a', { timeoutMs })],
    ['prove', (channel) => channel.prove('a', { timeoutMs })],
    ['blocks', (channel) => channel.blocks({ stallTimeoutMs: timeoutMs }).next()],
    ['channelStatus', (_, client) => client.channelStatus(CHANNEL, { timeoutMs })],
    ['listChannels', (_, client) => client.listChannels({ timeoutMs })],
  ])('is in the error of %s, and in its JSON', async (_, call) => {
    const { world, channel } = startOutage();
    world.clientBus.disconnect();
    const outcome = observe(call(channel, world.client));
    await world.time.pass(timeoutMs - 1);
    world.clientBus.disconnect({ isLoginRejected: cause === 'NOT_AUTHENTICATED' });
    await world.time.pass(RECOVERY_MS);
    const error = outcome.error as CairnError;
    const { code, refusal, cause: logged = code } = JSON.parse(JSON.stringify(error));
    const thrown = ((error.cause ?? error) as CairnError).code;
    expect([thrown, logged, refusal.error.cause ?? code]).toEqual([cause, cause, cause]);
    expect(error.retryable).toBe(true);
  });
});

test('the listener of a stream receives each new reason, also before the first block', async () => {
  const { world, channel, endOutage } = startOutage();
  const reasons: unknown[] = [];
  const onConnectionChange: FollowOptions['onConnectionChange'] = (connected, reason) =>
    reasons.push(reason?.code ?? connected);
  observe(channel.follow({ from: 'oldest', waitForOrderers: true, onConnectionChange }).next());
  await world.time.pass(OUTAGE_MS);
  for (const isLoginRejected of [false, true]) {
    world.clientBus.disconnect({ isLoginRejected });
    await world.time.pass(OUTAGE_MS);
  }
  world.clientBus.reconnect();
  await endOutage();
  expect(reasons).toEqual(['NO_ANSWER', 'DISCONNECTED', 'NOT_AUTHENTICATED', true]);
});

test('a submission that expires in the queue has the cause that holds up the queue', async () => {
  const { world, channel } = startOutage();
  serveInfo(world);
  const payload = new Uint8Array(200_000);
  for (let count = 0; count < 100; count++) observe(channel.submit(payload, { timeoutMs: 60_000 }));
  const outcomes = ['a', undefined].map((id) => observe(channel.submit('x', { id })));
  await world.time.pass(RECOVERY_MS);
  expect(outcomes).toMatchObject([
    { error: { code: 'OUTCOME_UNKNOWN', cause: { code: 'NO_LEADER' } } },
    { error: { code: 'DEADLINE_PASSED', cause: { code: 'NO_LEADER' } } },
  ]);
});
