import { once } from 'node:events';
import { connect } from 'node:net';
import { Hono } from 'hono';
import { expect, onTestFinished, test, vi } from 'vitest';
import { readBody } from '../src/body.ts';
import { AllowedHosts } from '../src/hosts.ts';
import { type ServerEnvironment, startServer } from '../src/server.ts';

const BYTES_MAX = 8;
const HEAD = 'POST / HTTP/1.1\r\nHost: localhost\r\n';
const CHUNKED = `${HEAD}Transfer-Encoding: chunked\r\n\r\n`;

async function openConnection() {
  const bodies: (string | null)[] = [];
  const signals: AbortSignal[] = [];
  const app = new Hono<ServerEnvironment>().post('/', async (context) => {
    signals.push(context.env.caller.signal);
    const body = await readBody(context.env.incoming, BYTES_MAX);
    bodies.push(body && Buffer.from(body).toString());
    return context.text('read');
  });
  const address = { host: '127.0.0.1', port: 0, setting: 'http.' };
  const server = await startServer(app, { ...address, hosts: new AllowedHosts([]) });
  const socket = connect(server.port, '127.0.0.1');
  onTestFinished(() => {
    socket.destroy();
    return server.close();
  });
  return { socket, bodies, signals };
}

test.each([
  ['an empty body', `${HEAD}Content-Length: 0\r\n\r\n`, ''],
  ['chunks up to the limit', `${CHUNKED}4\r\n1234\r\n4\r\n5678\r\n0\r\n\r\n`, '12345678'],
  ['unfinished chunks over the limit', `${CHUNKED}4\r\n1234\r\n5\r\n56789\r\n`, null],
  ['complete chunks over the limit', `${CHUNKED}4\r\n1234\r\n5\r\n56789\r\n0\r\n\r\n`, null],
  ['an announced length over the limit', `${HEAD}Content-Length: 9\r\n\r\n`, null],
])('readBody handles %s', async (_, request, body) => {
  const { socket, bodies, signals } = await openConnection();
  socket.write(request);
  await once(socket, 'data');
  expect(bodies).toEqual([body]);
  expect(signals[0]!.aborted).toBe(false);

  // Only a connection's first request is handled before its body has been parsed.
  const reused = await openConnection();
  for (const each of [`${HEAD}Content-Length: 1\r\n\r\nx`, request]) {
    reused.socket.write(each);
    await once(reused.socket, 'data');
  }
  expect(reused.bodies).toEqual(['x', body]);
});

test('a lost connection yields no partial body, and aborts the signal', async () => {
  const { socket, bodies, signals } = await openConnection();
  socket.write(`${HEAD}Content-Length: 8\r\n\r\n1234`);
  await vi.waitFor(() => expect(signals).toHaveLength(1), 10_000);
  socket.destroy();
  await vi.waitFor(() => expect(bodies).toEqual([null]), 10_000);
  expect(signals[0]!.aborted).toBe(true);
});
