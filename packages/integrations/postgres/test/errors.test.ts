/** An unusable database: the cause is reported, and a running connector waits for it to recover. */
import { readFileSync } from 'node:fs';
import { type AddressInfo, createServer, type Server, type Socket } from 'node:net';
import { TLSSocket } from 'node:tls';
import { makeAuthority } from '@cairn/test/support/authority';
import { makeGuardedDirectory } from '@cairn/test/support/guarded-directory';
import { listenDuringTest } from '@cairn/test/support/listen';
import { expect, onTestFinished, test } from 'vitest';
import { Database } from '../src/database.ts';
import { isTransient, toPostgresError } from '../src/errors.ts';
import { checkSchemaName } from '../src/schema.ts';

/** Replies to the first message of the PostgreSQL protocol, which requests TLS. */
async function serverThat(response: (socket: Socket) => void): Promise<number> {
  const server: Server = createServer((socket) => {
    socket.on('error', () => {}).once('data', () => response(socket));
  });
  return listenDuringTest(server);
}

async function errorAt(port: number, options = ''): Promise<unknown> {
  const database = new Database(
    `postgres://shop@localhost:${port}/shop?sslmode=verify-full${options}`,
    'cairn',
  );
  onTestFinished(() => database.close());
  return await database.query('SELECT 1').catch((error: unknown) => error);
}

const secure = (socket: Socket): void => {
  const directory = makeGuardedDirectory('cairn-postgres-');
  onTestFinished(() => directory.remove());
  const files = makeAuthority(directory.path).certify('database', 'DNS:localhost');
  const [cert, key] = [files.certFile, files.keyFile].map((path) => readFileSync(path));
  socket.write('S');
  new TLSSocket(socket, { isServer: true, cert, key }).on('error', () => {});
};

test.each([
  [
    'with a certificate that nobody trusts',
    secure,
    /certificate is not trusted: .*sslrootcert=FILE/,
  ],
  ['without TLS', (socket: Socket) => void socket.write('N'), /the server does not speak TLS\.$/],
  ['that ends each connection', (socket: Socket) => void socket.destroy(), /connection/],
])('the error states the cause for a server %s', async (_, response, cause) => {
  const error = await errorAt(await serverThat(response));
  expect(isTransient(error)).toBe(true);
  expect(toPostgresError(error)).toMatchObject({
    code: 'DATABASE_UNREACHABLE',
    exitCode: 4,
    message: expect.stringMatching(cause),
  });
});

test('the error states the cause if a server with two addresses is down', async () => {
  const free = await new Promise<number>((resolve) => {
    const other = createServer().listen(0, '127.0.0.1', () => {
      const { port: found } = other.address() as AddressInfo;
      other.close(() => resolve(found));
    });
  });
  const error = await errorAt(free);
  expect(isTransient(error)).toBe(true);
  expect(toPostgresError(error)).toMatchObject({
    message: expect.stringContaining('no process listens'),
  });
});

test('a very long connect_timeout does not expire immediately', async () => {
  const port = await serverThat((socket) => void setTimeout(() => socket.write('N'), 50));
  expect(toPostgresError(await errorAt(port, '&connect_timeout=99999999'))).toMatchObject({
    message: expect.stringContaining('does not speak TLS'),
  });
});

test('the error for a schema name states the rule that the name breaks', () => {
  expect(() => checkSchemaName('pg_ledger')).toThrow('with pg_');
  expect(() => checkSchemaName('a'.repeat(64))).toThrow('up to 63');
});

test('a bug in this program is not reported as a database error', () => {
  const error = new TypeError('undefined is not a function');
  expect([isTransient(error), toPostgresError(error)]).toEqual([false, error]);
});
