import { gzipSync } from 'node:zlib';
import { request } from '@cairn/test/support/raw-http';
import { Hono } from 'hono';
import { afterAll, beforeAll, beforeEach, describe, expect, test } from 'vitest';
import {
  AllowedHosts,
  type RunningServer,
  type ServerEnvironment,
  startServer,
} from '../src/index.ts';

// Replies `reached` to every request that gets to a route.
let server: RunningServer;
let reached = 0;

beforeAll(async () => {
  const app = new Hono<ServerEnvironment>();
  app.all('*', (context) => {
    reached += 1;
    return context.text('reached');
  });
  const hosts = new AllowedHosts(['cairn.example']);
  server = await startServer(app, { host: '127.0.0.1', port: 0, setting: 'http', hosts });
});
afterAll(() => server.close());
beforeEach(() => {
  reached = 0;
});

async function expectRejected(lines: string[], status: number, code: string, body = '') {
  const response = await request(server.port, lines, body);
  expect(response.status).toBe(status);
  expect(JSON.parse(response.body)).toMatchObject({ status, error: { code } });
  expect(reached).toBe(0);
}

async function expectReached(lines: string[], body = '') {
  expect((await request(server.port, lines, body)).status).toBe(200);
  expect(reached).toBe(1);
}

test.each([
  ['/keys/a\\b', 'Backslash in request path'],
  ['/keys/%2e%2E', 'Encoded dot segment in request path'],
  ['*', 'Invalid URL'],
])('a request for %s is rejected with the cause', async (path, cause) => {
  const lines = [`GET ${path} HTTP/1.1`, 'Host: localhost'];
  await expectRejected(lines, 400, 'MALFORMED_REQUEST');
  const { body } = await request(server.port, lines);
  expect(JSON.parse(body).error.message).toContain(cause);
});

describe('a request for another host', () => {
  test.each([
    ['a name that resolves to this address', ['GET / HTTP/1.1', 'Host: evil.example:8080']],
    ['two Host headers', ['GET / HTTP/1.1', 'Host: localhost', 'Host: evil.example']],
    ['a target with a host of its own', ['GET http://evil.example/ HTTP/1.1', 'Host: localhost']],
    ['HTTP/1.0', ['GET / HTTP/1.0', 'Host: evil.example']],
  ])('does not reach a route: %s', async (_what, lines) => {
    const code = lines.length === 3 ? 'BAD_HEADER' : 'HOST_NOT_ALLOWED';
    await expectRejected(lines, lines.length === 3 ? 400 : 421, code);
  });

  test('gets an error that names the setting that would allow the host', async () => {
    const { body } = await request(server.port, ['GET / HTTP/1.1', 'Host: orderer1']);
    expect(JSON.parse(body).error.message).toContain('"orderer1"');
    expect(JSON.parse(body).error.message).toContain('CAIRN_HOSTS');
  });
});

test.each([
  ['by its address, as probes and Prometheus do', ['GET / HTTP/1.1', 'Host: 10.1.2.3:9100']],
  ['by a listed name', ['GET / HTTP/1.1', 'Host: CAIRN.example.:443']],
  ['through a proxy that sends whole URLs', ['GET http://cairn.example/ HTTP/1.1', 'Host: [::1]']],
  ['in HTTP/1.0 without a host, as load balancers probe', ['OPTIONS / HTTP/1.0']],
])('a request %s reaches its route', async (_how, lines) => {
  await expectReached(lines);
});

test.each([
  '[::ffff:10.0.0.5]',
  '[64:ff9b::10.0.0.5]:80',
  '[2001:db8:0:0::1]',
  '[0:0:0:0:0:0:0:1]',
])('a request to the address %s reaches its route, however it is written', async (host) => {
  await expectReached(['GET / HTTP/1.1', `Host: ${host}`]);
});

describe('a request from a web page', () => {
  const post = (...headers: string[]) => [
    ...['POST /x HTTP/1.1', 'Host: 127.0.0.1:8080', 'Content-Type: text/plain'],
    ...['Content-Length: 1', ...headers],
  ];

  test.each([
    ['Origin: http://evil.example'],
    ['Origin: http://127.0.0.1:3000'],
    ['Origin: null'],
    ['Sec-Fetch-Site: cross-site'],
    ['Sec-Fetch-Site: same-site', 'Origin: http://127.0.0.1:8080'],
    ['Sec-Fetch-Site: cross-site', 'Sec-Fetch-Dest: document'],
  ])('cannot write from another origin: %s', async (...headers) => {
    await expectRejected(post(...headers), 403, 'NOT_ALLOWED', 'x');
  });

  test('cannot read from another origin, unless it is a navigation', async () => {
    const get = ['GET /x HTTP/1.1', 'Host: localhost', 'Sec-Fetch-Site: cross-site'];
    await expectRejected([...get, 'Sec-Fetch-Dest: image'], 403, 'NOT_ALLOWED');
    await expectReached([...get, 'Sec-Fetch-Dest: document']);
  });

  test.each([
    ['Origin: http://127.0.0.1:8080'],
    ['Sec-Fetch-Site: same-origin', 'Origin: https://behind-a-proxy.example'],
    ['Sec-Fetch-Site: none'],
  ])('can write from the same origin: %s', async (...headers) => {
    await expectReached(post(...headers), 'x');
  });
});

describe('a header that would change the meaning of the request', () => {
  const post = (...headers: string[]) => ['POST /x HTTP/1.1', 'Host: localhost', ...headers];
  const packed = gzipSync('x').toString('latin1');

  test.each([
    ['Content-Encoding: gzip'],
    ['Content-Encoding: identity, br'],
    ['Content-Type: multipart/form-data; boundary=x'],
  ])('is rejected with 415: %s', async (header) => {
    const lines = post(header, `Content-Length: ${packed.length}`);
    await expectRejected(lines, 415, 'UNSUPPORTED_MEDIA_TYPE', packed);
  });

  test('is rejected with 415: a transfer coding other than chunked', async () => {
    const lines = post('Transfer-Encoding: gzip, chunked');
    await expectRejected(lines, 415, 'UNSUPPORTED_MEDIA_TYPE', '1\r\nx\r\n0\r\n\r\n');
  });

  test.each([
    ['If-Match: "x"'],
    ['If-None-Match: *'],
    ['Content-Range: bytes 0-0/9'],
    ['X-HTTP-Method-Override: DELETE'],
  ])('is rejected with 400: %s', async (header) => {
    await expectRejected(post(header, 'Content-Length: 1'), 400, 'BAD_HEADER', 'x');
  });

  test('is rejected with 417: an unknown Expect value', async () => {
    const { status } = await request(
      server.port,
      post('Expect: a-miracle', 'Content-Length: 1'),
      'x',
    );
    expect({ status, reached }).toEqual({ status: 417, reached: 0 });
  });

  test.each([
    ['Content-Encoding: identity'],
    ['Content-Type: application/x-www-form-urlencoded'],
    ['Accept-Encoding: br'],
  ])('is accepted where it changes nothing: %s', async (header) => {
    await expectReached(post(header, 'Content-Length: 1'), 'x');
  });
});
