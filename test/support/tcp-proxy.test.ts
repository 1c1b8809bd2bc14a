/** Network tests would pass without testing anything if the proxy did not inject their faults. */
import { once } from 'node:events';
import { connect, createServer } from 'node:net';
import { setTimeout as sleep } from 'node:timers/promises';
import { expect, onTestFinished, test } from 'vitest';
import { listenDuringTest } from './listen.ts';
import { FULL_SPEED, startTcpProxy } from './tcp-proxy.ts';

async function startEcho() {
  const server = createServer((socket) => socket.on('error', () => {}).pipe(socket));
  const proxy = await startTcpProxy(`tcp://127.0.0.1:${await listenDuringTest(server)}`);
  onTestFinished(() => proxy.close());
  function dial() {
    const socket = connect({ port: proxy.port, host: '127.0.0.1', noDelay: true });
    let received = '';
    socket.on('error', () => {}).on('data', (chunk) => (received += chunk));
    async function receive(length: number): Promise<string> {
      while (received.length < length) await once(socket, 'data');
      return received;
    }
    return { socket, receive };
  }
  return { proxy, dial };
}

test('latency and bandwidth apply to both directions', async () => {
  const { proxy, dial } = await startEcho();
  // 20 ms of latency, and 20 ms to transmit 100 bytes.
  proxy.speed = { delayMs: 20, kilobitsPerSecond: 40 };
  const { socket, receive } = dial();
  const startMs = performance.now();
  socket.write('x'.repeat(100));
  await receive(100);
  expect(performance.now() - startMs).toBeGreaterThan(70);
});

test('bytes stay in order when the latency falls', async () => {
  const { proxy, dial } = await startEcho();
  proxy.speed = { ...FULL_SPEED, delayMs: 60 };
  const { socket, receive } = dial();
  socket.write('a');
  await sleep(20);
  proxy.speed = FULL_SPEED;
  socket.write('b');
  expect(await receive(2)).toBe('ab');
});

test('a blocked connection resumes, and a dropped connection stays open and silent', async () => {
  const { proxy, dial } = await startEcho();
  const first = dial();
  first.socket.write('a');
  await first.receive(1);
  proxy.setBlocked(true);
  first.socket.write('b');
  await sleep(20);
  expect(first.socket.bytesRead).toBe(1);
  proxy.setBlocked(false);
  expect(await first.receive(2)).toBe('ab');

  proxy.dropSilently();
  first.socket.write('c');
  const second = dial();
  second.socket.write('d');
  expect(await second.receive(1)).toBe('d');
  expect([first.socket.bytesRead, first.socket.readyState]).toEqual([2, 'open']);
});
