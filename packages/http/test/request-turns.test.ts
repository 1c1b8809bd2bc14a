import { once } from 'node:events';
import { connect } from 'node:net';
import { text } from 'node:stream/consumers';
import type { Clock } from '@cairn/platform';
import { Hono } from 'hono';
import { describe, expect, test } from 'vitest';
import { AllowedHosts } from '../src/hosts.ts';
import { ACCEPT_PRIORITY_MS_MAX, HTTP_SLICE_MS, RequestTurns } from '../src/request-turns.ts';
import { type ServerEnvironment, startServer } from '../src/server.ts';

/** By default, time passes only while requests are handled. */
class Loop {
  nowMs = 0;
  /** Imitates a busy machine, which can suspend the process at any point. */
  pauseMs = 0;
  readonly handled: string[] = [];
  readonly #soon: (() => void)[] = [];
  readonly #turns: RequestTurns;

  constructor() {
    const clock: Clock = {
      wallMs: () => 0,
      monotonicMs: () => (this.nowMs += this.pauseMs),
      after: () => ({ cancel: () => {} }),
      soon: (callback) => void this.#soon.push(callback),
    };
    this.#turns = new RequestTurns(clock);
  }

  /** A request that spends 1 ms in promise callbacks, as a route does. */
  async call(caller: string, isFirst = false, isWrite = false): Promise<void> {
    const handle = async () => {
      for (let step = 0; step < 5; step++) await null;
      this.nowMs += 1;
      this.handled.push(isWrite ? `${caller} writes` : caller);
    };
    this.#turns.run(caller, handle, { isFirst, isWrite });
    await eventLoopTurn();
  }

  accept(): void {
    this.nowMs += 1;
    this.#turns.accepted();
  }

  /** Returns the elapsed time. */
  async turn(): Promise<number> {
    const startedAtMs = this.nowMs;
    for (const callback of this.#soon.splice(0)) callback();
    await eventLoopTurn();
    return this.nowMs - startedAtMs;
  }
}

const eventLoopTurn = () => new Promise((resolve) => setImmediate(resolve));

describe('HTTP requests', () => {
  test("that write pass their caller's reads, within that caller's share", async () => {
    const loop = new Loop();
    for (let at = 0; at < 50; at++) await loop.call('alice');
    for (let at = 0; at < 50; at++) await loop.call('alice', false, true);
    for (let at = 0; at < 50; at++) await loop.call('bob');
    await loop.turn();
    expect(loop.handled.slice(0, 5)).toEqual(['alice', 'bob', 'alice writes', 'bob', 'alice']);
  });

  test('that arrive together are handled in one slice', async () => {
    const loop = new Loop();
    for (let at = 0; at < 5; at++) await loop.call('10.0.0.1');
    await loop.turn();
    expect(loop.handled).toHaveLength(5);
  });

  test('on new connections are handled immediately while the time slice lasts', async () => {
    const loop = new Loop();
    for (let at = 0; at < 100; at++) await loop.call('10.0.0.1', true);
    expect(loop.handled).toHaveLength(HTTP_SLICE_MS);
  });

  test('on a new connection to an idle listener are handled immediately, even on a busy machine', async () => {
    const loop = new Loop();
    loop.pauseMs = 2 * HTTP_SLICE_MS;
    await loop.call('10.0.0.1', true);
    expect(loop.handled).toHaveLength(1);
  });

  test('wait until the pending connections have been accepted', async () => {
    const loop = new Loop();
    await loop.call('10.0.0.1');
    for (let at = 0; at < 3; at++) {
      loop.accept();
      await loop.turn();
    }
    expect(loop.handled).toHaveLength(0);
    await loop.turn();
    expect(loop.handled).toHaveLength(1);
  });

  test('are not starved by an endless stream of new connections', async () => {
    const loop = new Loop();
    await loop.call('10.0.0.1');
    for (let at = 0; at <= ACCEPT_PRIORITY_MS_MAX; at++) {
      loop.accept();
      await loop.turn();
    }
    expect(loop.handled).toHaveLength(1);
  });

  test('from many connections leave time for other work, and are all handled', async () => {
    const loop = new Loop();
    for (let at = 0; at < 100; at++) await loop.call('10.0.0.1');
    for (let turns = 0; turns < 10; turns++) expect(await loop.turn()).toBe(HTTP_SLICE_MS);
    expect(loop.handled).toHaveLength(100);
  });

  test('from one IP address do not wait behind requests from another address', async () => {
    const loop = new Loop();
    for (let at = 0; at < 100; at++) await loop.call('10.0.0.1');
    await loop.call('10.0.0.2');
    await loop.turn();
    expect(loop.handled.indexOf('10.0.0.2')).toBe(1);
  });
});

test('a client that closes its side after the request still gets the response', async () => {
  const app = new Hono<ServerEnvironment>().get('/', (context) => context.text('here'));
  const address = { host: '127.0.0.1', port: 0, setting: 'http.' };
  const server = await startServer(app, { ...address, hosts: new AllowedHosts([]) });
  const socket = connect(server.port, '127.0.0.1').end('GET / HTTP/1.0\r\n\r\n');
  expect(await text(socket)).toMatch(/^HTTP\/1.1 200 .*here$/s);
  await server.close();
});

test('one turn of the event loop does not serve every ready connection of a listener', async () => {
  const connections = 60;
  const busyMs = 4;
  let handled = 0;
  const app = new Hono<ServerEnvironment>()
    .get('/', (context) => context.text('here'))
    .get('/busy', (context) => {
      const endsAtMs = performance.now() + busyMs;
      while (performance.now() < endsAtMs);
      handled += 1;
      return context.text('here');
    });
  const address = { host: '127.0.0.1', port: 0, setting: 'http.' };
  const server = await startServer(app, { ...address, hosts: new AllowedHosts([]) });
  const sockets = Array.from({ length: connections }, () => connect(server.port, '127.0.0.1'));
  const query = (path: string) => {
    for (const socket of sockets) socket.write(`GET ${path} HTTP/1.1\r\nHost: localhost\r\n\r\n`);
  };
  // The server accepts only a few connections per turn. A response proves that one was accepted.
  const accepted = sockets.map((socket) => once(socket, 'data'));
  query('/');
  await Promise.all(accepted);
  query('/busy');
  let mostInOneTurn = 0;
  while (handled < connections) {
    const before = handled;
    await eventLoopTurn();
    mostInOneTurn = Math.max(mostInOneTurn, handled - before);
  }
  expect(mostInOneTurn).toBeLessThan(connections / 4);
  for (const socket of sockets) socket.destroy();
  await server.close();
});
