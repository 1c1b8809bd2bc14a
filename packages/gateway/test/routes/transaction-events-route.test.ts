import { createHash } from 'node:crypto';
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { nodeCrypto } from '@cairn/platform';
import { temporaryFolder } from '@cairn/test/support/folder';
import { type ObservedLedger, startObservedLedger } from '@cairn/test/support/observed-ledger';
import { headerNames } from '@cairn/transport';
import { afterAll, beforeAll, expect, onTestFinished, test, vi } from 'vitest';
import { AccessLogFile } from '../../src/access/access-log-file.ts';
import { RequestRecorder } from '../../src/access/request-recorder.ts';
import { type GatewayOptions, routes } from '../../src/gateway.ts';
import { transactionEventSchema } from '../../src/schemas.ts';
import { infoOf, respondOn, serveGateway } from '../support/served-gateway.ts';

let ledger: ObservedLedger;

beforeAll(async () => {
  ledger = await startObservedLedger();
  await ledger.channel.submitAtomic([
    { id: 'payment-17', payload: 'pay 5' },
    { key: 'account-7', after: 0, payload: '-5' },
    { key: 'account-9', after: 0, payload: '5' },
  ]);
  await ledger.channel.submitAtomic([{ key: 'account-7', after: 1, payload: '{"eventId":"a"}' }]);
});
afterAll(() => ledger.close());

async function serve(options: Partial<GatewayOptions> = {}) {
  const { bus } = ledger.observe();
  const served = await serveGateway({ bus, ...options });
  onTestFinished(served.close);
  const open = (query: string, headers: Record<string, string> = {}) =>
    fetch(`${served.url}/mychannel/transaction-events?${query}`, { headers });
  return { bus, open };
}

/** Reads the first event and the next events with transactions, and closes the stream. */
async function read(response: Response, count: number) {
  let text = '';
  for await (const chunk of response.body!) {
    text += Buffer.from(chunk);
    const events = [...text.matchAll(/^event: transactions\nid: (.*)\ndata: (.*)\n\n/gm)]
      .map(([, id, data]) => ({ id: id!, ...transactionEventSchema.parse(JSON.parse(data!)) }))
      .filter(({ transactions }, at) => at === 0 || transactions.length > 0);
    if (events.length >= count) return events.slice(0, count);
  }
  throw new Error(`The stream ended early: ${text}`);
}

const idsOf = (events: Awaited<ReturnType<typeof read>>) =>
  events.map(({ transactions }) => transactions.map(({ id }) => id));

test('an event has the matches of one block, and its id resumes the stream despite from', async () => {
  const { open } = await serve();
  const query = 'from=oldest&keyPrefix=account-';
  const events = await read(await open(query), 2);
  const { hash } = await ledger.channel.block(1);
  expect(idsOf(events)).toEqual([[], ['account-7@1', 'account-9@1']]);
  expect(events[1]).toMatchObject({ id: `1:${hash}`, position: { number: 1, hash } });
  expect(events[1]!.transactions[0]).toMatchObject({
    key: 'account-7',
    version: 1,
    payload: btoa('-5'),
    index: 1,
  });
  const resumed = await read(await open(query, { 'Last-Event-ID': events[1]!.id }), 2);
  expect(idsOf(resumed)).toEqual([[], ['account-7@2']]);
});

test('streams with different filters do not receive the events of each other', async () => {
  const { open } = await serve();
  const queries = ['from=1', 'from=1&keyPrefix=', 'from=1&keyPrefix=account-9'];
  const streams = await Promise.all(queries.map(async (query) => read(await open(query), 2)));
  expect(streams.map((events) => idsOf(events)[1]!.length)).toEqual([3, 2, 1]);
});

test('a new stream starts with the position of the newest block, and verifies authors', async () => {
  const { open } = await serve();
  const response = await open('');
  const author = nodeCrypto.createSigner(new Uint8Array(32).fill(1));
  const { block } = await ledger.channel.submit('signed', { author });
  const [first, second] = await read(response, 2);
  expect(first!.position.number).toBe(block - 1);
  expect(second!.transactions).toMatchObject([{ authorVerified: true }]);
});

const rejections = [
  ['keyPrefix=account-*', 400, 'MALFORMED_REQUEST'],
  ['prefix=account-', 400, 'MALFORMED_REQUEST'],
  ['from=yesterday', 400, 'BAD_NUMBER'],
  ['from=99', 404, 'BLOCK_NOT_FOUND'],
  ['lastEventId=1', 400, 'BAD_HEADER'],
  [`lastEventId=1:${'0'.repeat(64)}`, 409, 'CHANNEL_MISMATCH'],
  [`lastEventId=99:${'0'.repeat(64)}`, 409, 'CHANNEL_MISMATCH'],
] as const;

test('an invalid filter or start is rejected, and uses up no stream', async () => {
  const { open } = await serve({ streamsMax: 2 });
  for (const [query, status, code] of rejections) {
    expect(await (await open(query)).json(), query).toMatchObject({ status, error: { code } });
  }
  expect(await read(await open(''), 1)).toHaveLength(1);
});

test('a stream counts toward the quota, and a closed stream releases its subscription', async () => {
  const { bus, open } = await serve({ streamsMax: 2 });
  const subscribe = bus.subscribe.bind(bus);
  const closes: (() => void)[] = [];
  bus.subscribe = (...args) => {
    const subscription = subscribe(...args);
    // The connection keeps one wildcard subscription for all replies.
    if (!args[0].endsWith('*')) closes.push(vi.spyOn(subscription, 'close'));
    return subscription;
  };
  const response = await open('from=oldest');
  expect((await open('')).status).toBe(429);
  await read(response, 2);
  expect(closes).not.toEqual([]);
  await vi.waitFor(() => closes.map((close) => expect(close).toHaveBeenCalled()), 10_000);
  expect(await read(await open(''), 1)).toHaveLength(1);
});

