/** Early rejections, as seen by a client that writes its whole body before it reads. */
import { once } from 'node:events';
import { connect } from 'node:net';
import { setTimeout as sleep } from 'node:timers/promises';
import { Hono } from 'hono';
import { expect, onTestFinished, test } from 'vitest';
import { AllowedHosts } from '../src/hosts.ts';
import { type ServerEnvironment, startServer } from '../src/server.ts';

const MEBIBYTE = Buffer.alloc(2 ** 20);
const KEEP_ALIVE = 'Host: localhost';
const CLOSE = 'Host: localhost\r\nConnection: close';

async function upload(headers: string, mebibytes: number, pauseMs = 0, bodyTimeoutMs = 600_000) {
  const app = new Hono<ServerEnvironment>().post('/', (context) => context.text('large', 413));
  const address = { host: '127.0.0.1', port: 0, setting: 'http.', hosts: new AllowedHosts([]) };
  const server = await startServer(app, { ...address, bodyTimeoutMs, headersTimeoutMs: 600_000 });
  const socket = connect({ host: address.host, port: server.port, allowHalfOpen: true }).pause();
  socket.on('error', () => {});
  onTestFinished(() => {
    socket.destroy();
    return server.close();
  });
  const length = mebibytes * MEBIBYTE.length;
  socket.write(`POST / HTTP/1.1\r\n${headers}\r\nContent-Length: ${length}\r\n\r\n`);
  for (let sent = 0; sent < mebibytes; sent++) {
    if (await new Promise((resolve) => socket.write(MEBIBYTE, resolve))) return 'disconnected';
    await sleep(pauseMs);
  }
  return String(await once(socket.resume(), 'data')).split(' ')[1];
}

test.each([
  ['413', 'asks to close the connection', CLOSE, 0],
  ['413', 'uploads slowly', KEEP_ALIVE, 80],
  ['421', 'uses an unknown host name', 'Host: other.example\r\nConnection: close', 0],
  ['431', 'sends oversized headers', `${CLOSE}\r\nCookie: ${'x'.repeat(20_000)}`, 0],
])('%s reaches a client that %s', async (status, _, headers, pauseMs) => {
  expect(await upload(headers, 16, pauseMs)).toBe(status);
});

test('discarding is limited in bytes and in time', async () => {
  expect(await upload(KEEP_ALIVE, 1_000)).toBe('disconnected');
  expect(await upload(CLOSE, 100, 50, 100)).toBe('disconnected');
});
