/**
 * The gateway behind reverse proxies that serve it under a path prefix, and behind load balancers
 * with health checks.
 */
import { createServer, request as httpRequest, type Server } from 'node:http';
import { listenOnLoopback } from '@cairn/test/support/listen';
import { request } from '@cairn/test/support/raw-http';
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

let served: ServedGateway;
let proxies: Server[];
beforeEach(async () => {
  served = await serveGateway();
  proxies = [];
});
afterEach(async () => {
  for (const proxy of proxies) proxy.close().closeAllConnections();
  await served.close();
});

/** Proxies the gateway at the returned URL. `targetOf` rewrites the request target. */
async function proxyWith(
  targetOf: (target: string) => string,
  added: Record<string, string> = {},
): Promise<string> {
  const proxy = createServer((incoming, outgoing) => {
    const { method, headers } = incoming;
    const url = new URL(served.url).origin + targetOf(incoming.url!);
    const forward = httpRequest(url, { method, headers: { ...headers, ...added } }, (response) => {
      outgoing.writeHead(response.statusCode!, response.headers);
      response.pipe(outgoing);
    });
    incoming.pipe(forward);
  });
  proxies.push(proxy);
  return `http://127.0.0.1:${await listenOnLoopback(proxy)}`;
}

const withoutPath = (target: string) => target.replace(/^\/ledger/, '') || '/';
const named = { 'X-Forwarded-Prefix': '/ledger' };

describe('under a path prefix', () => {
  test.each([
    ['location /ledger/ { proxy_pass http://gateway/; }', withoutPath, {}],
    [
      'location /ledger { proxy_pass http://gateway/; }',
      (target: string) => target.replace(/^\/ledger/, '/'),
      {},
    ],
    ['a proxy that reports the prefix', withoutPath, named],
    ['a proxy that reports the prefix and keeps it in the path', (target: string) => target, named],
  ])('the console finds its files and the API: %s', async (_, targetOf, added) => {
    respondOn(served.orderers, subjects.info(channel), () => infoOf(channel, channelId));
    const origin = await proxyWith(targetOf, added);
    for (const path of ['/', '/channels', '/channels/a/', '/channels/a/blocks/1']) {
      const page = `${origin}/ledger${path}`;
      const response = await fetch(page, { headers: { accept: 'text/html' } });
      const html = await response.text();
      const files = [...html.matchAll(/(?:src|href)="([^"]+)"/g)].map(([, file]) => file!);
      for (const file of files.filter((each) => !each.startsWith('data:'))) {
        expect((await fetch(new URL(file, page))).status).toBe(200);
      }
      expect(files.length).toBeGreaterThan(2);
    }
    const description = await fetch(`${origin}/ledger/openapi.json`);
    const { servers } = (await description.json()) as { servers: [{ url: string }] };
    const api = new URL(servers[0].url, description.url);
    expect((await fetch(`${api}/v1/channels/${channel}`)).status).toBe(200);
  });

  test('a page without a trailing slash finds its files if the proxy sends the prefix', async () => {
    const origin = await proxyWith(withoutPath, named);
    const html = await (
      await fetch(`${origin}/ledger`, { headers: { accept: 'text/html' } })
    ).text();
    expect(html).toContain('src="/ledger/console/');
  });
});

describe('a health check', () => {
  const port = () => Number(new URL(served.url).port);

  test.each([
    ['as HAProxy sends it', ['OPTIONS / HTTP/1.0'], 204, ''],
    ['without a host', ['GET /healthz HTTP/1.0'], 200, '{"healthy":true,"problem":null}'],
    ['with an empty host', ['GET /livez HTTP/1.1', 'Host:'], 200, '{"live":true}'],
    [
      'with only a status if the host is unknown',
      ['GET /healthz HTTP/1.1', 'Host: backend-7'],
      200,
      '',
    ],
    ['with HEAD', ['HEAD /livez HTTP/1.1', 'Host: 10.0.0.7:8080'], 200, ''],
  ])('gets a response %s', async (_, lines, status, body) => {
    expect(await request(port(), lines)).toEqual({ status, body });
  });

  test('reports when the gateway is unavailable, without a token', async () => {
    served.broker.stop();
    const healthz = await fetch(new URL('/healthz', served.url));
    expect(healthz.status).toBe(503);
    expect(await healthz.json()).toEqual({
      healthy: false,
      problem: 'There is no connection to NATS.',
    });
    expect((await fetch(new URL('/livez', served.url))).status).toBe(200);
  });
});

