import { once } from 'node:events';
import { writeFileSync } from 'node:fs';
import { type AddressInfo, createConnection, createServer } from 'node:net';
import { join } from 'node:path';
import { Worker } from 'node:worker_threads';
import { temporaryFolder } from '@cairn/test/support/folder';
import { startNatsServer, type TestNatsServer } from '@cairn/test/support/nats-server';
import { createNkey, type Nkey } from '@cairn/test/support/nkey';
import { errorOf } from '@cairn/test/support/rejection';
import { connect as connectBare, type MsgHdrs, nkeyAuthenticator } from 'nats';
import { afterEach, describe, expect, test } from 'vitest';
import {
  type Bus,
  clientPermissions,
  connectNatsBus,
  inboxPrefixOf,
  type NatsBusOptions,
  ordererPermissions,
  type SubjectPermissions,
} from '../../src/index.ts';
import {
  type BusWorld,
  bytesOf,
  describeBus,
  eventually,
  type HostileMessage,
  serviceAt,
  settled,
  textOf,
} from '../bus/bus-conformance.ts';
import { describeGate } from '../bus/gate-conformance.ts';
import { selfSignedCertificate, selfSignedKey } from './self-signed.ts';

const cleanups: (() => unknown)[] = [];

afterEach(async () => {
  for (const cleanup of cleanups.splice(0).reverse()) await cleanup();
});

async function startServer(configuration = '', port?: number): Promise<TestNatsServer> {
  const server = await startNatsServer({ configuration, ...(port !== undefined && { port }) });
  cleanups.push(() => server.stop());
  return server;
}

async function connect(
  server: TestNatsServer,
  options: Partial<NatsBusOptions> = {},
): Promise<Bus> {
  const bus = await connectNatsBus({
    servers: [server.url],
    credentials: { kind: 'none' },
    name: 'test',
    patchesLibrary: true,
    ...options,
  });
  cleanups.push(() => bus.close());
  return bus;
}

/** nats-server reads JSON as configuration. */
function userOf(publicKey: string, permissions: SubjectPermissions | null): object {
  if (permissions === null) return { nkey: publicKey };
  return {
    nkey: publicKey,
    permissions: {
      publish: { allow: permissions.publish },
      subscribe: { allow: permissions.subscribe },
      ...(permissions.allowResponses && { allow_responses: true }),
    },
  };
}

const keys: Record<string, Nkey> = {
  orderer1: createNkey(),
  orderer2: createNkey(),
  alice: createNkey(),
  bob: createNkey(),
  tester: createNkey(),
};

function permissionsOf(name: string): SubjectPermissions | null {
  if (/^orderer/.test(name)) return ordererPermissions('cairn', name);
  return name === 'tester' ? null : clientPermissions('cairn', name);
}

const users = Object.entries(keys).map(([name, { publicKey }]) =>
  userOf(publicKey, permissionsOf(name)),
);

async function openWorld(): Promise<BusWorld> {
  const configuration = `authorization: ${JSON.stringify({ users })}`;
  let server = await startNatsServer({ configuration });
  const { port, url } = server;
  return {
    connect: (name, options) =>
      connectNatsBus({
        servers: [url],
        credentials: { kind: 'nkeySeed', nkeySeed: keys[name]?.seed ?? '' },
        name,
        ...(name !== 'tester' && { inboxPrefix: inboxPrefixOf(name) }),
        ...options,
      }),
    stopServer: () => server.stop(),
    async startServer() {
      server = await startNatsServer({ configuration, port });
    },
    send: (...messages) => sendHostile(url, messages),
    close: () => server.stop(),
  };
}

describeBus('NATS bus', openWorld);
describeGate('NATS bus', openWorld);

test('reports a removed login as the reason for a lost connection', async () => {
  const withUser = (user: string) => `authorization { users = [{ user: ${user}, password: p }] }`;
  const server = await startNatsServer({ configuration: withUser('billing') });
  const { port, url } = server;
  const credentials = { kind: 'password', user: 'billing', password: 'p' } as const;
  const bus = await connectNatsBus({ servers: [url], credentials, name: 'test' });
  cleanups.push(() => bus.close());
  await server.stop();
  const next = await startNatsServer({ configuration: withUser('web'), port });
  cleanups.push(() => next.stop());
  await expect.poll(() => bus.problem, { timeout: 10_000 }).toContain('refuses this login');
  expect(bus.isLoginRejected).toBe(true);
});

