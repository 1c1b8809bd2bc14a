/** Tests expiry dates, and the messages when an expired certificate breaks the NATS connection. */
import {
  chmodSync,
  closeSync,
  lchownSync,
  mkdirSync,
  mkdtempSync,
  openSync,
  rmSync,
  symlinkSync,
  writeFileSync,
} from 'node:fs';
import { createServer, type Socket } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { listenOnLoopback } from '@cairn/test/support/listen';
import { startNatsServer } from '@cairn/test/support/nats-server';
import { afterAll, beforeAll, expect, onTestFinished, test, vi } from 'vitest';
import {
  certificateFileExpiresMs,
  connectNatsBus,
  credentialsExpireMs,
  probeNatsServer,
  warnOfExpiries,
} from '../../src/index.ts';
import { describeExpired } from '../../src/nats/expiry.ts';
import { eventually } from '../bus/bus-conformance.ts';
import { authorityOfExpired, expiredCertificate, expiredKey } from './expired.ts';
import { selfSignedCertificate, selfSignedKey } from './self-signed.ts';

const DAY_MS = 86_400_000;
const EXPIRED_MS = Date.UTC(2025, 0, 1, 0, 0, 1);
const credentials = { kind: 'none' as const };
let directory: string;

beforeAll(() => {
  directory = mkdtempSync(join(tmpdir(), 'cairn-expiry-'));
});
afterAll(() => rmSync(directory, { recursive: true }));

function fileOf(name: string, ...parts: readonly string[]): string {
  const path = join(directory, name);
  writeFileSync(path, parts.join('\n'));
  return path;
}

const tlsOf = (name: string, certificate: string, key: string): string => {
  const files = {
    cert_file: fileOf(`${name}.pem`, certificate),
    key_file: fileOf(`${name}.key`, key),
  };
  return `tls: ${JSON.stringify(files)}`;
};

test.skipIf(process.platform !== 'linux')(
  'the error for an expired certificate explains when a bind mount still shows the replaced file',
  () => {
    const path = fileOf('mounted.pem', expiredCertificate);
    const expired = (certFile: string) =>
      describeExpired({ credentials, tls: { certFile } }, EXPIRED_MS);
    expect(expired(path)).toMatch(/expired on 2025-01-01: renew it\.$/);
    // An open file always refers to the old content, like a bind-mounted file.
    const file = openSync(path, 'r');
    rmSync(path);
    expect(expired(`/proc/self/fd/${file}`)).toMatch(/only the old file is mounted here/);
    closeSync(file);
  },
);

test('a certificate file expires with its earliest certificate, and an unreadable file never expires', () => {
  const both = fileOf('both.pem', selfSignedCertificate, expiredCertificate);
  expect(certificateFileExpiresMs(both)).toBe(EXPIRED_MS);
  expect(certificateFileExpiresMs(join(directory, 'none.pem'))).toBe(Number.POSITIVE_INFINITY);
});

test('an expiry within two weeks is reported once a day, and a later one is not reported', () => {
  vi.useFakeTimers({ now: EXPIRED_MS - 20 * DAY_MS });
  onTestFinished(() => void vi.useRealTimers());
  const said: string[] = [];
  const remedy = 'Renew it.';
  const endings = [
    { what: 'The certificate', expiresMs: EXPIRED_MS, remedy },
    { what: 'The login', expiresMs: Number.POSITIVE_INFINITY, remedy },
  ];
  warnOfExpiries(
    () => endings,
    (sentence) => said.push(sentence),
  );
  vi.advanceTimersByTime(5 * DAY_MS);
  expect(said).toEqual([]);
  vi.advanceTimersByTime(4 * DAY_MS);
  const soon = 'The certificate can be used for new connections until 2025-01-01. Renew it.';
  expect(new Set(said)).toEqual(new Set([soon]));
  expect(said.length).toBeLessThanOrEqual(4);
  vi.advanceTimersByTime(12 * DAY_MS);
  expect(said.at(-1)).toBe('The certificate expired on 2025-01-01. Renew it.');
});

