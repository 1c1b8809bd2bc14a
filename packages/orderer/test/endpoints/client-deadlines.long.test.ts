/**
 * Every public call of the library must end when its signal is aborted or its timeout expires, no
 * matter at which request the orderers stop responding. Each attempt uses a new client, which has
 * nothing cached.
 */
import { setImmediate } from 'node:timers/promises';
import { ChannelClient, ChannelKey, type Client, type ReadOptions } from '@cairn/client';
import { settingsOf } from '@cairn/ledger';
import { nodeCrypto } from '@cairn/platform';
import { beforeAll, describe, expect, test } from 'vitest';
import { MemoryCluster } from '../support/memory-cluster.ts';
import { advanceUntil, settle, simulatedClient } from '../support/simulated-client.ts';

/** Shorter than the library's own timeouts, but long enough for every request to be reached. */
const TIMEOUT_MS = 1_500;
const LATENESS_MS_MAX = 110;
/**
 * Replies are slow, so a call that wrongly gives each of its requests the full timeout will end too
 * late.
 */
const REPLY_DELAY_MS = 60;

const author = nodeCrypto.createSigner(new Uint8Array(32).fill(7));
const cluster = new MemoryCluster({ seed: 5, orderers: 3 });
let change: Awaited<ReturnType<ChannelClient['configuration']>>;
let position: { number: number; hash: string };
let names = 0;

beforeAll(async () => {
  cluster.start();
  cluster.awaitLeader();
  const channel = simulatedClient(cluster, cluster.clientBus).channel('mychannel');
  for (let after = 0; after < 5; after++) {
    const event = JSON.stringify({ eventId: `event-${after}` });
    await settle(cluster, channel.key('account').append(event, { after, certified: true }));
  }
  change = await settle(cluster, channel.configuration());
  position = await settle(cluster, channel.block(2));
});

async function take(count: number, items: AsyncIterable<unknown>): Promise<void> {
  let taken = 0;
  for await (const _ of items) if (++taken === count) return;
}

const expectConflict = (error: { code?: string }): void => {
  if (error.code !== 'VERSION_CONFLICT') throw error;
};

type Call = (channel: ChannelClient, options: ReadOptions, client: Client) => Promise<unknown>;

/** The timeout covers the entire call. */
const singleCalls: Record<string, Call> = {
  submit: (channel, options) => channel.submit('a', options),
  height: (channel, options) => channel.height(options),
  'submit, signed and certified': (channel, options) =>
    channel.submit('a', { ...options, author, certified: true }),
  submitAtomic: (channel, options) =>
    channel.submitAtomic([{ id: `id-${names++}`, payload: 'a' }], options),
  'submitAtomic, signed and certified': (channel, options) => {
    const items = [0, 1].map(() => ({ id: `id-${names++}`, payload: 'a' }));
    return channel.submitAtomic(items, { ...options, author, certified: true });
  },
  append: (channel, options) =>
    channel.key(`key-${names++}`).append('{"eventId":"a"}', { ...options, after: 0, author }),
  'append with a conflict': (channel, options) =>
    channel
      .key('account')
      .append('{"eventId":"a"}', { ...options, after: 2 })
      .catch(expectConflict),
  update: (channel, options) =>
    channel.update({ ...options, id: `id-${names++}`, keys: [`key-${names++}`] }, () => ({
      payload: 'a',
      append: ['{"eventId":"a"}'],
    })),
  newest: (channel, options) => channel.key('account').newest(options),
  block: (channel, options) => channel.block(1, options),
  'block, certified': (channel, options) => channel.block(1, { ...options, certified: true }),
  blockOf: (channel, options) => channel.blockOf('orderer2', 1, options),
  prove: (channel, options) => channel.prove('account@1', options),
  readTree: (channel, options) => channel.readTree('checkpoint', options),
  requireBlock: (channel, options) => channel.requireBlock(1, options),
  info: (channel, options) => channel.info(options),
  'info of the client': (_, options, client) => client.info('mychannel', options),
  'info of a missing channel': (_, options, client) =>
    client.info('missing', options).catch((error) => {
      if (error.code !== 'CHANNEL_NOT_FOUND') throw error;
    }),
  infoOf: (channel, options) => channel.infoOf('orderer2', options),
  configuration: (channel, options) => channel.configuration(options),
  configure: (channel, options) => {
    const settings = { ...settingsOf(change.config), frozen: true };
    return channel.configure(settings, { ...options, settledBy: change.settledBy, dryRun: true });
  },
  lookup: (channel, options) => channel.lookup('account@1', options),
  transaction: (channel, options) => channel.transaction('account@1', options),
};

/** The timeout covers each step. */
const steppedCalls: Record<string, Call> = {
  history: (channel, options) => take(3, channel.key('account').history(options)),
  'history by time, in reverse': (channel, options) =>
    take(3, channel.key('account').history({ ...options, since: 0, reverse: true, limit: 4 })),
  firstBlockSince: (channel, options) => channel.firstBlockSince(0, { ...options, to: 3 }),
  blocks: (channel, { signal, timeoutMs }) =>
    take(3, channel.blocks({ from: 1, signal, stallTimeoutMs: timeoutMs })),
  'blocks by time': (channel, { signal, timeoutMs }) =>
    take(3, channel.blocks({ since: 0, to: 3, signal, stallTimeoutMs: timeoutMs })),
};

const callsWithoutTimeout: Record<string, Call> = {
  follow: (channel, { signal }) => take(2, channel.follow({ from: position, signal })),
  followTransactions: (channel, { signal }) =>
    take(2, channel.followTransactions({ from: 1, signal })),
  followHeaders: (channel, { signal }) => take(2, channel.followHeaders({ from: 1, signal })),
};

