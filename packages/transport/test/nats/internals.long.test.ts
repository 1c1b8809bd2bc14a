/**
 * The optimizations must preserve the library's content and order. The same messages go through the
 * real parser in random chunks, and through a real server in bursts and across a lost connection.
 */

import { startNatsServer, type TestNatsServer } from '@cairn/test/support/nats-server';
import * as fc from 'fast-check';
import { connect as connectBare, headers as createHeaders } from 'nats';
import { Kind, Parser } from 'nats/lib/nats-base-client/parser.js';
import { afterEach, describe, expect, test } from 'vitest';
import { type Bus, type BusMessage, connectNatsBus } from '../../src/index.ts';
import { type NatsProtocol, patchNatsLibrary } from '../../src/nats/internals.ts';
import { eventually, settled } from '../bus/bus-conformance.ts';

const chunkBytes = 64 * 1024;
const payloadBytesMax = 1024 * 1024;
const borderSizes = [
  ...[0, 1, 2, 1000, 32_767, 32_768, 32_769, 100_000, 540_000],
  ...[-100, -30, -2, -1, 0, 1, 2, 30].map((offset) => chunkBytes + offset),
  ...[-100, -30, -2, -1, 0, 1, 2, 30].map((offset) => 3 * chunkBytes + offset),
  payloadBytesMax - 1,
  payloadBytesMax,
];

const cleanups: (() => unknown)[] = [];

afterEach(async () => {
  for (const cleanup of cleanups.splice(0).reverse()) await cleanup();
});

/** Messages differ in every region, so that a misplaced chunk is always detected. */
function messageOf(seed: number, size: number): Uint8Array {
  const bytes = new Uint8Array(size);
  let state = (seed + 1) * 2_654_435_761;
  for (let offset = 0; offset < size; offset += 1) {
    state = (Math.imul(state, 1_664_525) + 1_013_904_223) >>> 0;
    bytes[offset] = state >>> 24;
  }
  return bytes;
}

/** `expect` compares byte by byte and takes seconds for megabytes. */
function expectSame(received: readonly Uint8Array[], sent: readonly Uint8Array[]): void {
  expect(received.map(({ length }) => length)).toEqual(sent.map(({ length }) => length));
  const differing = sent.flatMap((bytes, position) =>
    Buffer.compare(bytes, received[position] as Uint8Array) === 0 ? [] : [position],
  );
  expect(differing).toEqual([]);
}

test('messages published while the connection closes are dropped', async () => {
  const server = await startNatsServer();
  cleanups.push(() => server.stop());
  const login = { servers: [server.url], credentials: { kind: 'none' }, name: 'ending' } as const;
  const bus = await connectNatsBus({ ...login, patchesLibrary: true });
  cleanups.push(() => bus.close());
  const { socket } = (bus as unknown as { readonly protocol: NatsProtocol }).protocol.transport;
  const published = new Promise((resolve) => {
    // The library has seen the socket close, but still considers itself connected.
    socket!.once('close', () => {
      try {
        for (const size of [10, chunkBytes]) bus.publish('news', new Uint8Array(size));
        resolve(bus.flush());
      } catch (error) {
        resolve(error);
      }
    });
  });
  socket!.destroy();
  expect(await published).toBeUndefined();
});

test('reconnects if the server sends bytes that are not valid NATS', async () => {
  const server = await startNatsServer();
  cleanups.push(() => server.stop());
  const login = { servers: [server.url], credentials: { kind: 'none' }, name: 'garbled' } as const;
  const bus = await connectNatsBus(login);
  cleanups.push(() => bus.close());
  const states: boolean[] = [];
  bus.onConnectionChange((connected) => states.push(connected));
  const received: string[] = [];
  bus.subscribe('news', ({ payload }) => received.push(Buffer.from(payload).toString()));
  const { protocol } = bus as unknown as { readonly protocol: NatsProtocol };
  // The second round exercises the listener that is installed after a reconnection.
  for (const round of [1, 2]) {
    protocol.transport.socket!.emit('data', Buffer.from('garbage\r\n'));
    await eventually(() => states.length === 2 * round);
    bus.publish('news', Buffer.from(`round ${round}`));
    await eventually(() => received.length === round);
  }
  expect(states).toEqual([false, true, false, true]);
  expect(received).toEqual(['round 1', 'round 2']);
});