test('a token expires like a credentials file', () => {
  const claims = Buffer.from(JSON.stringify({ exp: 1_900_000_000 })).toString('base64url');
  const jwt = `e30.${claims}.c2ln`;
  expect(credentialsExpireMs({ kind: 'jwt', jwt })).toBe(1_900_000_000_000);
});

test("a server's certificate can be read without logging in, and a server without TLS has none", async () => {
  const server = await startNatsServer({
    configuration: tlsOf('old', expiredCertificate, expiredKey),
  });
  const bare = await startNatsServer();
  try {
    expect((await probeNatsServer(server.url)).certificate).toEqual({
      name: 'expired',
      expiresMs: EXPIRED_MS,
    });
    expect(await probeNatsServer(bare.url)).toEqual({
      greeting: expect.stringMatching(/^INFO \{/),
      certificate: null,
    });
  } finally {
    await Promise.all([server.stop(), bare.stop()]);
  }
});

test('the log reports a lost connection, then the reason why reconnecting fails, and then the recovery', async () => {
  const good = tlsOf('good', selfSignedCertificate, selfSignedKey);
  let server = await startNatsServer({ configuration: good });
  const { port } = server;
  const caFile = fileOf('ca.pem', selfSignedCertificate, authorityOfExpired);
  const said: (string | null)[] = [];
  const bus = await connectNatsBus({
    servers: [`tls://localhost:${port}`],
    credentials,
    name: 'test',
    tls: { caFile },
    onConnection: (problem) => said.push(problem),
  });
  try {
    await server.stop();
    server = await startNatsServer({
      port,
      configuration: tlsOf('old', expiredCertificate, expiredKey),
    });
    await eventually(() => said.some((text) => text?.includes('certificate has expired')), 10_000);
    expect(said[0]).toBe('The connection to NATS is lost.');
    await server.stop();
    server = await startNatsServer({ port, configuration: good });
    await eventually(() => said.at(-1) === null, 10_000);
  } finally {
    await bus.close();
    await server.stop();
  }
  expect(said.at(-1), 'closing is no loss').toBeNull();
});

test.runIf(process.getuid?.() === 0)(
  "root reads no certificate through another user's link, even when it reconnects",
  async () => {
    const configuration = tlsOf('good', selfSignedCertificate, selfSignedKey);
    let server = await startNatsServer({ configuration });
    onTestFinished(() => server.stop());
    const { port } = server;
    mkdirSync(join(directory, 'shared'));
    chmodSync(join(directory, 'shared'), 0o777);
    const caFile = join(directory, 'shared/ca.pem');
    symlinkSync(join(directory, 'good.pem'), caFile);
    const problems: (string | null)[] = [];
    const connect = () =>
      connectNatsBus({
        servers: [`tls://localhost:${port}`],
        credentials,
        name: 'test',
        tls: { caFile },
        onConnection: (problem) => problems.push(problem),
      });
    const bus = await connect();
    onTestFinished(() => bus.close());
    lchownSync(caFile, 65_534, 65_534);
    await expect(connect()).rejects.toThrow('root does not follow it');
    await server.stop();
    server = await startNatsServer({ port, configuration });
    await eventually(() => problems.some((text) => text?.includes('does not follow it')), 10_000);
  },
);

test('a server that offers TLS but stalls or aborts the handshake can be probed safely', async () => {
  for (const act of [(socket: Socket) => void socket.destroy(), () => {}]) {
    const server = createServer((socket) => {
      socket.on('error', () => {}).write('INFO {"tls_required":true}\r\n');
      socket.once('data', () => act(socket));
    });
    const port = await listenOnLoopback(server);
    expect((await probeNatsServer(`127.0.0.1:${port}`)).certificate).toBeNull();
    server.close();
  }
  // An unhandled error would stop the process at this point.
  await new Promise((resolve) => setTimeout(resolve, 50));
});
