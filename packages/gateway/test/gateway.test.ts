import { channelMismatch, headerNames, rejection, serviceName } from '@cairn/transport';
import { afterEach, beforeEach, describe, expect, test } from 'vitest';
import {
  infoOf,
  respondOn,
  type ServedGateway,
  serveGateway,
  subjects,
} from './support/served-gateway.ts';

const channel = 'mychannel';
const channelId = 'ab'.repeat(32);
const otherId = 'ef'.repeat(32);
const receipt = {
  status: 200,
  channel,
  channelId,
  id: 'a',
  block: 1,
  index: 0,
  blockHash: 'cd'.repeat(32),
  duplicate: false,
};

let served: ServedGateway;
beforeEach(async () => {
  served = await serveGateway();
});
afterEach(() => served.close());

async function get(path: string) {
  const response = await fetch(`${served.url}${path}`);
  return { status: response.status, json: await response.json() };
}

async function submit(timeoutMs: number, key: string | null = 'a') {
  const headers = {
    'Cairn-Timeout-Ms': String(timeoutMs),
    ...(key !== null && { 'Idempotency-Key': key }),
  };
  const url = `${served.url}/${channel}/transactions`;
  const response = await fetch(url, { method: 'POST', body: 'x', headers });
  return { status: response.status, json: await response.json() };
}

describe('a submission over HTTP', () => {
  /** The leader's reply to each attempt, in order. The last one repeats. */
  function leaderThat(...responses: (object | null)[]) {
    const attempts: (string | undefined)[] = [];
    respondOn(served.orderers, subjects.info(channel), () => infoOf(channel, channelId));
    respondOn(served.orderers, subjects.batch(channel), (message) => {
      attempts.push(message.header(headerNames.timeoutMs));
      return responses[Math.min(attempts.length, responses.length) - 1] ?? null;
    });
    return attempts;
  }

  test('is retried like in the client library until it gets a receipt', async () => {
    const details = { channel, channelId, id: 'a' };
    const attempts = leaderThat(rejection('NOT_LEADER', details), null, receipt);
    expect(await submit(5_000)).toEqual({ status: 200, json: receipt });
    expect(attempts).toHaveLength(3);
  });

  test('takes its id from the URL, unless the Idempotency-Key header has one', async () => {
    leaderThat(rejection('NO_LEADER', { channel, channelId }));
    const idOf = async (headers: Record<string, string>) => {
      const response = await fetch(`${served.url}/${channel}/transactions?id=order%2F17`, {
        method: 'POST',
        body: 'x',
        headers: { ...headers, 'Cairn-Timeout-Ms': '200' },
      });
      return await response.json();
    };
    expect(await idOf({})).toMatchObject({ id: 'order/17', error: { code: 'OUTCOME_UNKNOWN' } });
    expect(await idOf({ 'Idempotency-Key': 'a' })).toMatchObject({ id: 'a' });
  });

  test('that times out reports an unknown outcome if it could have been ordered, and otherwise the rejection', async () => {
    leaderThat(rejection('NO_LEADER', { channel, channelId }));
    expect(await submit(200, null)).toMatchObject({
      status: 503,
      json: { error: { code: 'NO_LEADER' } },
    });
    expect(await submit(200), 'another request may have had its id').toMatchObject({
      status: 504,
      json: { error: { code: 'OUTCOME_UNKNOWN', cause: 'NO_LEADER' } },
    });
    await served.close();
    served = await serveGateway();
    leaderThat(null, rejection('NO_LEADER', { channel, channelId }));
    expect(await submit(1_300)).toMatchObject({
      status: 504,
      json: { error: { code: 'OUTCOME_UNKNOWN' }, id: 'a' },
    });
  });
});