test('a stream requires access to its channel, is logged, and ends when its user is removed', async () => {
  const folder = temporaryFolder();
  const [usersFile, logFile] = [join(folder, 'http-users.json'), join(folder, 'access.log')];
  const allow = (...names: string[]) => {
    const users = names.map((name) => {
      const tokenSha256 = createHash('sha256').update(name).digest('hex');
      return { name, tokenSha256, maySubmit: false, channels: [name] };
    });
    writeFileSync(usersFile, JSON.stringify({ tokensRequired: true, users }));
  };
  allow('mychannel', 'other');
  const log = { debug() {}, info() {}, error() {} };
  const recorder = new RequestRecorder(routes, new AccessLogFile(logFile, log), true);
  const { open } = await serve({ usersFile, recorder });
  const openAs = (user: string) => open('', { Authorization: `Bearer ${user}` });
  expect((await openAs('other')).status).toBe(403);
  const response = await openAs('mychannel');
  allow('other');
  expect(await response.text()).toContain('event: transactions');
  expect((await openAs('mychannel')).status).toBe(401);
  await recorder.close();
  const lines = readFileSync(logFile, 'utf8').trim().split('\n');
  expect(lines.map((line) => JSON.parse(line))).toMatchObject([
    { user: 'other', operation: 'followTransactions', outcome: 'denied' },
    { user: 'mychannel', channel: 'mychannel', outcome: 'served' },
    { status: 401 },
  ]);
});

test('the last event reports that the channel was removed', async () => {
  const { bus, open } = await serve();
  const publish = bus.publish.bind(bus);
  const removed = { headers: { [headerNames.status]: '410' } };
  bus.publish = (subject, payload, options) =>
    subject.includes('.deliver')
      ? publish(options!.reply!, new Uint8Array(0), removed)
      : publish(subject, payload, options);
  expect(await (await open('')).text()).toMatch(/event: ended\ndata: .*CHANNEL_REMOVED.*\n\n$/);
});

test('streams that are up to date share one stream from the orderer', async () => {
  const { bus, open } = await serve();
  const publish = vi.spyOn(bus, 'publish');
  const responses: Response[] = [];
  for (const prefix of ['s', 'se', 'seat']) responses.push(await open(`keyPrefix=${prefix}`));
  await ledger.channel.key('seat').append('{"eventId":"a"}', { after: 0 });
  for (const response of responses) expect(idsOf(await read(response, 2))[1]).toEqual(['seat@1']);
  // A stall of this process can restart the shared stream.
  const requests = publish.mock.calls.filter(([subject]) => subject.includes('.deliver'));
  expect(requests.length).toBeLessThan(responses.length);
});

test('a stream reports the position of a block that its filter skips', async () => {
  const { open } = await serve();
  const response = await open('keyPrefix=unused');
  const { block, blockHash } = await ledger.channel.submit('skipped');
  let text = '';
  for await (const chunk of response.body!) {
    text += Buffer.from(chunk);
    if (text.includes(blockHash)) break;
  }
  expect(text).toContain(`id: ${block}:${blockHash}`);
  expect(text).not.toContain('payload');
});

/** Resumes a stream while the gateway hears only from a member that lags and knows no leader. */
async function resumeWithoutLeader(eventId: string) {
  const { bus, open } = await serve();
  const info = { ...infoOf('mychannel', ledger.channel.channelId!), height: 1, leader: null };
  const lagging = ledger.observe().bus;
  respondOn(lagging, 'lagging', () => ({ ...info, state: 'follower' }));
  const request = bus.request.bind(bus);
  bus.request = (subject, ...rest) =>
    request(subject.includes('.info') ? 'lagging' : subject, ...rest);
  const response = await open(`lastEventId=${eventId}`);
  const chunks = response.body!.pipeThrough(new TextDecoderStream()).values();
  let text = '';
  const readUntil = async (pattern: RegExp) => {
    while (!pattern.test(text)) {
      const { done, value } = await chunks.next();
      if (done) throw new Error(`The stream ended early: ${text}`);
      text += value;
    }
    return text;
  };
  const endOutage = () => {
    bus.request = request;
  };
  return { readUntil, endOutage };
}

test('a stream waits if its position cannot be checked without a leader', async () => {
  const { hash } = await ledger.channel.block(1);
  const { readUntil, endOutage } = await resumeWithoutLeader(`1:${hash}`);
  const [preamble, event] = (await readUntil(/data: .*\n\n/)).split('\n\n');
  const [name, id, data] = event!.split('\n');
  expect([preamble, name, id]).toEqual(['retry: 1000', 'event: waiting', `id: 1:${hash}`]);
  expect(JSON.parse(data!.slice('data: '.length))).toMatchObject({
    error: { code: 'NO_LEADER', retryable: true },
    position: { number: 1 },
    transactions: [],
  });
  endOutage();
  expect(await readUntil(/account-7@2/)).not.toContain('payment-17');
});

test('a stream that has waited for a leader ends if its position is not in the channel', async () => {
  const { readUntil, endOutage } = await resumeWithoutLeader(`99:${'0'.repeat(64)}`);
  await readUntil(/event: waiting\n/);
  endOutage();
  const text = await readUntil(/event: ended\ndata: .*CHANNEL_MISMATCH/);
  expect(text).not.toContain('event: transactions');
});
