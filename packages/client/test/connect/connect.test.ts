import { chmodSync, mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { createConnection } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { createServer } from 'node:tls';
import { makeAuthority } from '@cairn/test/support/authority';
import { listenOnLoopback } from '@cairn/test/support/listen';
import { startNatsServer, type TestNatsServer } from '@cairn/test/support/nats-server';
import { createNkey } from '@cairn/test/support/nkey';
import { findFreePorts } from '@cairn/test/support/ports';
import { clientPermissions } from '@cairn/transport';
import { afterAll, afterEach, beforeAll, describe, expect, test, vi } from 'vitest';
import { localClusterDirectory } from '../../src/connect/local-cluster.ts';
import { findTarget } from '../../src/connect/resolve-target.ts';
import { type Client, type ConnectOptions, connect } from '../../src/index.ts';

const billing = createNkey();
const stranger = createNkey();

let server: TestNatsServer;
let project: string;
let keys: string;
const clients: Client[] = [];

beforeAll(async () => {
  const { publish, subscribe } = clientPermissions('cairn', 'billing');
  const permissions = { publish: { allow: publish }, subscribe: { allow: subscribe } };
  const users = [{ nkey: billing.publicKey, permissions }];
  server = await startNatsServer({ configuration: `authorization: ${JSON.stringify({ users })}` });
  project = mkdtempSync(join(tmpdir(), 'cairn-connect-'));
  keys = join(project, '.cairn', 'keys');
  mkdirSync(keys, { recursive: true });
  const secret = (name: string, text: string) =>
    writeFileSync(join(keys, name), `${text}\n`, { mode: 0o600 });
  secret('billing.nk', billing.seed);
  secret('renamed.nk', billing.seed);
  secret('stranger.nk', stranger.seed);
  const cluster = { nats: server.url, creds: join(keys, 'billing.nk') };
  writeFileSync(join(project, '.cairn', 'cluster.json'), JSON.stringify(cluster));
  vi.stubEnv('CAIRN_DIR', join(project, '.cairn'));
});

afterEach(async () => {
  for (const client of clients.splice(0)) await client.close();
});

afterAll(async () => {
  vi.unstubAllEnvs();
  rmSync(project, { recursive: true });
  await server.stop();
});

async function connected(options?: ConnectOptions): Promise<boolean> {
  const client = await connect(options);
  clients.push(client);
  return client.connected;
}

describe('connect', () => {
  test('finds the local cluster and its login automatically', async () => {
    expect(await connected()).toBe(true);
  });

  test('accepts the path of a seed file, whose name is the user', async () => {
    const credentials = join(keys, 'billing.nk');
    expect(await connected({ servers: server.url, credentials })).toBe(true);
  });

  test.each([
    (url: string) => `${url}.`,
    (url: string) => ` <${url}>. `,
    (url: string) => `"${url}/"`,
  ])('accepts an address with extra characters from copy and paste', async (copied) => {
    expect(await connected({ servers: copied(server.url) })).toBe(true);
  });

  test('starts with the TLS handshake if the server does', async () => {
    const { caFile, certify } = makeAuthority(project);
    const { certFile, keyFile } = certify('server', 'IP:127.0.0.1');
    // This listener does the TLS handshake before the NATS server sends anything.
    const listener = createServer(
      { cert: readFileSync(certFile), key: readFileSync(keyFile) },
      (socket) => {
        const { hostname, port } = new URL(server.url);
        const behind = createConnection({ host: hostname, port: Number(port) });
        socket.pipe(behind);
        behind.on('data', (bytes) => {
          socket.write(`${bytes}`.replace(/^INFO {/, '$&"tls_available":true,'));
        });
        for (const each of [socket, behind]) each.on('error', () => behind.destroy());
      },
    );
    const servers = `nats://127.0.0.1:${await listenOnLoopback(listener)}`;
    const credentials = join(keys, 'billing.nk');
    const tls = { caFile, handshakeFirst: true };
    expect(await connected({ servers, credentials, tls })).toBe(true);
    listener.close();
  });

  test.each<[string, () => ConnectOptions, string, RegExp]>([
    [
      'a login that the server does not know',
      () => ({ credentials: join(keys, 'stranger.nk') }),
      'NOT_AUTHENTICATED',
      /refuses this login\. The login is from \S+stranger\.nk\./,
    ],
    [
      'a user that may not receive replies',
      () => ({ credentials: join(keys, 'renamed.nk') }),
      'NOT_ALLOWED',
      /replies on _INBOX\.renamed\.>\. Specify its NATS user with `user`/,
    ],
    [
      'a user that does not exist',
      () => ({ user: 'nobody' }),
      'CREDENTIALS_INVALID',
      /Add it with "cairn user add nobody"/,
    ],
    [
      'a file that does not exist',
      () => ({ credentials: 'client.nk' }),
      'CREDENTIALS_INVALID',
      /^Cannot read client\.nk: no such file/,
    ],
    [
      'a user name instead of a file',
      () => ({ credentials: 'billing' }),
      'CREDENTIALS_INVALID',
      /^There is no file billing\. To log in as a user .* use `user`\./,
    ],
    [
      'a file that others can read',
      () => {
        const path = join(keys, 'exposed.nk');
        writeFileSync(path, billing.seed);
        chmodSync(path, 0o644);
        return { credentials: path };
      },
      'CREDENTIALS_INVALID',
      /chmod 600/,
    ],
    [
      'a seed instead of a path, without echoing it,',
      () => ({ credentials: billing.seed }),
      'MALFORMED_REQUEST',
      /must be \{ nkeySeed \} for a seed itself/,
    ],
    [
      'the address of an HTTP server',
      () => ({ servers: 'http://127.0.0.1:8081' }),
      'MALFORMED_REQUEST',
      /"http:\/\/127\.0\.0\.1:8081" is not the address of a NATS server/,
    ],
    [
      'an invalid port',
      () => ({ servers: ['nats://127.0.0.1:99999'] }),
      'MALFORMED_REQUEST',
      /is not the address of a NATS server/,
    ],
    [
      'an address without a server',
      () => ({ servers: 'nats://127.0.0.1:1', connectTimeoutMs: 0 }),
      'NO_NATS',
      /no process listens there.* The address is from `servers`\.$/,
    ],
  ])('rejects %s immediately', async (_what, options, code, sentence) => {
    // A client that retried until this timeout would outlast the test.
    const patient = { connectTimeoutMs: 600_000, ...options() };
    const error = await connected(patient).catch((reason: unknown) => reason);
    expect(error).toMatchObject({
      code,
      retryable: code === 'NO_NATS',
      message: expect.stringMatching(sentence),
    });
    expect((error as Error).message).not.toContain(billing.seed);
  });
});

test('waits for a server that starts within five seconds', async () => {
  const { nats: port } = await findFreePorts();
  const attempt = connected({ servers: `nats://127.0.0.1:${port}` });
  const late = await startNatsServer({ port });
  expect(await attempt).toBe(true);
  for (const client of clients.splice(0)) await client.close();
  await late.stop();
});

describe('logins from an older release', () => {
  /**
   * The client permissions of the first release: no user tokens in subjects, and access to every
   * inbox.
   */
  const verbs = ['submit', 'batch', 'fetch', 'deliver', 'transaction', 'info'];
  const publish = ['$SRV.>', ...verbs.flatMap((verb) => [`cairn.*.${verb}`, `cairn.*.${verb}.*`])];
  const older = { publish, subscribe: ['cairn.*.events', '_INBOX.client.>', '_INBOX.>'] };
  const login = { credentials: { nkeySeed: billing.seed } };

  async function withLogin(
    { publish, subscribe }: { publish: readonly string[]; subscribe: readonly string[] },
    work: (servers: string) => Promise<void>,
  ): Promise<void> {
    const permissions = { publish: { allow: publish }, subscribe: { allow: subscribe } };
    const users = [{ nkey: billing.publicKey, permissions }];
    const configuration = `authorization: ${JSON.stringify({ users })}`;
    const server = await startNatsServer({ configuration });
    await work(server.url).finally(() => server.stop());
  }

  test("the cluster's client login works without a user or an inbox prefix", async () => {
    await withLogin(clientPermissions('cairn', 'client'), async (servers) => {
      const client = await connect({ servers, ...login });
      await expect(client.info('mychannel', { timeoutMs: 500 })).rejects.toMatchObject({
        code: 'NO_ANSWER',
      });
      await client.close();
    });
  });

  test('requests omit the user token if the permissions do not include one', async () => {
    await withLogin(older, async (servers) => {
      const client = await connect({ servers, ...login, user: 'client' });
      await expect(client.info('mychannel', { timeoutMs: 500 })).rejects.toMatchObject({
        code: 'NO_ANSWER',
      });
      await client.close();
    });
  });

  test('requests keep the user token if the login is limited to some channels', async () => {
    const access = { maySubmit: false, channels: ['audit'] };
    await withLogin(clientPermissions('cairn', 'billing', access), async (servers) => {
      const client = await connect({ servers, ...login, user: 'billing' });
      await expect(client.info('mychannel')).rejects.toMatchObject({
        message: expect.stringContaining('cairn.mychannel.info.any.billing'),
      });
      await client.close();
    });
  });
});

test('a remote server gets a login from the local cluster only if a user is specified', () => {
  const names = { servers: 'servers', credentials: 'credentials', user: 'user' };
  const directory = join(project, '.cairn');
  const loginOf = (user?: string) =>
    findTarget({ servers: 'nats://elsewhere', directory, user }, {}, names).loginFrom;
  expect([loginOf(), loginOf('billing'), loginOf('nobody')]).toEqual([
    ...[null, join(keys, 'billing.nk'), null],
  ]);
});

test('a local cluster is found from its subdirectories', () => {
  const below = join(project, 'src', 'app');
  mkdirSync(below, { recursive: true });
  expect(localClusterDirectory({}, below)).toBe('../../.cairn');
  expect(localClusterDirectory({}, project)).toBe('./.cairn');
  expect(localClusterDirectory({}, tmpdir())).toBe('./.cairn');
  expect(localClusterDirectory({ CAIRN_DIR: '/elsewhere' }, below)).toBe('/elsewhere');
});