test('sends pongs while the pings of the server are queued behind a message', async () => {
  const server = await startServer();
  let upstream = '';
  const slowLink = createServer({ noDelay: true }, (near) => {
    const far = createConnection(server.port, '127.0.0.1');
    for (const socket of [near, far]) socket.on('error', () => {});
    near.on('data', (chunk) => (upstream += chunk)).pipe(far);
    const trickle = setInterval(() => near.write(far.read(100) ?? far.read() ?? ''), 10);
    near.on('close', () => clearInterval(trickle));
    cleanups.push(() => [near.destroy(), far.destroy()]);
  });
  cleanups.push(() => slowLink.close());
  await once(slowLink.listen(0, '127.0.0.1'), 'listening');
  const servers = [`127.0.0.1:${(slowLink.address() as AddressInfo).port}`];
  const bus = await connect(server, { servers, patchesLibrary: false });
  bus.subscribe('large', () => {});
  bus.publish('large', new Uint8Array(500_000));
  await eventually(() => upstream.includes('PONG'));
  expect(bus.connected).toBe(true);
});

/** Uses the library's own client, which validates neither reply subjects nor header blocks. */
async function sendHostile(url: string, messages: readonly HostileMessage[]): Promise<void> {
  const seed = bytesOf(keys.tester!.seed);
  const bare = await connectBare({ servers: url, authenticator: nkeyAuthenticator(seed) });
  for (const { subject, reply, headerBlock, payload = '' } of messages) {
    const block = headerBlock === undefined ? null : { encode: () => bytesOf(headerBlock) };
    bare.publish(subject, payload, {
      ...(reply !== undefined && { reply }),
      ...(block !== null && { headers: block as unknown as MsgHdrs }),
    });
  }
  await bare.flush();
  await bare.close();
}