describe('a channel name', () => {
  test('refers to the ledger that currently has that name', async () => {
    let ledger = channelId;
    respondOn(served.orderers, subjects.info(channel), () => infoOf(channel, ledger));
    expect((await get(`/${channel}`)).json).toMatchObject({ channelId });
    ledger = otherId;
    expect((await get(`/${channel}`)).json).toMatchObject({ channelId: otherId });
  });

  test('refers to a specific ledger if the request includes the channel id', async () => {
    let ledger = channelId;
    respondOn(served.orderers, subjects.info(channel), () => infoOf(channel, ledger));
    expect((await get(`/${channel}?channelId=${channelId}`)).status).toBe(200);
    ledger = otherId;
    const { status, json } = await get(`/${channel}?channelId=${channelId}`);
    expect(status).toBe(409);
    expect(json).toMatchObject({ error: { code: 'CHANNEL_MISMATCH', retryable: false } });
    expect(JSON.stringify(json)).toContain(`id ${otherId}, not ${channelId}`);
    expect((await get(`/${channel}?channelId=${otherId}`)).status).toBe(200);
    const block = await get(`/${channel}/blocks/1000?channelId=${channelId}`);
    expect(block).toMatchObject({ status: 404, json: { error: { code: 'CHANNEL_NOT_FOUND' } } });
    expect((await get(`/${channel}?channelId=7`)).status).toBe(400);
  });

  test('that is reused by a new ledger ends the open streams of the old ledger, which cannot be resumed', async () => {
    let ledger = channelId;
    const { orderers } = served;
    respondOn(orderers, subjects.info(channel), () => infoOf(channel, ledger));
    respondOn(orderers, subjects.deliver(channel), (message) => {
      const wanted = message.header(headerNames.channelId) ?? '';
      return wanted === ledger ? rejection('STOPPING') : channelMismatch(channel, wanted, ledger);
    });
    const response = await fetch(`${served.url}/${channel}/events`);
    ledger = otherId;
    const text = await response.text();
    expect(text).toContain(`event: ended\nid: 4@${channelId}\n`);
    expect(text).toContain('"code":"CHANNEL_MISMATCH"');
    const headers = { 'Last-Event-ID': `4@${channelId}` };
    const again = await fetch(`${served.url}/${channel}/events`, { headers });
    expect(again.status).toBe(409);
  });

  test('resolves to the new channel even if the local orderer still has the old one', async () => {
    await served.close();
    const orderer = {
      name: 'orderer1',
      channelNames: () => [channel],
      channelIdOf: () => channelId,
      hasCurrentCopy: () => false,
    };
    served = await serveGateway({ orderer });
    respondOn(served.orderers, subjects.info(channel), () => infoOf(channel, otherId));
    expect((await get(`/${channel}`)).json).toMatchObject({ channelId: otherId });
  });

  test('that no orderer serves is an outage wherever the request has the channel id', async () => {
    respondOn(served.orderers, '$SRV.PING.cairn', () => ({ metadata: { orderer: 'orderer1' } }));
    const headers = { [headerNames.channelId]: channelId };
    const requests: Record<string, RequestInit> = {
      [`blocks/1?channelId=${channelId}`]: {},
      [`log/${channelId}/checkpoint`]: {},
      events: { headers: { 'Last-Event-ID': `4@${channelId}` } },
      'transaction-events': { headers },
      'transactions?id=a': { headers, method: 'POST', body: 'pay' },
    };
    const checks = Object.entries(requests).map(async ([path, init]) => {
      const response = await fetch(`${served.url}/${channel}/${path}`, init);
      expect(await response.json(), path).toMatchObject({ error: { retryable: true } });
    });
    await Promise.all(checks);
  });

  test('that no orderer serves gets a 404 response', async () => {
    respondOn(served.orderers, '$SRV.PING.cairn', () => ({ metadata: { orderer: 'orderer1' } }));
    expect(await get('/nowhere')).toMatchObject({
      status: 404,
      json: { error: { code: 'CHANNEL_NOT_FOUND' } },
    });
  });
});

test('without a NATS connection, every route responds with 503 immediately', async () => {
  served.broker.stop();
  for (const path of ['', `/${channel}`, `/${channel}/blocks/0`]) {
    expect(await get(path)).toMatchObject({
      status: 503,
      json: { error: { code: 'DISCONNECTED' } },
    });
  }
  // A transaction with this idempotency key might have been ordered earlier.
  const headers = { 'Idempotency-Key': 'order-1' };
  const url = `${served.url}/${channel}/transactions`;
  const response = await fetch(url, { method: 'POST', body: 'pay', headers });
  expect([response.status, await response.json()]).toMatchObject([
    504,
    { id: 'order-1', error: { code: 'OUTCOME_UNKNOWN', cause: 'DISCONNECTED' } },
  ]);
});

test('a refused NATS login is reported to callers', async () => {
  served.broker.stop();
  Object.assign(served.bus, { isLoginRejected: true });
  const message = expect.stringContaining("refuses this gateway's login");
  const json = { error: { cause: 'NOT_AUTHENTICATED', retryable: true, message } };
  expect([await get(`/${channel}`), await submit(100)]).toMatchObject([{ json }, { json }]);
});

test('without a NATS connection, an atomic batch has an unknown outcome', async () => {
  served.broker.stop();
  const body = JSON.stringify({ transactions: [{ id: 'payment-17', text: 'pay' }] });
  const response = await fetch(`${served.url}/${channel}/atomic-batches`, { method: 'POST', body });
  expect([response.status, await response.json()]).toMatchObject([
    504,
    { error: { code: 'OUTCOME_UNKNOWN', cause: 'DISCONNECTED' } },
  ]);
});

describe('the status of a channel that no orderer serves', () => {
  test.each([
    [['orderer1'], 404, { code: 'CHANNEL_NOT_FOUND', message: expect.stringMatching(/are down/) }],
    [['orderer1', 'silent'], 503, { code: 'NO_ANSWER', retryable: true }],
  ])('next to a channel on %j is %i', async (names, status, error) => {
    const voters = names.map((name, at) => ({ id: at + 1, name }));
    const metadata = { orderer: 'orderer1', channel };
    respondOn(served.orderers, `$SRV.PING.${serviceName}`, () => ({ metadata }));
    respondOn(served.orderers, subjects.infoFrom(channel, 'orderer1'), () => ({
      ...infoOf(channel, channelId),
      voters,
    }));
    expect(await get('/solo/status')).toMatchObject({ status, json: { error } });
  });

  test('is a permanent error after a removal', async () => {
    await served.close();
    served = await serveGateway({ pinnedIdOf: () => channelId });
    respondOn(served.orderers, subjects.watch(channel), () =>
      rejection('CHANNEL_REMOVED', { channel, channelId }),
    );
    expect(await get(`/${channel}/status`)).toMatchObject({
      status: 410,
      json: { error: { code: 'CHANNEL_REMOVED', retryable: false } },
    });
  });
});
