import { createSocket } from 'node:dgram';
import dns from 'node:dns';
import { once } from 'node:events';
import { readFileSync } from 'node:fs';
import { type AddressInfo, createServer, type Socket } from 'node:net';
import { createServer as createTlsServer } from 'node:tls';
import { makeAuthority } from '@cairn/test/support/authority';
import { temporaryFolder } from '@cairn/test/support/folder';
import { listenDuringTest } from '@cairn/test/support/listen';
import { startNatsServer } from '@cairn/test/support/nats-server';
import { findFreePorts, freePorts } from '@cairn/test/support/ports';
import { startTcpProxy } from '@cairn/test/support/tcp-proxy';
import { until } from '@cairn/test/support/until';
import { connect as connectBare } from 'nats';
import { expect, onTestFinished, test, vi } from 'vitest';
import { type Bus, connectNatsBus, type NatsBusOptions, probeNatsServer } from '../../src/index.ts';
import { bytesOf, settled } from '../bus/bus-conformance.ts';

async function connect(servers: string[], options: Partial<NatsBusOptions> = {}): Promise<Bus> {
  const credentials = { kind: 'none' } as const;
  const bus = await connectNatsBus({ servers, credentials, name: 'test', ...options });
  onTestFinished(() => bus.close());
  return bus;
}

async function startServer(configuration = '') {
  const server = await startNatsServer({ configuration });
  onTestFinished(() => server.stop());
  return server;
}

/** Starts a mock server on loopback, and returns its port. */
async function listen(server: ReturnType<typeof createServer>): Promise<number> {
  server.on('connection', (socket) => socket.on('error', () => {}));
  return listenDuringTest(server);
}

const createAuthority = () => makeAuthority(temporaryFolder());

test('a name in /etc/hosts does not depend on DNS', async () => {
  const { port } = await startServer();
  const silent = createSocket('udp4');
  await once(silent.bind(0, '127.0.0.1'), 'listening');
  const usual = dns.getServers();
  dns.setServers([`127.0.0.1:${silent.address().port}`]);
  onTestFinished(() => {
    silent.close();
    dns.setServers(usual);
  });
  const queried = once(silent, 'message').then(() => 'queried DNS');
  const connected = connect([`nats://localhost:${port}`]).then(() => 'connected');
  expect(await Promise.race([queried, connected])).toBe('connected');
});

test('a name lookup is allowed to take longer than a connection attempt', async () => {
  const { port } = await startServer();
  const lookupMs = 2_200;
  vi.spyOn(dns, 'lookup').mockImplementation((...parameters: unknown[]) => {
    const done = parameters.at(-1) as (error: null, addresses: dns.LookupAddress[]) => void;
    setTimeout(done, lookupMs, null, [{ address: '127.0.0.1', family: 4 }]);
  });
  onTestFinished(() => void vi.restoreAllMocks());
  const [bus, look] = await Promise.all([
    connect([`nats://slow.test:${port}`]),
    probeNatsServer(`nats://also-slow.test:${port}`),
  ]);
  expect(bus.connected).toBe(true);
  expect(look.greeting).toMatch(/^INFO /);
});

// OpenSSL sends the same alerts as current Go: "certificate required" and "handshake failure".
test.for(['TLSv1.3', 'TLSv1.2'] as const)(
  'a missing client certificate is reported if the server supports only %s',
  async (version) => {
    const { caFile, certify } = createAuthority();
    const { certFile, keyFile } = certify('nats', 'IP:127.0.0.1');
    const server = createTlsServer({
      cert: readFileSync(certFile),
      key: readFileSync(keyFile),
      ca: readFileSync(caFile),
      requestCert: true,
      minVersion: version,
      maxVersion: version,
    });
    const port = await listen(
      createServer((socket) => {
        socket.write('INFO {"proto":1,"max_payload":1048576,"tls_required":true}\r\n');
        server.emit('connection', socket);
      }),
    );
    await expect(connect([`127.0.0.1:${port}`], { tls: { caFile } })).rejects.toMatchObject({
      code: 'NOT_AUTHENTICATED',
      message: expect.stringContaining('requires a client certificate'),
    });
  },
);