test('a connection that is still receiving messages is not considered dead', async () => {
  // The server's write of the backlog blocks for nine seconds. At the default deadline of ten
  // seconds, the server would disconnect the client as a slow consumer.
  const server = await startNatsServer({ configuration: 'write_deadline: "60s"\n' });
  cleanups.push(() => server.stop());
  const bus = await connectNatsBus({
    servers: [server.url],
    credentials: { kind: 'none' },
    name: 'slow',
    patchesLibrary: true,
  });
  cleanups.push(() => bus.close());
  const states: boolean[] = [];
  bus.onConnectionChange((connected) => states.push(connected));
  const startedMs = performance.now();
  const isOver = () => performance.now() - startedMs > 9_000;
  // Reading the backlog before the first pong takes nine seconds, which is over three ping
  // intervals.
  const neverWoken = new Int32Array(new SharedArrayBuffer(4));
  bus.subscribe('flood', () => {
    if (!isOver()) Atomics.wait(neverWoken, 0, 0, 0.75);
  });
  await settled(bus);
  const bare = await connectBare({ servers: server.url });
  cleanups.push(() => bare.close());
  for (let sent = 0; sent < 12_000; sent++) bare.publish('flood', new Uint8Array(1_000));
  await bare.flush();
  await eventually(isOver, 20_000);
  await settled(bus);
  expect(states).toEqual([]);
});

test('a process that sends pongs in advance stays connected while its event loop is blocked', async () => {
  const server = await startNatsServer({ configuration: 'ping_interval: "500ms"\nping_max: 2\n' });
  cleanups.push(() => server.stop());
  const watch = async (name: string) => {
    const bus = await connectNatsBus({
      servers: [server.url],
      credentials: { kind: 'none' },
      name,
    });
    cleanups.push(() => bus.close());
    const states: boolean[] = [];
    bus.onConnectionChange((connected) => states.push(connected));
    return { bus, states };
  };
  const [busy, stuck] = [await watch('busy'), await watch('stuck')];
  const neverWoken = new Int32Array(new SharedArrayBuffer(4));
  for (let step = 0; step < 200; step++) {
    busy.bus.sendPongs?.();
    Atomics.wait(neverWoken, 0, 0, 20);
  }
  await eventually(() => stuck.states.includes(false));
  await settled(busy.bus);
  expect(busy.states).toEqual([]);
});

describe('reading in chunks', () => {
  interface Sample {
    readonly payload: Uint8Array;
    readonly header: string;
  }

  function wireOf({ payload, header }: Sample): Uint8Array {
    const size = header.length + payload.length;
    const line =
      header === ''
        ? `MSG news 1 inbox.reply ${size}\r\n`
        : `HMSG news 1 ${header.length} ${size}\r\n`;
    return Buffer.concat([Buffer.from(line + header), payload, Buffer.from('\r\n')]);
  }

  function piecesOf(wire: Uint8Array, pieceBytes: readonly number[]): readonly Uint8Array[] {
    const pieces: Uint8Array[] = [];
    for (let offset = 0, turn = 0; offset < wire.length; turn += 1) {
      const length = pieceBytes[turn % pieceBytes.length] ?? 1;
      // Each chunk has its own memory, as it does from a socket.
      pieces.push(Buffer.from(wire.subarray(offset, offset + length)));
      offset += length;
    }
    return pieces;
  }

  /** Creates the part of a connection that reading needs. */
  function protocolWith(parser: Parser): NatsProtocol {
    const nothing = () => {};
    const protocol: unknown = {
      parser,
      heartbeats: { pendings: [] },
      flushPending: nothing,
      resetOutbound: nothing,
      transport: { socket: { pause: () => ({ resume: nothing }) } },
    };
    return protocol as NatsProtocol;
  }

  function parse(pieces: readonly Uint8Array[]) {
    const received: { readonly subject: string; readonly data: Uint8Array }[] = [];
    const parser = new Parser({
      push(event) {
        if (event.kind !== Kind.MSG || !('msg' in event)) return;
        const { msg, data } = event as { msg: { subject: Uint8Array }; data: Uint8Array };
        received.push({ subject: Buffer.from(msg.subject).toString(), data });
      },
    });
    patchNatsLibrary(protocolWith(parser));
    for (const piece of pieces) parser.parse(piece);
    return received;
  }

  const samples = fc.array(
    fc.record({
      payload: fc
        .tuple(fc.nat(), fc.oneof(fc.nat(300), fc.nat(30_000)))
        .map(([seed, size]) => messageOf(seed, size)),
      header: fc.constantFrom('', 'NATS/1.0\r\nA: b\r\n\r\n'),
    }),
    { minLength: 1, maxLength: 6 },
  );
  const splits = fc.array(
    fc.oneof(fc.integer({ min: 1, max: 40 }), fc.integer({ min: 41, max: 9000 })),
    {
      minLength: 1,
      maxLength: 8,
    },
  );

  function contentOf({ header, payload }: Sample): Uint8Array {
    return Buffer.concat([Buffer.from(header), payload]);
  }

  test('returns the messages that were sent, wherever the chunks end', async () => {
    await fc.assert(
      fc.property(samples, splits, (sent, pieceBytes) => {
        const received = parse(piecesOf(Buffer.concat(sent.map(wireOf)), pieceBytes));
        expectSame(
          received.map(({ data }) => data),
          sent.map(contentOf),
        );
        expect(new Set(received.map(({ subject }) => subject))).toEqual(new Set(['news']));
      }),
      { numRuns: 150 },
    );
  });

  test.each(borderSizes)(
    'returns a message of %i bytes that arrives in socket-sized chunks',
    (size) => {
      const sent = [5, size, 7, size].map((length, seed) => ({
        payload: messageOf(seed, length),
        header: '',
      }));
      const received = parse(piecesOf(Buffer.concat(sent.map(wireOf)), [chunkBytes]));
      expectSame(
        received.map(({ data }) => data),
        sent.map(contentOf),
      );
    },
  );

  test('gives a message that spans chunks its own buffer of exactly the right size', () => {
    const sent = [1, 2, 3].map((seed) => ({ payload: messageOf(seed, 540_000), header: '' }));
    const received = parse(piecesOf(Buffer.concat(sent.map(wireOf)), [chunkBytes]));
    expect(received.map(({ data }) => data.buffer.byteLength)).toEqual([540_000, 540_000, 540_000]);
    expect(new Set(received.map(({ data }) => data.buffer)).size).toBe(3);
  });

  test('allocates nothing for an impossibly large announced size', () => {
    const line = Buffer.from('MSG news 1 4000000000\r\nfirst bytes');
    expect(() => parse([line, Buffer.from('and more')])).not.toThrow();
  });
});

