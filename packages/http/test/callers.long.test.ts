import { once } from 'node:events';
import { connect, createServer, type Socket } from 'node:net';
import { until } from '@cairn/test/support/until';
import { Hono } from 'hono';
import { afterEach, describe, expect, test } from 'vitest';
import {
  AllowedHosts,
  type CallerLimits,
  callerAddressOf,
  type ServerEnvironment,
  startServer,
} from '../src/index.ts';

const MEBIBYTE = 1024 * 1024;
const cleanups: (() => unknown)[] = [];

afterEach(async () => {
  for (const cleanup of cleanups.splice(0).reverse()) await cleanup();
});

/**
 * `/wait` never responds. `/large` returns 24 MiB, more than the kernel buffers for a client that
 * does not read.
 */
async function start(callerLimits: Partial<CallerLimits>) {
  const app = new Hono<ServerEnvironment>();
  let waiting = 0;
  app.get('/wait', () => {
    waiting += 1;
    return new Promise<Response>(() => {});
  });
  app.get('/large', (context) => context.text('x'.repeat(24 * MEBIBYTE)));
  app.get('/', (context) => context.text('here'));
  const server = await startServer(app, {
    host: '127.0.0.1',
    port: 0,
    setting: 'http',
    hosts: new AllowedHosts([]),
    callerLimits: { connections: 100, requests: 100, memoryBytes: 100 * MEBIBYTE, ...callerLimits },
  });
  cleanups.push(() => server.close());
  const open = (from: string, text = ''): Socket => {
    const socket = connect({ port: server.port, host: '127.0.0.1', localAddress: from });
    socket.on('error', () => {});
    socket.write(text);
    cleanups.push(() => socket.destroy());
    return socket;
  };
  /** Returns the status and the size of the body. */
  const get = async (path: string, from: string): Promise<[number, number]> => {
    const socket = open(
      from,
      `GET ${path} HTTP/1.1\r\nHost: localhost\r\nConnection: close\r\n\r\n`,
    );
    const parts: Buffer[] = [];
    socket.on('data', (part: Buffer) => parts.push(part));
    await new Promise((resolve) => socket.once('close', resolve));
    const all = Buffer.concat(parts);
    return [Number(all.subarray(9, 12).toString()), all.length];
  };
  return { open, get, waiting: () => waiting };
}

const request = (path: string) => `GET ${path} HTTP/1.1\r\nHost: localhost\r\n\r\n`;
const isClosed = (socket: Socket) => socket.resume().closed;

const hasSecondAddress = await new Promise<boolean>((resolve) => {
  const probe = createServer().on('error', () => resolve(false));
  probe.listen(0, '127.0.0.2', () => probe.close(() => resolve(true)));
});
const skipped = hasSecondAddress ? '' : ' (skipped: macOS needs "ifconfig lo0 alias 127.0.0.2")';

describe.runIf(hasSecondAddress)(
  `clients at one IP address cannot lock other clients out of an HTTP listener${skipped}`,
  () => {
    test('with idle connections', async () => {
      const { open, get } = await start({ connections: 10 });
      const sockets = Array.from({ length: 20 }, () => open('127.0.0.1'));
      await until(
        'the server to reach the expected state',
        async () => sockets.filter(isClosed).length === 15,
      );
      expect(await get('/', '127.0.0.2')).toEqual([200, expect.any(Number)]);
      for (const socket of sockets) socket.destroy();
      await until(
        'the server to reach the expected state',
        async () => (await get('/', '127.0.0.1'))[0] === 200,
      );
    });

    test('with slow requests', async () => {
      const { open, get, waiting } = await start({ requests: 10 });
      for (let at = 0; at < 8; at++) open('127.0.0.1', request('/wait'));
      await until('the server to reach the expected state', async () => waiting() === 5);
      expect((await get('/', '127.0.0.1'))[0]).toBe(429);
      expect((await get('/', '127.0.0.2'))[0]).toBe(200);
      expect(waiting()).toBe(5);
    });

    test('by leaving responses unread', async () => {
      const { open, get } = await start({ memoryBytes: 60 * MEBIBYTE });
      const sockets = Array.from({ length: 8 }, () => open('127.0.0.1', request('/large')).pause());
      const [status, bytes] = await get('/large', '127.0.0.2');
      expect(status).toBe(200);
      expect(bytes).toBeGreaterThan(24 * MEBIBYTE);
      // Data that the kernel had buffered can still be read. Some responses are truncated.
      const readBytes = await Promise.all(sockets.map((socket) => readUntilQuiet(socket)));
      expect(readBytes.filter((count) => count < 24 * MEBIBYTE).length).toBeGreaterThan(3);
    });
  },
);

async function readUntilQuiet(socket: Socket): Promise<number> {
  let bytes = 0;
  let lastMs = Date.now();
  socket.on('data', (part) => {
    bytes += part.length;
    lastMs = Date.now();
  });
  await until('the server to reach the expected state', async () => {
    await new Promise((resolve) => setTimeout(resolve, 20));
    return socket.closed || bytes > 24 * MEBIBYTE || Date.now() - lastMs > 2_000;
  });
  return bytes;
}

test('a connection with too many pending requests is closed', async () => {
  const { open, waiting } = await start({});
  const socket = open('127.0.0.1', request('/wait').repeat(500));
  await until('the server to reach the expected state', async () => isClosed(socket));
  expect(waiting()).toBeLessThanOrEqual(32);
});

test('requests that are pending when their connection closes are released', async () => {
  const { open, get, waiting } = await start({ requests: 40 });
  const socket = open('127.0.0.1', request('/wait').repeat(10));
  await until('the server to reach the expected state', async () => waiting() === 10);
  socket.destroy();
  // One address can use half of the free capacity. If the ten closed requests were still counted,
  // these would not fit.
  await until(
    'the server to reach the expected state',
    async () => (await get('/', '127.0.0.1'))[0] === 200,
  );
  open('127.0.0.1', request('/wait').repeat(19));
  await until('the server to reach the expected state', async () => waiting() === 29);
});

test.each([
  ['10.0.0.5', '10.0.0.5'],
  ['::ffff:10.0.0.5', '10.0.0.5'],
  ['2001:db8:1:2:3:4:5:6', '2001:db8:1:2'],
  ['2001:db8:1:2::6', '2001:db8:1:2'],
  ['2001:db8::6', '2001:db8:0:0'],
  ['::1', '0:0:0:0'],
  ['fe80::1%eth0', 'fe80:0:0:0'],
])('a caller at %s is counted under the address %s', (address, name) => {
  expect(callerAddressOf(address)).toBe(name);
});

test('a client can read a rejection that was sent before its request body arrived', async () => {
  const { open } = await start({});
  const bytes = 12 * MEBIBYTE;
  const head = `PUT / HTTP/1.1\r\nHost: elsewhere\r\nContent-Length: ${bytes}\r\n\r\n`;
  const socket = open('127.0.0.1', head).pause();
  const part = Buffer.alloc(MEBIBYTE);
  for (let sent = 0; sent < bytes; sent += part.length) {
    await new Promise((resolve) => socket.write(part, resolve));
  }
  const [response] = await once(socket.resume(), 'data');
  expect(String(response)).toMatch(/^HTTP\/1.1 421 /);
  socket.write(request('/'));
  await once(socket, 'data');
});