const callsWithoutSignal: Record<string, Call> = {
  submitMany: async (_, { timeoutMs }, client) =>
    await client.channel('mychannel', { author }).submitMany([{ payload: 'a' }], { timeoutMs }),
};

/** Starts a call, and runs until it ends or sends request number `silentFrom`, which is lost. */
async function startCall(call: Call, options: ReadOptions, silentFrom: number) {
  const { world } = cluster;
  const bus = cluster.broker.connect({ name: `client${names++}` });
  const [request, publish] = [bus.request.bind(bus), bus.publish.bind(bus)];
  let sent = 0;
  const state = { startMs: world.nowMs, silentMs: Number.NaN, endMs: Number.NaN };
  const isLost = (): boolean => {
    if (++sent === silentFrom) state.silentMs = world.nowMs;
    return sent >= silentFrom;
  };
  bus.request = (subject, payload, limits, done) =>
    isLost()
      ? world.after(limits.timeoutMs, () => done({ kind: 'timeout' }))
      : request(subject, payload, limits, (outcome) => {
          world.after(REPLY_DELAY_MS, () => done(outcome));
        });
  bus.publish = (subject, ...rest) =>
    (subject.includes('.deliver') && isLost()) || publish(subject, ...rest);
  const client = simulatedClient(cluster, bus, { administrator: author });
  const failure = call(client.channel('mychannel'), options, client)
    .then(
      () => null,
      (error: unknown) => error,
    )
    .finally(() => {
      state.endMs = world.nowMs;
    });
  const hasEnded = () => !Number.isNaN(state.endMs);
  await advanceUntil(cluster, () => hasEnded() || sent >= silentFrom);
  return { state, failure, hasEnded, client };
}

/** Calls `check` once for each request of the call, with that request and all later ones lost. */
async function forEachRequest(
  call: Call,
  createOptions: () => ReadOptions,
  check: (started: Awaited<ReturnType<typeof startCall>>, request: number) => Promise<void>,
): Promise<void> {
  for (let request = 1; ; request++) {
    const started = await startCall(call, createOptions(), request);
    const isComplete = started.hasEnded();
    if (!isComplete) await check(started, request);
    await settle(cluster, started.client.close());
    if (!isComplete) continue;
    expect(await started.failure).toBeNull();
    expect(request).toBeGreaterThan(1);
    return;
  }
}

describe('a signal', () => {
  const calls = Object.entries({ ...singleCalls, ...steppedCalls, ...callsWithoutTimeout });

  test.each(calls)('ends %s, whichever of its requests is pending', async (name, call) => {
    let stop = new AbortController();
    const createOptions = () => {
      stop = new AbortController();
      return { signal: stop.signal };
    };
    await forEachRequest(call, createOptions, async ({ hasEnded, failure }, request) => {
      stop.abort();
      await setImmediate();
      expect(hasEnded(), `request ${request}`).toBe(true);
      // A receipt or a conflict that has already arrived is still reported.
      const allowed = /signed and certified|conflict/.test(name) ? [null] : [];
      expect([stop.signal.reason, ...allowed]).toContain(await failure);
    });
  });

  test.each(calls)('ends %s if it is aborted right after the call', async (_, call) => {
    const client = simulatedClient(cluster, cluster.broker.connect({ name: `client${names++}` }));
    const channel = client.channel('mychannel');
    await settle(cluster, channel.info());
    const stop = new AbortController();
    const pending = call(channel, { signal: stop.signal }, client);
    stop.abort();
    await expect(settle(cluster, pending)).rejects.toBe(stop.signal.reason);
    await settle(cluster, client.close());
  });
});

describe('a timeout', () => {
  const calls = Object.entries({ ...singleCalls, ...steppedCalls, ...callsWithoutSignal });

  test.each(calls)('ends %s, whichever of its requests is pending', async (name, call) => {
    const createOptions = () => ({ timeoutMs: TIMEOUT_MS });
    await forEachRequest(call, createOptions, async ({ hasEnded, state }, request) => {
      await advanceUntil(cluster, hasEnded);
      const sinceMs = name in singleCalls ? state.startMs : state.silentMs;
      expect(state.endMs - sinceMs, `request ${request}`).toBeLessThan(
        TIMEOUT_MS + LATENESS_MS_MAX,
      );
    });
  });

  test('ends the blocks call while NATS is disconnected', async () => {
    const bus = cluster.broker.connect({ name: 'disconnected' });
    const channel = simulatedClient(cluster, bus).channel('mychannel');
    const blocks = channel.blocks({ to: 1_000, stallTimeoutMs: TIMEOUT_MS });
    await settle(cluster, blocks.next());
    bus.disconnect();
    await expect(settle(cluster, take(1_000, blocks))).rejects.toMatchObject({
      code: 'DISCONNECTED',
    });
  });
});

test('the tables cover every method that accepts a signal or a timeout', () => {
  const tables = { ...singleCalls, ...steppedCalls, ...callsWithoutTimeout, ...callsWithoutSignal };
  const methods = [ChannelClient, ChannelKey].flatMap(({ prototype }) =>
    Object.getOwnPropertyNames(prototype).filter((name) => name !== 'constructor'),
  );
  const withoutLimits = ['batchOf', 'channelId', 'findState', 'isSignedByAuthor', 'key', 'light'];
  expect(methods.filter((name) => !(name in tables)).sort()).toEqual(withoutLimits);
});