async function startServer(port?: number): Promise<TestNatsServer> {
  const server = await startNatsServer(port === undefined ? {} : { port });
  cleanups.push(() => server.stop());
  return server;
}

async function connect(server: TestNatsServer): Promise<Bus> {
  const options = {
    servers: [server.url],
    credentials: { kind: 'none' },
    name: 'test',
    patchesLibrary: true,
  } as const;
  const bus = await connectNatsBus(options);
  cleanups.push(() => bus.close());
  return bus;
}

async function collect(bus: Bus): Promise<BusMessage[]> {
  const received: BusMessage[] = [];
  bus.subscribe('news', (message) => received.push(message));
  await settled(bus);
  return received;
}

/** Splits a payload into a small, a large and an empty piece, as far as its length allows. */
function inPieces(payload: Uint8Array): readonly Uint8Array[] {
  return [
    payload.subarray(0, 90),
    payload.subarray(90, -3),
    new Uint8Array(0),
    payload.subarray(Math.max(90, payload.length - 3)),
  ];
}

function payloadsOf(messages: readonly BusMessage[]): readonly Uint8Array[] {
  return messages.map(({ payload }) => payload);
}

describe('through a server', () => {
  test("a subscriber cannot tell Cairn's PUB commands from the library's", async () => {
    const server = await startServer();
    const [bus, bare] = [await connect(server), await connectBare({ servers: server.url })];
    cleanups.push(() => bare.close());
    const messages = bare.subscribe('news')[Symbol.asyncIterator]();
    await bare.flush();
    const next = async () => {
      const { reply, headers, data } = (await messages.next()).value;
      return [reply, headers?.toString(), Buffer.from(data).toString('base64')];
    };
    for (const [seed, size] of [0, 1, 1_000, 100_000, 0, 1, 1_000, 100_000].entries()) {
      const payload = messageOf(seed, size);
      const reply = seed % 3 === 0 ? { reply: 'inbox' } : {};
      const headers = createHeaders();
      headers.set('Name', 'välue');
      bus.publish('news', inPieces(payload), {
        ...reply,
        ...(seed > 3 && { headers: { Name: 'välue' } }),
      });
      const ours = await next();
      bare.publish('news', payload, { ...reply, ...(seed > 3 && { headers }) });
      expect(ours).toEqual(await next());
    }
  });

  test('small and large messages arrive intact and in order', async () => {
    const server = await startServer();
    const [publisher, subscriber] = [await connect(server), await connect(server)];
    const received = await collect(subscriber);
    const sizes = borderSizes.flatMap((size) => [3, size, 200, 0, 17]);
    const sent = sizes.map((size, seed) => messageOf(seed, size));
    for (const [position, payload] of sent.entries()) {
      const headers =
        position % 3 === 0 && payload.length < 600_000 ? { position: `${position}` } : {};
      const isInPieces = position % 4 === 1;
      const shown = isInPieces ? inPieces(payload) : payload;
      expect(publisher.publish('news', shown, { headers })).toBe(true);
      if (position % 7 === 0) publisher.flush();
      if (position % 5 === 0) await new Promise((resolve) => setImmediate(resolve));
    }
    await eventually(() => received.length === sent.length);
    expectSame(payloadsOf(received), sent);
    expect(received[3]?.header('position')).toBe('3');
  });

  test('large messages to a stalled server are buffered intact and in order', async () => {
    const server = await startServer();
    const [publisher, subscriber] = [await connect(server), await connect(server)];
    const received = await collect(subscriber);
    const sent = Array.from({ length: 40 }, (_, seed) => messageOf(seed, seed % 2 ? 300_000 : 10));
    process.kill(server.pid, 'SIGSTOP');
    try {
      for (const payload of sent) {
        expect(publisher.publish('news', payload)).toBe(true);
        await new Promise((resolve) => setImmediate(resolve));
      }
    } finally {
      process.kill(server.pid, 'SIGCONT');
    }
    await eventually(() => received.length === sent.length);
    expectSame(payloadsOf(received), sent);
  });

  test('a connection that is lost midway loses only whole messages, and the next connection works', async () => {
    const server = await startServer();
    const [publisher, subscriber] = [await connect(server), await connect(server)];
    const received = await collect(subscriber);
    const sent = new Map<string, number>();
    const publish = (seed: number, size: number): boolean => {
      const payload = messageOf(seed, size);
      sent.set(Buffer.from(payload).toString('base64'), seed);
      return publisher.publish('news', payload);
    };
    for (let seed = 0; seed < 20; seed += 1) publish(seed, seed % 2 ? 400_000 : 20);
    const stopped = server.stop();
    await eventually(() => !publisher.connected && !subscriber.connected);
    await stopped;
    expect(publish(1000, 400_000)).toBe(false);
    await startServer(server.port);
    await eventually(() => publisher.connected && subscriber.connected);
    await settled(subscriber);
    for (let seed = 2000; seed < 2010; seed += 1) publish(seed, seed % 2 ? 400_000 : 20);
    await settled(publisher);
    await settled(subscriber);
    const seeds = received.map(({ payload }) => sent.get(Buffer.from(payload).toString('base64')));
    expect(seeds).not.toContain(undefined);
    expect(seeds).not.toContain(1000);
    expect(seeds).toEqual([...seeds].sort((a, b) => Number(a) - Number(b)));
    expect(seeds.slice(-10)).toEqual(Array.from({ length: 10 }, (_, step) => 2000 + step));
    expect(received.at(-1)?.payload.buffer.byteLength).toBe(400_000);
  });
});

test('a flood of messages leaves time for other work', async () => {
  const server = await startNatsServer();
  cleanups.push(() => server.stop());
  const connect = (name: string): Promise<Bus> =>
    connectNatsBus({
      servers: [server.url],
      credentials: { kind: 'none' },
      name,
      patchesLibrary: true,
    });
  const [sender, receiver] = [await connect('sender'), await connect('receiver')];
  cleanups.push(
    () => sender.close(),
    () => receiver.close(),
  );
  const count = 10_000;
  let handled = 0;
  let turns = 0;
  const countTurns = () => {
    turns += 1;
    if (handled < count) setImmediate(countTurns);
  };
  receiver.subscribe('flood', () => {
    const endsAtMs = performance.now() + 0.05;
    while (performance.now() < endsAtMs);
    handled += 1;
    if (handled === 1) setImmediate(countTurns);
  });
  await settled(receiver);
  for (let at = 0; at < count; at += 1) sender.publish('flood', new Uint8Array(100));
  await eventually(() => handled === count, 30_000);
  // The flood takes at least half a second to process.
  expect(turns).toBeGreaterThan(8);
});
