import { request } from '@cairn/test/support/raw-http';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { checkIgnoredInput } from '../../src/compat/ignored-input.ts';
import { routes } from '../../src/gateway.ts';
import type { Route, RouteRequest } from '../../src/route.ts';
import { type ServedGateway, serveGateway } from '../support/served-gateway.ts';

const routeOf = (id: string): Route => routes.find(({ operationId }) => operationId === id)!;

const queryNamesOf = ({ parameters = [] }: Route): string[] =>
  parameters.filter((each) => each.in === 'query').map(({ name }) => name);

function check(route: Route, search: string, headers: Record<string, string> = {}): string {
  const [query, fields] = [new URLSearchParams(search), new Headers(headers)];
  const request: Partial<RouteRequest> = {
    path: () => 'account-1',
    query: (name) => query.get(name) ?? undefined,
    queryNames: () => [...query.keys()],
    header: (name) => fields.get(name) ?? undefined,
    headerNames: () => [...fields.keys()],
  };
  return checkIgnoredInput(route, request as RouteRequest);
}

test('only the routes of earlier releases accept unknown query parameters', () => {
  expect(check(routeOf('getBlock'), 't=1')).toBe('t');
  expect(() => check({ ...routeOf('getBlock'), operationId: 'getNews' }, 't=1')).toThrow('"t"');
});

describe.each(routes.map((route) => [route.operationId, route] as const))('%s', (_, route) => {
  test('rejects the condition and filter parameters that belong to other routes', () => {
    // Two select the format of the response. Released routes must keep accepting `keyPrefix`.
    const own = [...queryNamesOf(route), 'payload', 'once', 'keyPrefix'];
    const others = routes.flatMap(queryNamesOf).filter((name) => !own.includes(name));
    for (const name of others) expect(() => check(route, `${name}=1`)).toThrow(`"${name}"`);
  });

  test('rejects other spellings', () => {
    const names = ['Since', 'since_ms', 'until[lt]', 'filter[key]', 'fromBlock', 'created_after'];
    for (const name of [...names, 'expected-version', 'ifVersion', 'start_time', 'dry_run']) {
      expect(() => check(route, `${name}=1`)).toThrow(`"${name}"`);
    }
    for (const name of ['after', 'cairn-after', 'x-expected-version', 'cairn-key', 'cairn-since']) {
      expect(() => check(route, '', { [name]: '1' })).toThrow(`"${name}"`);
    }
  });

  test('accepts parameters and headers that proxies add, and lists the ignored ones', () => {
    const names = ['_', 't', 'v', 'ts', 'cb', 'nonce', 'timestamp', 'time', 'uid', 'utm_source'];
    const added = ['From', 'Date', 'X-Request-Id', 'X-Request-Start', 'X-Version', 'X-Api-Key'];
    const own = (route.parameters ?? []).filter((each) => each.in === 'header');
    const headers = [...added, 'If-Modified-Since', 'If-None-Match', 'Expect', 'Cairn-Channel-Id']
      .concat(own.map(({ name }) => name))
      .map((name) => [name, '1']);
    const strict = [
      'submitAtomicBatch',
      'whoami',
      'followTransactions',
      'getChannelStatus',
      'submitRawTransaction',
      'getRawBlock',
    ];
    const ignored = strict.includes(route.operationId) ? [] : names;
    expect(check(route, ignored.join('&'), Object.fromEntries(headers))).toBe(ignored.join(', '));
  });
});

test.each([
  ['getKeyHistory', 'order=desc'],
  ['getKeyHistory', 'sortOrder=desc'],
  ['getKeyHistory', 'reversed'],
  ['getKeyHistory', 'version=2'],
  ['getKeyHistory', 'next=2'],
  ['getBlocks', 'next=2'],
  ['getBlocks', 'pageToken=2'],
  ['getBlocks', 'fromHeight=2'],
  ['getBlocks', 'page_size=2'],
  ['getBlocks', 'untill=0'],
  ['listChannels', 'channel=orders'],
  ['submitTransaction', 'version=3'],
  ['submitTransaction', 'idempotency_key=a'],
  ['submitTransaction', 'certified=true'],
])('%s rejects ?%s', (id, search) => {
  expect(() => check(routeOf(id), search)).toThrow('does not support the query parameter');
});

test('a query parameter that repeats a path parameter is accepted', () => {
  expect(check(routeOf('getKeyHistory'), 'key=account-1')).toBe('');
});

test('a misspelled id header is rejected unless the request also has an id', () => {
  const headers = { 'X-Idempotency-Key': 'a' };
  expect(() => check(routeOf('submitTransaction'), '', headers)).toThrow('x-idempotency-key');
  expect(check(routeOf('submitTransaction'), 'id=a', headers)).toBe('');
});

describe('a gateway', () => {
  let served: ServedGateway;
  beforeAll(async () => {
    served = await serveGateway();
  });
  afterAll(() => served.close());

  test.each([
    ['GET', 'blocks', 'Accept: */*', '{"since":0}', 'from the request body'],
    ['POST', 'transactions', 'Expected-Version: 3', 'pay 5', 'expected-version'],
    [
      'POST',
      'batches',
      'Accept: */*',
      '{"transactions":[{"id":"a","text":"b","after":0}]}',
      'after',
    ],
  ])('rejects %s %s with %s and the body %s', async (method, path, header, body, named) => {
    const head = [`${method} /v1/channels/orders/${path} HTTP/1.1`, 'Host: localhost', header];
    const port = Number(new URL(served.url).port);
    const response = await request(port, [...head, `Content-Length: ${body.length}`], body);
    expect(response).toMatchObject({ status: 400, body: expect.stringContaining(named) });
  });
});
