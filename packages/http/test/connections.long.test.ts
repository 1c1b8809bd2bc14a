import { connect, type Socket } from 'node:net';
import { setTimeout as sleep } from 'node:timers/promises';
import { until } from '@cairn/test/support/until';
import { Hono } from 'hono';
import { afterEach, describe, expect, test, vi } from 'vitest';
import {
  AllowedHosts,
  type RunningServer,
  type ServerEnvironment,
  type ServerOptions,
  startServer,
} from '../src/index.ts';

const GET = 'GET / HTTP/1.1\r\nHost: localhost\r\n\r\n';
const sockets: Socket[] = [];
let server: RunningServer;

afterEach(async () => {
  vi.useRealTimers();
  for (const socket of sockets.splice(0)) socket.destroy();
  await server.close();
});

/** `/slow` resolves `slowRequest`, and responds when `release` is called. */
async function start(options: Partial<ServerOptions> = {}) {
  const app = new Hono<ServerEnvironment>();
  let release = (): void => {};
  const released = new Promise<void>((resolve) => {
    release = resolve;
  });
  let notifySlowRequest = (): void => {};
  const slowRequest = new Promise<void>((resolve) => {
    notifySlowRequest = resolve;
  });
  app.get('/', (context) => context.text('here'));
  app.post('/', async (context) => context.text(await context.req.text().catch(() => '')));
  app.get('/slow', async (context) => {
    notifySlowRequest();
    await released;
    return context.text('late');
  });
  const listen = { host: '127.0.0.1', port: 0, setting: 'http', hosts: new AllowedHosts([]) };
  server = await startServer(app, { ...listen, ...options });
  return { release, slowRequest };
}

function open() {
  const socket = connect(server.port, '127.0.0.1');
  sockets.push(socket);
  const seen = { text: '', isClosed: false };
  socket.setEncoding('latin1').on('data', (text) => {
    seen.text += text;
  });
  socket
    .on('error', () => {})
    .on('close', () => {
      seen.isClosed = true;
    });
  return { socket, seen };
}

async function query(request: string) {
  const connection = open();
  connection.socket.write(request);
  await until('the server to reach the expected state', async () =>
    /\r\n\r\n/.test(connection.seen.text),
  );
  return connection;
}

describe('a connection', () => {
  test('waits for the next request for longer than the timeout for headers', async () => {
    await start({ headersTimeoutMs: 100 });
    const { socket, seen } = await query(GET);
    await sleep(500);
    socket.write(GET);
    await until(
      'the server to reach the expected state',
      async () => seen.text.split('200 OK').length === 3,
    );
  });

  test('is closed after the idle timeout, which it announces', async () => {
    await start({ idleTimeoutMs: 1_000 });
    const { seen } = await query(GET);
    expect(seen.text).toMatch(/Keep-Alive: timeout=1\b/i);
    await until('the server to reach the expected state', async () => seen.isClosed);
  });

  test('can be opened long before its first request', async () => {
    await start({ headersTimeoutMs: 100 });
    const { socket, seen } = open();
    await sleep(500);
    socket.write(GET);
    await until('the server to reach the expected state', async () => seen.text.includes('200 OK'));
  });

  test('is closed silently if it sends no request until the idle timeout', async () => {
    await start({ headersTimeoutMs: 100, idleTimeoutMs: 1_000 });
    const unused = open();
    await until('the server to reach the expected state', async () => unused.seen.isClosed);
    expect(unused.seen.text).toBe('');
  });

  test.each([
    ['408', 'GET / HTTP/1.1\r\nHost: loc'],
    ['408', 'POST / HTTP/1.1\r\nHost: localhost\r\nContent-Length: 5\r\n\r\nab'],
    ['400', 'no request\r\n\r\n'],
    ['431', GET.replace('Host', `X: ${'x'.repeat(20_000)}\r\nHost`)],
  ])('is closed with %s after a bad request', async (status, request) => {
    await start({ headersTimeoutMs: 100, bodyTimeoutMs: 100 });
    const { seen } = await query(request);
    expect(seen.text).toMatch(new RegExp(`^HTTP/1.1 ${status} `));
    await until('the server to reach the expected state', async () => seen.isClosed);
  });

  test('gets 100 Continue if the client expects it', async () => {
    await start();
    const head = 'POST / HTTP/1.1\r\nHost: localhost\r\nContent-Length: 5\r\n';
    const { socket, seen } = await query(`${head}Expect: 100-continue\r\n\r\n`);
    expect(seen.text).toMatch(/^HTTP\/1.1 100 Continue/);
    socket.write('hello');
    await until('the server to reach the expected state', async () => seen.text.endsWith('hello'));
  });

  test('using HTTP/1.0 is closed after the response, unless the client requests keep-alive', async () => {
    await start();
    const closed = await query('GET / HTTP/1.0\r\n\r\n');
    await until('the server to reach the expected state', async () => closed.seen.isClosed);
    const kept = await query('GET / HTTP/1.0\r\nConnection: keep-alive\r\n\r\n');
    await until('the server to reach the expected state', async () =>
      kept.seen.text.endsWith('here'),
    );
    expect(kept.seen.isClosed).toBe(false);
  });
});

describe('a server that is stopping', () => {
  test('loses no request that is in progress, in transit or on a new connection', async () => {
    const { release, slowRequest } = await start();
    const idle = await query(GET);
    const busy = open();
    busy.socket.write(GET.replace('/', '/slow'));
    await slowRequest;
    const closed = server.close();
    idle.socket.write(GET);
    await until('the server to reach the expected state', async () => idle.seen.isClosed);
    expect(idle.seen.text.split('200 OK')).toHaveLength(3);
    expect(idle.seen.text).toMatch(/Connection: close/i);
    await sleep(500);
    release();
    await closed;
    await until('the server to reach the expected state', async () => busy.seen.isClosed);
    expect(busy.seen.text).toMatch(/Connection: close[\s\S]*late$/i);
    const rejected = open();
    await until('the server to reach the expected state', async () => rejected.seen.isClosed);
    expect(rejected.seen.text).toBe('');
  });

  test('notifies its clients in advance', async () => {
    let isStopping = false;
    await start({ isStopping: () => isStopping });
    const { socket, seen } = await query(GET);
    expect(seen.text).toMatch(/Connection: keep-alive/i);
    isStopping = true;
    socket.write(GET);
    await until('the server to reach the expected state', async () => seen.isClosed);
    expect(seen.text).toMatch(/Connection: close[\s\S]*here$/i);
  });

  test('does not wait for idle connections', async () => {
    await start();
    open();
    await query(GET);
    // The shutdown's deadline is a timeout, so it never passes. Idle connections close on an interval.
    vi.useFakeTimers({ toFake: ['setTimeout', 'clearTimeout'] });
    await expect(server.close()).resolves.toBeUndefined();
  });
});
