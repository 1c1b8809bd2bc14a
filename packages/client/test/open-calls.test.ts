/** Tests `drain` and `stats`, and what concurrent calls share, against the real orderer. */
import { AsyncLocalStorage } from 'node:async_hooks';
import { getEventListeners } from 'node:events';
import { nodeCrypto, realClock, realRandom } from '@cairn/platform';
import { type ObservedLedger, startObservedLedger } from '@cairn/test/support/observed-ledger';
import { afterAll, beforeAll, describe, expect, onTestFinished, test, vi } from 'vitest';
import { READS_INITIAL } from '../src/flow-control/read-window.ts';
import { type ChannelClient, createClient, isReceipt, type ReadOptions } from '../src/index.ts';

let ledger: ObservedLedger;
const ROWS = Array.from({ length: 20 }, (_, at) => ({ id: `row-${at}`, payload: 'row' }));
const decide = () => ({ payload: 'paid', append: ['+1'] });

beforeAll(async () => {
  ledger = await startObservedLedger();
  await ledger.channel.submitAtomic(ROWS);
});
afterAll(() => ledger.close());

function open(isLost?: (subject: string) => boolean) {
  const { bus, requests } = ledger.observe(isLost);
  const client = createClient(bus, { clock: realClock, random: realRandom, crypto: nodeCrypto });
  onTestFinished(() => client.close());
  return { bus, requests, client, channel: client.channel('mychannel') };
}

async function consume(items: AsyncIterable<unknown>): Promise<void> {
  for await (const _ of items);
}

type Call = (channel: ChannelClient, id: string, options?: ReadOptions) => Promise<unknown>;

const writes: Record<string, Call> = {
  submit: (channel, id, options) => channel.submit('x', { id, ...options }),
  submitAtomic: (channel, id, options) => channel.submitAtomic([{ id, payload: 'x' }], options),
  append: (channel, id, options) =>
    channel.key(id).append('{"eventId":"a"}', { after: 0, ...options }),
  update: (channel, id, options) => channel.update({ id, keys: [id], ...options }, decide),
};
const calls: Record<string, Call> = {
  ...writes,
  lookup: (channel, _, options) => channel.lookup('row-0', options),
  newest: (channel, id, options) => channel.key(id).newest(options),
  history: (channel, id, options) => consume(channel.key(id).history(options)),
  blocks: (channel, _, options) => consume(channel.blocks({ to: 1, ...options })),
};

describe('drain', () => {
  test.each(Object.entries(calls))(
    'finishes an open %s, and rejects a new one',
    async (name, call) => {
      const { client, channel } = open();
      const running = call(channel, name);
      const { queued, inFlight } = client.stats();
      expect(queued + inFlight).toBe(1);
      const draining = client.drain();
      // The open call commits the same id, so the new call must not report a rejection.
      const closed = { code: 'CLIENT_CLOSED' };
      const error = name in writes ? { code: 'OUTCOME_UNKNOWN', cause: closed } : closed;
      await expect(call(channel, name)).rejects.toMatchObject(error);
      await Promise.all([running, draining]);
      expect([client.connected, client.stats()]).toMatchObject([false, { queued: 0, inFlight: 0 }]);
    },
  );

  test('finishes a submitMany, and does not wait for follow', async () => {
    const { client, channel } = open();
    const following = consume(channel.follow()).catch((error) => error.code);
    const rows = channel.submitMany([{ payload: 'a' }, { payload: 'b' }], { concurrency: 1 });
    const [results] = await Promise.all([rows, client.drain({ timeoutMs: 3_600_000 })]);
    expect(results.map(({ outcome }) => isReceipt(outcome))).toEqual([true, true]);
    expect(await following).toBe('CLIENT_CLOSED');
  });

  test('does not blame the orderers for a status that its timeout interrupts', async () => {
    const { client } = open(() => true);
    const status = client.channelStatus('mychannel');
    void client.drain({ timeoutMs: 20 });
    await expect(status).rejects.toMatchObject({ code: 'CLIENT_CLOSED' });
  });

  test('acts like close at its timeout, and accepts no call on a new channel', async () => {
    const { client, channel } = open(() => true);
    const stuck = [channel.submit('x'), channel.height()];
    const draining = client.drain({ timeoutMs: 20 });
    const late = [client.channel('other').submit('x'), client.info('other')];
    const codes = [...stuck, ...late].map((call) => call.catch((error) => error.code));
    await draining;
    expect(await Promise.all(codes)).toEqual([
      'OUTCOME_UNKNOWN',
      ...Array(3).fill('CLIENT_CLOSED'),
    ]);
  });
});

