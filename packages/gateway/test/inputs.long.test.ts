/**
 * Every query parameter and header that a route declares has an effect, and cannot be repeated with
 * another value. A new route or parameter fails here until it has a probe.
 */
import { encodeKey } from '@cairn/ledger';
import { nodeCrypto } from '@cairn/platform';
import {
  type ObservedBus,
  type ObservedLedger,
  startObservedLedger,
} from '@cairn/test/support/observed-ledger';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { routes } from '../src/gateway.ts';
import type { Route, RouteParameter } from '../src/route.ts';
import { type ServedGateway, serveGateway } from './support/served-gateway.ts';

let ledger: ObservedLedger;
let observed: ObservedBus;
let served: ServedGateway;
let count = 0;

beforeAll(async () => {
  ledger = await startObservedLedger();
  for (const after of [0, 1]) {
    await ledger.channel.key('seat').append(`{"eventId":"${after}"}`, { after, certified: true });
  }
  observed = ledger.observe();
  served = await serveGateway({ bus: observed.bus });
});
afterAll(() => served.close().then(ledger.close));

type Input = readonly (readonly [location: RouteParameter['in'], name: string, value: string])[];

/** The parameters and the body without which a request would fail or wait. */
const required: Readonly<Record<string, Input>> = {
  appendToKey: [['query', 'after', '0']],
  proveTransactionById: [['query', 'id', 'seat@1']],
  getTransactionById: [['query', 'id', 'seat@1']],
  followEvents: [['query', 'lastEventId', '0']],
  followTransactions: [['query', 'from', '0']],
  watchChannel: [['query', 'lastEventId', '0']],
};

function bodyOf({ method, operationId }: Route): string | null {
  if (method === 'GET') return null;
  if (operationId.endsWith('Batch')) return `{"transactions":[{"id":"id-${count++}","text":"a"}]}`;
  return '{"eventId":"a"}';
}

/** Returns the status, the body up to the first block of a stream, and the requests to the orderer. */
async function observe(route: Route, input: Input): Promise<string> {
  const key = route.method === 'GET' ? 'seat' : `key-${count++}`;
  const path: Record<string, unknown> = { channel: 'mychannel', id: 'seat@1', block: 1, key };
  const url = new URL(
    route.path.replace(/\{(\w+)\}/g, (_, name) => `${path[name]}`),
    served.url,
  );
  const headers = new Headers();
  const kept = required[route.operationId]?.filter(
    ([, name]) => !input.some((each) => each[1] === name),
  );
  for (const [location, name, value] of [...(kept ?? []), ...input]) {
    (location === 'query' ? url.searchParams : headers).append(name, value);
  }
  observed.requests.length = 0;
  const response = await fetch(url, { method: route.method, headers, body: bodyOf(route) });
  let text = '';
  for await (const chunk of response.body!) {
    text += Buffer.from(chunk);
    if (/event: (block|transactions)/.test(text)) break;
  }
  const length = response.headers.has('Content-Length') ? 'complete' : 'streamed';
  return [`${response.status} ${length} ${text}`, ...observed.requests].join('\n');
}

/** The effect matches either with the value or without it, but not both. `other` conflicts with it. */
type Probe = readonly [value: string, effect: RegExp, other: string, needed?: Input];

const TRACE = '00-4bf92f3577b34da6a3ce929d0e0e4736-00f067aa0ba902b7-01';
const AUTHOR = encodeKey(nodeCrypto.createSigner(new Uint8Array(32).fill(1)).publicKey);
const [ZEROS, ONES] = ['0'.repeat(64), '1'.repeat(64)];
const SIGNATURE = Buffer.alloc(64, 's').toString('hex');
const otherLedger: Probe = [ZEROS, /^(404|409) /, ONES];
const FUTURE = '2999-01-01T00:00:00Z';

