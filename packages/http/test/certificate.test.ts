/** HTTPS listeners: certificate files as people save them, renewal, and connection tracking. */
import { generateKeyPairSync, X509Certificate } from 'node:crypto';
import { once } from 'node:events';
import { readFileSync, rmSync, writeFileSync } from 'node:fs';
import { get } from 'node:https';
import { connect } from 'node:net';
import { join } from 'node:path';
import { connect as connectTls } from 'node:tls';
import { makeAuthority } from '@cairn/test/support/authority';
import { temporaryFolder } from '@cairn/test/support/folder';
import { afterAll, afterEach, describe, expect, onTestFinished, test, vi } from 'vitest';
import { AllowedHosts, Certificate, type ServerOptions, startServer } from '../src/index.ts';

const folder = temporaryFolder(afterAll);
const authority = makeAuthority(folder);
const ca = readFileSync(authority.caFile, 'utf8');
const issue = (name: string, days: number) => {
  const { certFile, keyFile } = authority.certify(name, 'IP:127.0.0.1', days);
  return { cert: readFileSync(certFile, 'utf8'), key: readFileSync(keyFile, 'utf8') };
};
const [first, second] = [issue('first', 30), issue('second', 60)];
const files = { certFile: join(folder, 'tls.crt'), keyFile: join(folder, 'tls.key') };

function save({ cert, key }: { cert: string | Buffer; key: string | Buffer }): void {
  writeFileSync(files.certFile, cert);
  writeFileSync(files.keyFile, key);
}

afterEach(() => void vi.useRealTimers());

describe('certificate files', () => {
  test.each<[string, (text: string) => string | Buffer]>([
    [
      'Windows line endings and a byte order mark',
      (text) => `\ufeff${text.replaceAll('\n', '\r\n')}`,
    ],
    ['UTF-16', (text) => Buffer.from(`\ufeff${text}`, 'utf16le')],
    ['indented lines', (text) => text.replace(/^/gm, '    ')],
    ['blank lines', (text) => text.replaceAll('\n', '\n\n')],
    ['everything on one line', (text) => text.replaceAll('\n', ' ')],
    ['no line break between blocks', (text) => text.replaceAll('-\n-', '--').trim()],
    ['the attributes of "openssl pkcs12"', (text) => `Bag Attributes\n  localKeyID: 01\n${text}`],
    ['the key and the chain in one file', () => first.key + first.cert + ca],
  ])('are read with %s', (_, change) => {
    save({ cert: change(first.cert + ca), key: change(first.key) });
    expect(new Certificate(files).pair).toEqual({ cert: first.cert + ca, key: first.key });
  });

  const pkcs8 = { type: 'pkcs8', format: 'pem' } as const;
  const { privateKey } = generateKeyPairSync('ed25519');
  const encrypted = privateKey.export({ ...pkcs8, cipher: 'aes-128-cbc', passphrase: 'secret' });

  test.each([
    ['an empty certificate', { cert: '' }, /tls.crt.*no PEM block/],
    ['swapped files', { cert: first.key, key: first.cert }, /tls.crt.*no PEM block/],
    ['another key', { key: second.key }, /does not belong/],
    ['a key of another type', { key: privateKey.export(pkcs8) }, /does not belong/],
    ['an encrypted key', { key: encrypted }, /tls.key.*passphrase/],
    ['a reversed chain', { cert: ca + first.cert }, /must come first/],
    ['the chain of another certificate', { cert: first.cert + second.cert }, /issued the server/],
    ['a truncated chain', { cert: first.cert + ca.slice(0, 200) }, /incomplete/],
    ['DER', { cert: new X509Certificate(first.cert).raw }, /Convert a DER/],
  ])('are rejected with %s', (_, change, message) => {
    save({ ...first, ...change });
    expect(() => new Certificate(files)).toThrow(message);
  });

  test('are not replaced by a renewal that omits the intermediate certificate', () => {
    const intermediate = makeAuthority(folder, 'intermediate', authority);
    const certify = (name: string, chain: string) => {
      const { certFile, keyFile } = intermediate.certify(name, 'IP:127.0.0.1');
      save({ cert: readFileSync(certFile, 'utf8') + chain, key: readFileSync(keyFile) });
    };
    certify('complete', readFileSync(intermediate.caFile, 'utf8'));
    const certificate = new Certificate(files);
    const before = certificate.pair;
    certify('alone', '');
    vi.useFakeTimers();
    const rejected = vi.fn();
    certificate.watch({ renewed: () => {}, rejected });
    vi.advanceTimersByTime(10_000);
    expect(rejected).toHaveBeenCalledWith(expect.stringContaining('lacks the intermediate'));
    expect(certificate.pair).toEqual(before);
  });

  test('replace the pair only when they are valid, and each problem is reported once', () => {
    vi.useFakeTimers();
    save(second);
    const certificate = new Certificate(files);
    const events: string[] = [];
    certificate.watch({
      renewed: () => events.push('renewed'),
      rejected: (reason) => events.push(reason),
    });
    const eventsAfter = (change: () => void) => {
      change();
      vi.advanceTimersByTime(30_000);
      return events.splice(0).join('\n');
    };
    expect(eventsAfter(() => {})).toBe('');
    expect(eventsAfter(() => save({ ...second, cert: first.cert }))).toMatch(/^.*not belong.*$/);
    expect(eventsAfter(() => rmSync(files.certFile))).toMatch(/^.*tls.crt.*$/);
    const nowMs = Date.now();
    for (const days of [-1, 31]) {
      vi.setSystemTime(nowMs + days * 86_400_000);
      eventsAfter(() => save(second));
      expect(eventsAfter(() => save(first))).toMatch(/is valid only from/);
    }
    expect(certificate.pair).toEqual(second);
    expect(eventsAfter(() => vi.setSystemTime(nowMs))).toBe('renewed');
    expect(certificate.expiresMs).toBe(Date.parse(new X509Certificate(first.cert).validTo));
  });
});