test('a probe completes its TLS handshake, so that the server logs no error', async () => {
  const { certFile, keyFile } = createAuthority().certify('nats', 'IP:127.0.0.1');
  const tls = JSON.stringify({ cert_file: certFile, key_file: keyFile, timeout: 30 });
  const server = await startServer(`debug: true\ntls: ${tls}`);
  const probes = 5;
  for (let probe = 0; probe < probes; probe++) await probeNatsServer(server.url);
  const closed = () => server.log().match(/connection closed/gi)?.length;
  await until('the server has closed the connections', () => closed() === probes);
  expect(server.log()).not.toContain('[ERR]');
});

test('the TLS handshake names the host', async () => {
  const names: string[] = [];
  const port = await listen(
    createTlsServer({
      SNICallback: (name, done) => {
        names.push(name);
        done(new Error('no certificate'));
      },
    }),
  );
  const options = { tls: { handshakeFirst: true }, connectTimeoutMs: 1 };
  await expect(connect([`localhost:${port}`], options)).rejects.toThrow();
  expect(names[0]).toBe('localhost');
});

test.concurrent.for([false, true])(
  'an attempt that times out closes its socket (handshakeFirst: %s)',
  async (handshakeFirst, { expect }) => {
    const sockets: Socket[] = [];
    const frozen = createServer((socket) => sockets.push(socket.on('error', () => {}).resume()));
    await once(frozen.listen(0, '127.0.0.1'), 'listening');
    const abort = new AbortController();
    const failed = connectNatsBus({
      servers: [`127.0.0.1:${(frozen.address() as AddressInfo).port}`],
      credentials: { kind: 'none' },
      name: 'test',
      tls: { handshakeFirst },
      signal: abort.signal,
    }).catch((error: unknown) => error);
    try {
      await until('the second attempt starts', () => sockets.length > 1);
      await until('the first socket is closed', () => sockets[0]!.destroyed, 5_000);
    } finally {
      abort.abort();
      frozen.close();
      for (const socket of sockets) socket.destroy();
    }
    expect(await failed).toMatchObject({ code: 'NO_NATS' });
  },
);

test('a reset between the greeting and the TLS handshake is a failed attempt, not a crash', async () => {
  const greeting = 'INFO {"proto":1,"max_payload":1048576,"tls_required":true}\r\n';
  let attempts = 0;
  const port = await listen(
    createServer((socket) => {
      attempts += 1;
      socket.write(greeting);
      // The client reads the greeting in the next turn of the event loop, and then the CA file.
      setImmediate(() => setImmediate(() => socket.resetAndDestroy()));
    }),
  );
  const options = { tls: { caFile: createAuthority().caFile }, connectTimeoutMs: 500 };
  await expect(connect([`127.0.0.1:${port}`], options)).rejects.toMatchObject({ code: 'NO_NATS' });
  expect(attempts).toBeGreaterThan(0);
});

test("the application's own connections keep the library's behavior", async () => {
  const { url } = await startServer();
  await connect([url]);
  const bare = await connectBare({ servers: url });
  onTestFinished(() => bare.close());
  expect(Object.keys(Object(bare).protocol.transport)).not.toContain('dial');
});

/** The grace period is longer than any wait here, so the server never closes a connection. */
const lameDuck = 'lame_duck_grace_period: "100s"\nlame_duck_duration: "120s"';

const request = (bus: Bus, subject: string) =>
  new Promise<string>((resolve) => {
    bus.request(subject, bytesOf(''), { timeoutMs: 200 }, ({ kind }) => resolve(kind));
  });

test('lame duck mode moves the connection, and its subscriptions never disappear', async () => {
  const { nats: routePort } = await findFreePorts();
  const route = `routes: ["nats://127.0.0.1:${routePort}"]`;
  const first = await startServer(
    `${lameDuck}\ncluster { name: a, listen: "127.0.0.1:${routePort}" }`,
  );
  const second = await startServer(`cluster { name: a, listen: "127.0.0.1:-1", ${route} }`);
  const [service, client] = [await connect([first.url]), await connect([second.url])];
  service.subscribe('ping', ({ reply }) => service.publish(reply!, bytesOf('pong')));
  await until('the servers have a route', async () => (await request(client, 'ping')) === 'reply');
  const states: boolean[] = [];
  service.onConnectionChange((connected) => states.push(connected));

  const outcomes: Promise<string>[] = [];
  const pinging = setInterval(() => outcomes.push(request(client, 'ping')), 1);
  onTestFinished(() => clearInterval(pinging));
  process.kill(first.pid, 'SIGUSR2');
  await until('the connection has moved', () => states.length === 2);
  clearInterval(pinging);
  expect(states).toEqual([false, true]);
  expect(await Promise.all(outcomes)).not.toContain('noResponders');

  await first.stop();
  await until('the service replies', async () => (await request(client, 'ping')) === 'reply');
  expect(states).toEqual([false, true]);
});