describe('connecting', () => {
  const options = { credentials: { kind: 'none' }, name: 'test' } as const;

  test('reports an unreachable server with advice, and without secrets', async () => {
    const server = await startServer();
    await server.stop();
    const servers = [`nats://alice:secret@127.0.0.1:${server.port}`];
    const error = await errorOf(connectNatsBus({ ...options, servers, connectTimeoutMs: 300 }));
    expect(error.code).toBe('NO_NATS');
    expect(error.message).toContain(`127.0.0.1:${server.port}`);
    expect(error.message).toContain('that nats-server is running there');
    expect(error.message).not.toContain('secret');
  });

  test('immediately reports a rejected login', async () => {
    const server = await startServer('authorization: {user: alice, password: right}');
    const credentials = { kind: 'password', user: 'alice', password: 'wrong' } as const;
    const error = await errorOf(
      connectNatsBus({ ...options, credentials, servers: [server.url], connectTimeoutMs: 60_000 }),
    );
    expect(error.code).toBe('NOT_AUTHENTICATED');
  });

  test('immediately reports an untrusted certificate, with the reason', async () => {
    const folder = temporaryFolder();
    const [key, certificate] = [join(folder, 'key.pem'), join(folder, 'certificate.pem')];
    writeFileSync(key, selfSignedKey);
    writeFileSync(certificate, selfSignedCertificate);
    const server = await startServer(`tls {cert_file: "${certificate}", key_file: "${key}"}`);
    const patient = { ...options, servers: [server.url], connectTimeoutMs: 60_000 };
    const error = await errorOf(connectNatsBus(patient));
    expect(error.code).toBe('NATS_NOT_TRUSTED');
    expect(error.message).toMatch(/cannot be verified: .*certificate/);
    const missing = await errorOf(connectNatsBus({ ...patient, tls: { caFile: '/none.pem' } }));
    expect(missing.code).toBe('CREDENTIALS_INVALID');
    expect(missing.message).toMatch(/Cannot read \/none\.pem: no such file/);
  });

  test('reports what is wrong with an address', async () => {
    const attempt = (server: string) =>
      errorOf(connectNatsBus({ ...options, servers: [server], connectTimeoutMs: 1 }));
    expect((await attempt('nats://127.0.0.1:1')).message).toContain('(no process listens there)');
    expect((await attempt('nats://no.invalid:1')).message).toMatch(/\(the host name /);
  });

  test('takes the user and password from the address', async () => {
    const server = await startServer('authorization: {user: alice, password: "p@ss"}');
    const bus = await connect(server, {
      servers: [`nats://alice:p%40ss@127.0.0.1:${server.port}`],
    });
    await settled(bus);
  });

  test('waits for a server that starts later, and can be cancelled', async () => {
    const server = await startServer();
    await server.stop();
    const errors: string[] = [];
    const waiting = {
      connectTimeoutMs: 30_000,
      onError: (text: string) => errors.push(text),
    };
    const abort = new AbortController();
    const given = connectNatsBus({
      ...options,
      ...waiting,
      servers: [server.url],
      signal: abort.signal,
    });
    await eventually(() => errors.length > 0);
    abort.abort();
    expect((await errorOf(given)).code).toBe('NO_NATS');
    const connecting = connect(server, waiting);
    await startServer('', server.port);
    expect((await connecting).connected).toBe(true);
  });

  test('the last messages reach the server before close resolves', async () => {
    const server = await startServer();
    const [first, second] = [await connect(server), await connect(server)];
    const received: string[] = [];
    second.subscribe('farewell', (message) => received.push(textOf(message)));
    await settled(second);
    first.publish('farewell', bytesOf('bye'));
    await first.close();
    await settled(second);
    expect(received).toEqual(['bye']);
  });
});

test('a long upload sends pongs in advance, between its messages', async () => {
  const server = await startServer();
  let uploaded = '';
  const proxy = createServer((near) => {
    const far = createConnection(server.port, '127.0.0.1');
    near.on('data', (chunk) => {
      uploaded += chunk;
    });
    for (const socket of [near, far]) socket.on('error', () => {});
    near.pipe(far).pipe(near);
  }).listen(0, '127.0.0.1');
  cleanups.push(() => proxy.close());
  await once(proxy, 'listening');
  const { port } = proxy.address() as AddressInfo;
  const bus = await connect(server, { servers: [`nats://127.0.0.1:${port}`] });
  for (let sent = 0; sent < 5; sent++) bus.publish('news', new Uint8Array(10_000));
  await settled(bus);
  expect(uploaded.match(/^(PUB|PONG)/gm)!.join(' ')).toContain('PUB PUB PONG PUB PUB PONG PUB');
});

describe('a misbehaving server or client', () => {
  test('a slow consumer that is disconnected reconnects automatically', async () => {
    const server = await startServer('max_pending: 1100000\nwrite_deadline: "200ms"');
    const bus = await connect(server);
    let received = 0;
    const states: boolean[] = [];
    bus.subscribe('flood', () => received++);
    bus.onConnectionChange((connected) => states.push(connected));
    await settled(bus);
    const flooded = new Int32Array(new SharedArrayBuffer(4));
    const worker = floodFromElsewhere(server.port, 400, flooded);
    cleanups.push(() => worker.terminate());
    // Block the event loop, as a long garbage collection would. The flood must be over before the
    // bus reconnects, or the server would cut it off again.
    expect(Atomics.wait(flooded, 0, 0, 60_000)).not.toBe('timed-out');
    await eventually(() => states.length === 2);
    expect(states).toEqual([false, true]);
    await settled(bus);
    expect(received).toBeLessThan(400);
    const before = received;
    bus.publish('flood', bytesOf('x'));
    await settled(bus);
    expect(received).toBe(before + 1);
    expect(server.log()).toContain('Slow Consumer');
  });

  test('the bus drops a stalled server, and reconnects when the server resumes', async () => {
    const server = await startServer();
    const bus = await connect(server);
    process.kill(server.pid, 'SIGSTOP');
    try {
      await eventually(() => !bus.connected, 12_000);
      expect(bus.publish('news', bytesOf('x'))).toBe(false);
    } finally {
      process.kill(server.pid, 'SIGCONT');
    }
    await eventually(() => bus.connected);
    await settled(bus);
  });

  test('publishing to a server that reads nothing is rejected at the buffer limit', async () => {
    const server = await startServer();
    const reasons: string[] = [];
    const bus = await connect(server, {
      onDropped: (reason) => reasons.push(reason),
    });
    process.kill(server.pid, 'SIGSTOP');
    let accepted = 0;
    while (accepted < 100 && bus.publish('news', new Uint8Array(500_000))) {
      accepted += 1;
      await new Promise((resolve) => setImmediate(resolve));
    }
    process.kill(server.pid, 'SIGCONT');
    expect(accepted).toBeLessThan(100);
    expect(reasons).toEqual(['outboundFull']);
    await settled(bus);
  });
});

test('a bug in the library causes a warning, and the application keeps running', async () => {
  const server = await startServer();
  const bus = await connect(server);
  const warnings: Error[] = [];
  const warn = (warning: Error) => warnings.push(warning);
  process.on('warning', warn);
  cleanups.push(() => process.off('warning', warn));
  const bug = new Error('a bug in the library');
  bus.subscribe('news', () => {
    throw bug;
  });
  bus.publish('news', bytesOf('x'));
  await eventually(() => warnings.length > 0);
  expect(warnings).toEqual([bug]);
  await settled(bus);
});

test('the next reply subject cannot be guessed from earlier ones', async () => {
  const server = await startServer();
  const [requester, stranger, service] = await Promise.all([1, 2, 3].map(() => connect(server)));
  const replySubjects: string[] = [];
  const request = () =>
    new Promise<string>((resolve) => {
      requester!.request('question', bytesOf(''), { timeoutMs: 5000 }, (outcome) =>
        resolve(outcome.kind === 'reply' ? textOf(outcome.message) : outcome.kind),
      );
    });
  // Reply only after the attacker has written to every subject that a counter would produce.
  service!.subscribe('question', ({ reply }) => {
    const inbox = reply!.slice(0, reply!.lastIndexOf('.'));
    const last = replySubjects.at(-1)?.slice(inbox.length + 1) ?? '0';
    for (let step = 1; step <= 20; step++) {
      const guess = (Number.parseInt(last, 36) + step).toString(36);
      stranger!.publish(`${inbox}.${guess}`, bytesOf('a lie'));
    }
    stranger!.flush();
    replySubjects.push(reply!);
    setTimeout(() => service!.publish(reply!, bytesOf('the truth')), 50);
  });
  service!.flush();
  await settled(service!);
  for (let round = 0; round < 3; round++) expect(await request()).toBe('the truth');
  expect(new Set(replySubjects).size).toBe(3);
  for (const subject of replySubjects) expect(subject.split('.').at(-1)).toMatch(/^[\w-]{36}$/);
});

test("a plain client discovers the services with its library's tools", async () => {
  const server = await startServer();
  const bus = await connect(server);
  bus.serve(serviceAt('door', (request) => request.respond(request.payload)));
  bus.serve(
    serviceAt('other', (request) => request.respondError(503, 'no', bytesOf('{"status":503}'))),
  );
  await settled(bus);
  const bare = await connectBare({ servers: server.url });
  cleanups.push(() => bare.close());
  expect((await bare.request('door', 'hello')).string()).toBe('hello');
  const rejected = await bare.request('other');
  expect(rejected.headers?.get('Nats-Service-Error-Code')).toBe('503');
  const client = bare.services.client();
  const [pings, infos, stats] = [[], [], []] as object[][];
  for await (const ping of await client.ping('cairn')) pings?.push(ping);
  for await (const info of await client.info('cairn')) infos?.push(info);
  for await (const entry of await client.stats('cairn')) stats?.push(entry);
  expect(pings).toHaveLength(2);
  expect(infos).toHaveLength(2);
  expect(stats).toHaveLength(2);
  expect(JSON.stringify(stats)).toContain('"num_errors":1');
});

test('flush sends published messages immediately, not at the end of the turn', async () => {
  const server = await startServer();
  const bus = await connect(server);
  const arrived = new Int32Array(new SharedArrayBuffer(4));
  const worker = rawWorker(
    server.port,
    `socket.on('data', (chunk) => {
       if (!String(chunk).includes('MSG news')) return;
       Atomics.store(workerData, 0, 1);
       Atomics.notify(workerData, 0);
     });
     socket.write('SUB news 1\\r\\nPING\\r\\n');`,
    arrived,
  );
  cleanups.push(() => worker.terminate());
  await new Promise((resolve) => worker.once('message', resolve));
  bus.publish('news', bytesOf('x'));
  // This thread is blocked, so neither a microtask nor a timer of the library can send.
  expect(Atomics.wait(arrived, 0, 0, 100)).toBe('timed-out');
  bus.flush();
  expect(Atomics.wait(arrived, 0, 0, 10_000)).not.toBe('timed-out');
});

/** Publishes from another thread, and sets `done` once the server has processed every message. */
function floodFromElsewhere(port: number, count: number, done: Int32Array): Worker {
  return rawWorker(
    port,
    `const payload = 'x'.repeat(100000);
     for (let n = 0; n < ${count}; n++) socket.write('PUB flood 100000\\r\\n' + payload + '\\r\\n');
     socket.write('PING\\r\\n');
     socket.on('data', (chunk) => {
       if (!String(chunk).includes('PONG')) return;
       Atomics.store(workerData, 0, 1);
       Atomics.notify(workerData, 0);
     });`,
    done,
  );
}

function rawWorker(port: number, script: string, workerData: unknown = null): Worker {
  return new Worker(
    `const { parentPort, workerData } = require('node:worker_threads');
     const socket = require('node:net').connect(${port}, '127.0.0.1', () => {
       socket.write('CONNECT {"verbose":false,"headers":true,"no_responders":true}\\r\\n');
       ${script}
     });
     socket.on('data', (chunk) => {
       if (String(chunk).includes('PONG')) parentPort.postMessage('done');
       if (String(chunk).includes('PING')) socket.write('PONG\\r\\n');
     });`,
    { eval: true, workerData },
  );
}