describe('stats', () => {
  test('counts queued calls, and the retries after a reconnect', async () => {
    const { bus, client, channel } = open();
    const reads = Array.from({ length: READS_INITIAL + 3 }, () => channel.transaction('row-0'));
    expect(client.stats()).toMatchObject({ queued: 3, inFlight: READS_INITIAL, retries: 0 });
    await Promise.all(reads);
    const interrupted = channel.height();
    bus.disconnect();
    await vi.waitUntil(() => !client.connected);
    bus.reconnect();
    await interrupted;
    expect(client.stats()).toMatchObject({ queued: 0, inFlight: 0, shed: 0, reconnects: 1 });
    expect(client.stats().retries).toBeGreaterThan(0);
  });

  test('counts each repeated decision as a conflict', async () => {
    const rivals = [open(), open()];
    const counted = vi.fn(decide);
    await Promise.all(
      rivals.map(({ channel }, at) =>
        channel.update({ id: `rival-${at}`, keys: ['shop'] }, counted),
      ),
    );
    const conflicts = rivals.reduce((sum, { client }) => sum + client.stats().conflicts, 0);
    expect([conflicts, counted.mock.calls.length]).toEqual([1, 3]);
  });
});

describe('concurrent calls', () => {
  test('share one listener on a signal, and leave none behind', async () => {
    const { channel } = open();
    const { signal } = new AbortController();
    const running = Object.values(calls).map((call, at) =>
      call(channel, `signal-${at}`, { signal }),
    );
    expect(getEventListeners(signal, 'abort')).toHaveLength(1);
    await Promise.all(running);
    expect(getEventListeners(signal, 'abort')).toEqual([]);
  });

  test('share the download of a block, but not its bytes', async () => {
    const { channel, requests } = open();
    const ids = ['row-0', ...ROWS.map(({ id }) => id)];
    const found = await Promise.all(ids.map((id) => channel.lookup(id)));
    expect(found.map((each) => each?.id)).toEqual(ids);
    expect(requests.filter((line) => line.endsWith('} 1')).length).toBeLessThan(ids.length / 2);
    found[0]!.payload.fill(0);
    expect(found[1]!.payload.toString()).toBe('row');
  });

  test('of update sign in the async context of their own caller', async () => {
    const { channel } = open();
    const current = new AsyncLocalStorage<string>();
    const signer = nodeCrypto.createSigner(new Uint8Array(32));
    const seen = new Set<string>();
    const pay = (id: string) => {
      const sign = (message: Uint8Array) => {
        seen.add(`${id} as ${current.getStore()}`);
        return signer.sign(message);
      };
      return channel.update(
        { id, keys: [id], author: { publicKey: signer.publicKey, sign } },
        decide,
      );
    };
    await Promise.all(['alice', 'bob'].map((user) => current.run(user, pay, user)));
    current.disable();
    expect([...seen].sort()).toEqual(['alice as alice', 'bob as bob']);
  });
});

test('an invalid or oversized argument is not blamed on the cluster', async () => {
  const { channel, requests } = open();
  const huge = 'x'.repeat(10_000_000);
  const failing = [channel.lookup('row-0 '), channel.lookup(huge), channel.readTree(huge)];
  const codes = await Promise.all(failing.map((call) => call.catch((error) => error.code)));
  expect([codes, requests]).toEqual([['BAD_ID', 'BAD_ID', 'MALFORMED_REQUEST'], []]);
});