test('lame duck mode does not end the connection if no other server responds', async () => {
  const [server, stopped] = [await startServer(lameDuck), await startServer()];
  await stopped.stop();
  const bus = await connect([server.url, stopped.url]);
  const states: boolean[] = [];
  bus.onConnectionChange((connected) => states.push(connected));
  process.kill(server.pid, 'SIGUSR2');
  await until('the server is a lame duck', () => server.log().includes('Entering lame duck mode'));
  for (let round = 0; round < 50; round++) await settled(bus);
  expect(states).toEqual([]);
});

test('a listed server that was down at startup is used later', async () => {
  const { nats: port } = await findFreePorts();
  const first = await startServer();
  const bus = await connect([`nats://127.0.0.1:${port}`, first.url], { keepsOrder: true });
  const late = await startNatsServer({ port });
  onTestFinished(() => late.stop());
  await first.stop();
  await expect.poll(() => bus.server?.address).toBe(`127.0.0.1:${port}`);
});

test('the first reconnect tries another server before the one that failed', async () => {
  const [first, second] = await Promise.all([startServer(), startServer()]);
  const problems: (string | null)[] = [];
  const onConnection = (problem: string | null) => void problems.push(problem);
  await connect([first.url, second.url], { keepsOrder: true, onConnection });
  // The library skips a server that it has only just dialed.
  const dialedAtMs = Date.now();
  await until('the reconnect delay has passed', () => Date.now() > dialedAtMs + 300);
  await first.stop();
  await expect.poll(() => problems).toEqual(['The connection to NATS is lost.', null]);
});

test('a discovered server can be probed and used over TLS after its route is lost', async () => {
  const authority = createAuthority();
  const { certFile, keyFile } = authority.certify('nats', 'DNS:localhost');
  const [routePort, otherRoutePort] = await freePorts(2);
  const route = await startTcpProxy(() => routePort!);
  onTestFinished(() => route.close());
  const settings = (name: string, port: number, routes: string) => `
    server_name: ${name}
    tls { cert_file: "${certFile}", key_file: "${keyFile}" }
    cluster { name: test, listen: "127.0.0.1:${port}", routes: [${routes}] }`;
  const first = await startServer(settings('first', routePort!, ''));
  const routes = `"nats://127.0.0.1:${route.port}"`;
  const second = await startServer(settings('second', otherRoutePort!, routes));
  const tls = { caFile: authority.caFile };
  const bus = await connect([`tls://localhost:${first.port}`], { tls, mayRoam: true });
  const [pool, address] = [bus.roaming!, `127.0.0.1:${second.port}`];
  await expect.poll(() => pool.addresses).toContain(address);
  route.close();
  await until('the route has closed', () => first.log().includes('Router connection closed'));
  expect(await pool.probe(address, async (probe) => probe.server?.name)).toBe('second');
  expect(bus.server?.name).toBe('first');
  await pool.moveTo(address);
  await expect.poll(() => bus.server?.name).toBe('second');
});

test('the only address of a cluster is probed, because it may be a load balancer', async () => {
  const settings = (name: string, routes: string, port?: number) => `
    server_name: ${name}
    cluster { name: test, listen: "127.0.0.1:${port}", routes: [${routes}], no_advertise: true }`;
  const [routePort, otherRoutePort] = await freePorts(2);
  const first = await startServer(settings('first', '', routePort));
  const routes = `"nats://127.0.0.1:${routePort}"`;
  const second = await startServer(settings('second', routes, otherRoutePort));
  let target = first;
  const balancer = await startTcpProxy(() => target.port);
  onTestFinished(() => balancer.close());
  const address = `127.0.0.1:${balancer.port}`;
  const bus = await connect([`nats://${address}`], { mayRoam: true });
  const pool = bus.roaming!;
  expect(pool.addresses).toEqual([address]);
  await pool.moveTo(address);
  await expect.poll(() => bus.server).toMatchObject({ name: 'first', address });
  target = second;
  expect(await pool.probe(address, async (probe) => probe.server?.name)).toBe('second');
  await pool.moveTo(address);
  await expect.poll(() => bus.server).toMatchObject({ name: 'second', address });

  const alone = await connect([(await startServer()).url], { mayRoam: true });
  expect(alone.roaming!.addresses).toEqual([]);
});
