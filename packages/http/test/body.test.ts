import { createHash } from 'node:crypto';
import { once } from 'node:events';
import { connect } from 'node:net';
import type { CairnError } from '@cairn/transport';
import { Hono } from 'hono';
import { expect, onTestFinished, test, vi } from 'vitest';
import { readBody } from '../src/body.ts';
import { limitsDefault } from '../src/callers.ts';
import { AllowedHosts } from '../src/hosts.ts';
import { type ServerEnvironment, startServer } from '../src/server.ts';

const BYTES_MAX = 8;
const HEAD = 'POST / HTTP/1.1\r\nHost: localhost\r\n';
const CHUNKED = `${HEAD}Transfer-Encoding: chunked\r\n\r\n`;

async function openConnection(memoryBytes = limitsDefault.memoryBytes) {
  const bodies: (string | null)[] = [];
  const signals: AbortSignal[] = [];
  const app = new Hono<ServerEnvironment>().post('/', async (context) => {
    signals.push(context.env.caller.signal);
    const outcome = await readBody(context.env, BYTES_MAX).then(
      (body) => body && Buffer.from(body).toString(),
      ({ code }: CairnError) => code,
    );
    bodies.push(outcome);
    return context.text('read');
  });
  const address = { host: '127.0.0.1', port: 0, setting: 'http.' };
  const server = await startServer(app, {
    ...address,
    hosts: new AllowedHosts([]),
    callerLimits: { ...limitsDefault, memoryBytes },
  });
  const socket = connect(server.port, '127.0.0.1');
  onTestFinished(() => {
    socket.destroy();
    return server.close();
  });
  return { socket, bodies, signals };
}

const digestOf = (hash: string, text: string) =>
  `:${createHash(hash).update(text).digest('base64')}:`;
const RIGHT = `sha-256=${digestOf('sha256', 'pay 5')}`;
const WRONG = `sha-512=${digestOf('sha512', 'pay 5000')}`;
const withDigest = (...fields: string[]) =>
  `${HEAD}${fields.map((field) => `Content-Digest: ${field}\r\n`).join('')}Content-Length: 5\r\n\r\npay 5`;
const withTrailer = (field: string) =>
  `${CHUNKED}5\r\npay 5\r\n0\r\nContent-Digest: ${field}\r\n\r\n`;

test.each([
  ['a matching digest', withDigest(RIGHT), 'pay 5'],
  ['a matching digest after an unknown one', withDigest(`crc32c=:AAAAAA==:, ${RIGHT}`), 'pay 5'],
  ['a matching MD5 digest', withDigest(`md5=${digestOf('md5', 'pay 5')}`), 'pay 5'],
  ['a different digest', withDigest(WRONG), 'BODY_MISMATCH'],
  ['a different digest in a second header', withDigest(RIGHT, WRONG), 'BODY_MISMATCH'],
  ['a comma in a parameter', withDigest(`${RIGHT};note="a, b"`), 'pay 5'],
  ['a matching Repr-Digest', withDigest(RIGHT).replace('Content-D', 'Repr-D'), 'pay 5'],
  ['a different Repr-Digest', withDigest(WRONG).replace('Content-D', 'Repr-D'), 'BODY_MISMATCH'],
  ['an empty digest', withDigest('sha-256=::'), 'BODY_MISMATCH'],
  ['a matching digest in a trailer', withTrailer(RIGHT), 'pay 5'],
  ['a different digest in a trailer', withTrailer(WRONG), 'BODY_MISMATCH'],
  ['only an unknown algorithm', withDigest('crc32c=:AAAAAA==:'), 'BAD_HEADER'],
  ['a digest without colons', withDigest(RIGHT.replaceAll(':', '')), 'BAD_HEADER'],
  ['a line break after the body', `${HEAD}Content-Length: 5\r\n\r\npay 5\r\n`, 'pay 5'],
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

test.each([
  ['new', []],
  ['reused', [`${HEAD}Content-Length: 1\r\n\r\nx`]],
])('a body that exceeds its Content-Length gets 400 on a %s connection', async (_, earlier) => {
  const { socket, bodies } = await openConnection();
  for (const request of earlier) {
    socket.write(request);
    await once(socket, 'data');
  }
  socket.write(`${HEAD}Content-Length: 5\r\n\r\npay 5000 to alice`);
  expect(String(Buffer.concat(await socket.toArray()))).toMatch(/^HTTP\/1.1 400 /);
  expect(bodies).not.toContain('pay 5');
});

test('a chunked body is charged for its size, not for the limit', async () => {
  const { socket, bodies } = await openConnection(4);
  for (const chunks of ['2\r\n12\r\n', '4\r\n1234\r\n4\r\n5678\r\n']) {
    socket.write(`${CHUNKED}${chunks}0\r\n\r\n`);
    await once(socket, 'data');
  }
  expect(bodies).toEqual(['12', 'THROTTLED']);
});

test('oversized headers get 431 on a reused connection', async () => {
  const { socket } = await openConnection();
  socket.write(`${HEAD}Content-Length: 1\r\n\r\nx`);
  await once(socket, 'data');
  socket.write(`${HEAD}Cookie: ${'x'.repeat(20_000)}\r\n\r\n`);
  expect(String(await once(socket, 'data'))).toMatch(/^HTTP\/1.1 431 /);
});

test('a body that arrives in pieces is returned only when it is complete', async () => {
  const { socket, bodies, signals } = await openConnection();
  socket.write(`${HEAD}Content-Length: 8\r\n\r\npay 5`);
  await vi.waitFor(() => expect(signals).toHaveLength(1), { timeout: 10_000, interval: 1 });
  socket.write('000');
  await once(socket, 'data');
  expect(bodies).toEqual(['pay 5000']);
});

test('the rest of a rejected body is discarded, and the connection stays usable', async () => {
  const { socket, bodies } = await openConnection();
  const oversized = `${CHUNKED}40000\r\n${'x'.repeat(0x40000)}\r\n0\r\n\r\n`;
  socket.write(`${oversized}${HEAD}Content-Length: 1\r\n\r\nx`);
  await vi.waitFor(() => expect(bodies).toEqual([null, 'x']), { timeout: 10_000, interval: 1 });
});