/** The keys are parameter names, after the id of an operation if the probe is only for that route. */
const probes: Readonly<Record<string, Probe>> = {
  channelId: otherLedger,
  'Cairn-Channel-Id': otherLedger,
  'Idempotency-Key': ['chosen', /"id":"chosen"/, 'other'],
  id: ['seat@2', /seat@2/, 'other'],
  'Cairn-Timeout-Ms': ['55000', /Timeout-Ms":"[45]\d{4}"/, '1'],
  'Cairn-Wait-Ms': ['1234', /Wait-Ms":"1234"/, '1'],
  'Cairn-Author': [AUTHOR, /s{64}/, 'other', [['header', 'Cairn-Signature', SIGNATURE]]],
  'Cairn-Signature': [SIGNATURE, /s{64}/, ONES + ONES, [['header', 'Cairn-Author', AUTHOR]]],
  'Content-Digest': [`sha-256=:${Buffer.alloc(32).toString('base64')}:`, /^400 /, 'other'],
  traceparent: [TRACE, new RegExp(TRACE), ''],
  tracestate: ['vendor=1', /vendor=1/, '', [['header', 'traceparent', TRACE]]],
  'appendToKey after': ['7', /has no version 7/, '8'],
  'getKeyHistory after': ['1', /"version":1/, '0'],
  before: ['2', /"version":2/, '3'],
  since: [FUTURE, /"(entries|blocks)":\[\]/, '0'],
  until: ['0', /"(entries|blocks)":\[\]/, FUTURE],
  reverse: ['true', /"version":2.*"version":1/, 'false'],
  newest: ['true', /"version":1/, 'false'],
  limit: ['1', /"next":1/, '2'],
  payload: ['true', /"payload":/, 'false'],
  from: ['1', /"number":0/, '2'],
  to: ['0', /"number":1/, '2'],
  'Last-Event-ID': ['1', /"number":1,/, '0'],
  lastEventId: ['1', /"number":1,/, '0'],
  'followTransactions from': ['2', /^id: 0:/m, '1'],
  'followTransactions Last-Event-ID': [`1:${ZEROS}`, /^409 /, `1:${ONES}`],
  'followTransactions lastEventId': [`1:${ZEROS}`, /^409 /, `1:${ONES}`],
  keyPrefix: ['seat*', /^400 /, 'seat'],
  once: ['true', /^200 complete/, 'false'],
};

const inputsOf = ({ parameters = [] }: Route) => parameters.filter((each) => each.in !== 'path');

describe.each(routes.filter((route) => inputsOf(route).length > 0))('$operationId', (route) => {
  test.each(inputsOf(route))('uses $name, and rejects two different values', async (parameter) => {
    const { name, in: location } = parameter;
    const probe = probes[`${route.operationId} ${name}`] ?? probes[name];
    if (probe === undefined) throw new Error(`Add a probe that shows the effect of ${name}.`);
    const [value, effect, other, needed = []] = probe;
    const without = await observe(route, needed);
    if (needed.length === 0) expect(without).toMatch(/^200 /);
    const seen = await observe(route, [...needed, [location, name, value]]);
    expect(effect.test(seen), seen.slice(0, 300)).toBe(!effect.test(without));
    // W3C Trace Context forbids rejecting a request because of its trace headers.
    if (other === '') return;
    const repeated = await observe(route, [
      ...needed,
      [location, name, other],
      [location, name, value],
    ]);
    expect(repeated).toMatch(/^400 /);
  });
});

const routeOf = (id: string): Route => routes.find(({ operationId }) => operationId === id)!;

test('a timestamp without separators is not read as milliseconds', async () => {
  for (const time of ['20261224180000', '202612241800', '261224180000']) {
    expect(await observe(routeOf('getBlocks'), [['query', 'since', time]])).toMatch(/^400 /);
  }
  expect(await observe(routeOf('getBlocks'), [['query', 'since', '946684800000']])).toMatch(
    /^200 /,
  );
});

test('a stream does not resume at a position of another ledger', async () => {
  const input: Input = [
    ['query', 'channelId', ledger.channel.channelId!],
    ['header', 'Last-Event-ID', `0@${ZEROS}`],
  ];
  expect(await observe(routeOf('followEvents'), input)).toMatch(/^409 .*CHANNEL_MISMATCH/);
});

test('a page waits for its first block as long as Cairn-Wait-Ms allows', async () => {
  const from = await ledger.channel.height();
  const poll = (waitMs: number) =>
    observe(routeOf('getBlocks'), [
      ['query', 'from', `${from}`],
      ['header', 'Cairn-Wait-Ms', `${waitMs}`],
    ]);
  expect(await poll(0)).toMatch(/^404 .*"retryable":true/);
  const polling = poll(10_000);
  await expect
    .poll(() => observed.requests.join(), { timeout: 30_000 })
    .toContain('Wait-Ms":"10000"');
  await ledger.channel.submit('late', { id: 'late' });
  expect(await polling).toMatch(/^200 .*"id":"late"/);
});

test('an append with an Idempotency-Key is pointed to atomic batches', async () => {
  const input: Input = [['header', 'Idempotency-Key', 'payment-17']];
  expect(await observe(routeOf('appendToKey'), input)).toMatch(/^400 .*atomic-batches/);
});