test('a transaction is found by any id, even behind a proxy that decodes the path', async () => {
  respondOn(served.orderers, subjects.info(channel), () => infoOf(channel, channelId));
  respondOn(served.orderers, subjects.transaction(channel), ({ payload }) => {
    const id = Buffer.from(payload).toString();
    return { status: 200, channel, channelId, id, state: 'unknown', height: 5 };
  });
  for (const [path, id] of [
    ['%22.%22', '.'],
    ['%22..%22', '..'],
    ['a%2Fb', 'a/b'],
    ['a/b', 'a/b'],
    ['%252e', '%2e'],
    ['a&b=c%3F%23+', 'a&b=c?#+'],
  ]) {
    const response = await fetch(`${served.url}/${channel}/transactions/${path}`);
    expect(await response.json()).toMatchObject({ status: 200, id });
  }
  for (const id of ['.', 'https://shop/17', 'x/../y', '100%25', 'a&b=c?#+']) {
    const query = `?id=${encodeURIComponent(id)}`;
    const response = await fetch(`${served.url}/${channel}/transactions${query}`);
    expect(await response.json()).toMatchObject({ status: 200, id });
  }
});

test('every path responds to HEAD like GET, and responds to OPTIONS with its allowed methods', async () => {
  respondOn(served.orderers, subjects.info(channel), () => infoOf(channel, channelId));
  for (const [path, allowed] of [
    ['/', 'GET, HEAD, OPTIONS'],
    ['/openapi.json', 'GET, HEAD, OPTIONS'],
    ['/channels', 'GET, HEAD, OPTIONS'],
    ['/healthz', 'GET, HEAD, OPTIONS'],
    [`/v1/channels/${channel}`, 'GET, HEAD, OPTIONS'],
    [`/v1/channels/${channel}/events`, 'GET, HEAD, OPTIONS'],
    [`/v1/channels/${channel}/transactions`, 'POST, GET, HEAD, OPTIONS'],
  ] as const) {
    const url = new URL(path, served.url);
    const options = await fetch(url, { method: 'OPTIONS' });
    expect([path, options.status, options.headers.get('allow')]).toEqual([path, 204, allowed]);
    const accept = { accept: 'text/html' };
    const gone = new AbortController();
    const get = await fetch(url, { headers: accept, signal: gone.signal });
    const head = await fetch(url, { method: 'HEAD', headers: accept });
    expect([path, head.status]).toEqual([path, get.status]);
    expect(head.headers.get('content-type')).toBe(get.headers.get('content-type'));
    gone.abort();
  }
});

describe('a quoted Idempotency-Key', () => {
  /**
   * Replies like a leader, and returns the ids it receives. `known` is an id that is already in the
   * channel.
   */
  function leaderWith(known: string | null): string[] {
    const ids: string[] = [];
    const common = { status: 200, channel, channelId };
    respondOn(served.orderers, subjects.info(channel), () => infoOf(channel, channelId));
    respondOn(served.orderers, subjects.transaction(channel), ({ payload }) => {
      const id = Buffer.from(payload).toString();
      const state = id === known ? 'committed' : 'unknown';
      const position = { block: 1, index: 0, blockHash: 'cd'.repeat(32) };
      return { ...common, id, state, height: 5, ...(id === known && position) };
    });
    respondOn(served.orderers, subjects.batch(channel), ({ payload }) => {
      const id = /"?payment-17"?/.exec(Buffer.from(payload).toString('latin1'))![0];
      ids.push(id);
      const position = { block: 1, index: 0, blockHash: 'cd'.repeat(32) };
      return { ...common, id, ...position, duplicate: id === known };
    });
    return ids;
  }

  async function submit(key: string) {
    const headers = { 'Idempotency-Key': key };
    const url = `${served.url}/${channel}/transactions`;
    const response = await fetch(url, { method: 'POST', body: 'x', headers });
    return { status: response.status, json: await response.json() };
  }

  test('is the same id as the unquoted one', async () => {
    const ids = leaderWith(null);
    for (const key of ['payment-17', '"payment-17"', '"\\"payment-17\\""']) {
      expect(await submit(key)).toMatchObject({ status: 200 });
    }
    expect(ids).toEqual(['payment-17', 'payment-17', '"payment-17"']);
  });

  test('finds a transaction that was ordered earlier under an id that includes the quotes', async () => {
    const ids = leaderWith('"payment-17"');
    expect(await submit('"payment-17"')).toMatchObject({ status: 200, json: { duplicate: true } });
    expect(ids).toEqual(['"payment-17"']);
  });

  test('is rejected if the closing quote is missing', async () => {
    const ids = leaderWith(null);
    expect(await submit('"payment-17')).toMatchObject({
      status: 400,
      json: { error: { code: 'BAD_HEADER', message: expect.stringContaining('quote') } },
    });
    expect(ids).toEqual([]);
  });
});