describe('an HTTPS listener', () => {
  async function serve(options: Partial<ServerOptions> = {}) {
    save(first);
    const listener = { host: '127.0.0.1', port: 0, setting: '', hosts: new AllowedHosts([]) };
    const server = await startServer(
      { fetch: () => new Response('hello') },
      { ...listener, certificate: new Certificate(files), ...options },
    );
    onTestFinished(() => server.close());
    const address = { host: '127.0.0.1', port: server.port };
    const statusOf = (headers = {}) =>
      new Promise((resolve, reject) => {
        const options = { ...address, ca, headers, servername: '', agent: false };
        get(options, (response) => resolve(response.resume().statusCode)).on('error', reject);
      });
    const open = async () => {
      const socket = connect(address).resume();
      const closed = new Promise((resolve) => socket.on('error', () => {}).on('close', resolve));
      await once(socket, 'connect');
      return { socket, closed };
    };
    return { server, address, statusOf, open };
  }

  test('checks the host, reports early rejections, and survives plain HTTP', async () => {
    const statuses: number[] = [];
    const { statusOf, open } = await serve({ onRejected: ({ status }) => statuses.push(status) });
    const plain = await open();
    plain.socket.write('GET / HTTP/1.1\r\nHost: localhost\r\n\r\n');
    await plain.closed;
    expect(await statusOf()).toBe(200);
    expect(await statusOf({ Host: 'other.example' })).toBe(421);
    expect(await statusOf({ Authorization: 'x'.repeat(17_000) })).toBe(431);
    expect(statuses).toEqual([421, 431]);
  });

  test('counts a connection before its handshake', async () => {
    const callerLimits = { connections: 2, requests: 10, memoryBytes: 1e6 };
    const { statusOf, open } = await serve({ callerLimits });
    await open();
    await expect(statusOf()).rejects.toThrow();
  });

  test('closes a connection whose handshake stalls', async () => {
    const { open } = await serve({ headersTimeoutMs: 50 });
    const { socket, closed } = await open();
    socket.write(Buffer.of(0x16, 3, 1));
    await closed;
    expect(socket.bytesRead).toBe(0);
  });

  test('does not wait for unused connections at shutdown', async () => {
    const { server, address, open } = await serve({ headersTimeoutMs: 3_600_000 });
    const stalled = await open();
    stalled.socket.write(Buffer.of(0x16, 3, 1));
    const unused = connectTls({ ...address, ca }).on('error', () => {});
    await once(unused.resume(), 'session');
    // The deadline that closes all connections never fires.
    vi.useFakeTimers({ toFake: ['setTimeout'] });
    await Promise.all([server.close(), stalled.closed]);
    expect(stalled.socket.destroyed).toBe(true);
  });
});
