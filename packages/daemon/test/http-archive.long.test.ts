/** Reads archives from local web servers, including ones that misbehave. */

import { chmodSync, existsSync, mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { createServer, type IncomingMessage, type Server, type ServerResponse } from 'node:http';
import { createServer as createSecureServer } from 'node:https';
import type { AddressInfo } from 'node:net';
import { join } from 'node:path';
import type { ArchiveResponse } from '@cairn/orderer/ports';
import type { Cause } from '@cairn/platform';
import { makeAuthority } from '@cairn/test/support/authority';
import { makeGuardedDirectory } from '@cairn/test/support/guarded-directory';
import { startGuarded } from '@cairn/test/support/guarded-process';
import { listenOnLoopback } from '@cairn/test/support/listen';
import { hasProgram } from '@cairn/test/support/programs';
import { startProxyProcess } from '@cairn/test/support/tcp-proxy-process';
import { until } from '@cairn/test/support/until';
import { afterEach, beforeEach, describe, expect, onTestFinished, test } from 'vitest';
import { HttpArchive } from '../src/http-archive.ts';

const FILE = Uint8Array.from({ length: 100_000 }, (_, at) => at % 251);

let server: Server;
let requested: IncomingMessage[];
let reply: (request: IncomingMessage, response: ServerResponse) => void;
let archive: HttpArchive;

beforeEach(async () => {
  // A reader remembers each address, and the next server may get the same port.
  archive = new HttpArchive();
  requested = [];
  reply = respondWithRange;
  server = createServer((request, response) => {
    requested.push(request);
    reply(request, response);
  });
  await new Promise<void>((resolve) => server.listen(0, '127.0.0.1', resolve));
});
afterEach(() => {
  server.closeAllConnections();
  server.close();
});

function respondWithRange(request: IncomingMessage, response: ServerResponse): void {
  const [, from = '', to = ''] = /^bytes=(\d+)-(\d+)$/.exec(request.headers.range ?? '') ?? [];
  const bytes = FILE.subarray(Number(from), Number(to) + 1);
  if (bytes.length === 0) return void response.writeHead(416).end();
  const range = `bytes ${from}-${Number(from) + bytes.length - 1}/${FILE.length}`;
  response.writeHead(206, { 'content-range': range, 'content-length': bytes.length }).end(bytes);
}

function read(from: number, to: number, nonce: string | null = null): Promise<ArchiveResponse> {
  const { port } = server.address() as AddressInfo;
  const address = `http://127.0.0.1:${port}/archives/`;
  return new Promise((resolve) =>
    archive.read({ address, path: 'id/blocks/000', from, to, nonce }, resolve),
  );
}

describe('a range of a file', () => {
  test('is read with a request that reveals nothing but the range', async () => {
    expect(await read(10, 90_000)).toEqual(FILE.subarray(10, 90_000));
    expect(requested[0]!.url).toBe('/archives/id/blocks/000');
    expect(Object.keys(requested[0]!.headers).sort()).toEqual([
      'accept-encoding',
      'connection',
      'host',
      'range',
    ]);
    await read(0, 1, '0af3');
    expect(requested[1]!.url).toBe('/archives/id/blocks/000?x-cairn-question=0af3');
    expect(requested[1]!.headers['cache-control']).toBe('no-cache');
    expect(requested[1]!.socket).toBe(requested[0]!.socket);
  });

  test('is truncated if the file ends before the range does', async () => {
    expect(await read(99_990, 200_000)).toEqual(FILE.subarray(99_990));
    expect(await read(100_000, 200_000)).toEqual(new Uint8Array(0));
  });

  test('is also read from a server that ignores ranges, if the range starts at byte 0', async () => {
    reply = (_, response) => response.end(FILE);
    expect(await read(0, 1_024)).toEqual(FILE.subarray(0, 1_024));
    expect(await read(0, 200_000)).toEqual(FILE);
    expect(await read(1, 1_024)).toMatchObject({ cause: 'noRanges' });
  });

  test('is retried if the connection was closed just before it was used', async () => {
    await read(0, 1);
    reply = (request, response) => {
      reply = respondWithRange;
      if (request.socket === requested[0]!.socket) request.socket.destroy();
      else respondWithRange(request, response);
    };
    expect(await read(0, 10)).toEqual(FILE.subarray(0, 10));
  });
});

const hasNginx = hasProgram('nginx');

test.skipIf(!hasNginx)(
  'nginx serves ranges without any configuration except the directory',
  async () => {
    const folder = makeGuardedDirectory('cairn-nginx-');
    onTestFinished(() => folder.remove());
    const { port } = server.address() as AddressInfo;
    await new Promise((resolve) => server.close(resolve));
    const at = (...names: string[]) => join(folder.path, ...names);
    mkdirSync(at('archives', 'id', 'blocks'), { recursive: true });
    writeFileSync(at('archives', 'id', 'blocks', '000'), FILE);
    // When root starts nginx, it reads files as another user.
    chmodSync(folder.path, 0o755);
    const http = `access_log off; server { listen 127.0.0.1:${port}; root ${folder.path};
    add_header X-Cairn-Question "?$args"; }`;
    const main = `daemon off; pid ${at('pid')}; error_log ${at('log')};`;
    writeFileSync(at('nginx.conf'), `${main} events {} http { ${http} }`);
    const nginx = await startGuarded({
      command: 'nginx',
      parameters: ['-p', folder.path, '-c', at('nginx.conf')],
      outputFile: at('output'),
    });
    onTestFinished(async () => {
      nginx.signal('SIGTERM');
      await nginx.ended;
    });
    // nginx writes this file once it listens.
    await until('nginx listens', () => existsSync(at('pid')));
    const read = (path: string, from: number, to: number): Promise<ArchiveResponse> =>
      new Promise((resolve) => {
        const address = `http://127.0.0.1:${port}/archives`;
        archive.read({ address, path, from, to, nonce: '0af3' }, resolve);
      });
    expect(await read('id/blocks/000', 1_024, 90_000)).toEqual(FILE.subarray(1_024, 90_000));
    expect(await read('id/blocks/000', 90_000, 200_000)).toEqual(FILE.subarray(90_000));
    expect(await read('id/blocks/000', 100_000, 200_000)).toEqual(new Uint8Array(0));
    expect(await read('id/blocks/001', 0, 1)).toMatchObject({ cause: 'missing' });
    const { headers } = await fetch(`http://127.0.0.1:${port}/archives/id/blocks/000`);
    expect(headers.get('x-cairn-question')).toBe('?');
  },
);

describe('a server', () => {
  type Reply = (request: IncomingMessage, response: ServerResponse) => void;
  const status =
    (code: number, headers = {}): Reply =>
    (_, response) =>
      void response.writeHead(code, headers).end('no');
  const elsewhere: Reply = ({ url }, response) => {
    const location = `https://elsewhere.example${url}`;
    response.writeHead(301, { location }).end('no');
  };
  const faults: Record<string, readonly [cause: Cause, said: string, fault: Reply]> = {
    'has lost the file': ['missing', 'status 404', status(404)],
    'has deleted the file': ['missing', 'status 410', status(410)],
    'may not read the file': ['notAllowed', 'status 403', status(403)],
    'wants a password': ['notAllowed', 'status 401', status(401)],
    'sends the reader elsewhere': [
      ...(['redirected', 'to https://elsewhere.example/archives (', elsewhere] as const),
    ],
    'shows a page to sign in': [
      ...(['webPage', 'a web page'] as const),
      (_, response) => response.writeHead(200, { 'content-type': 'text/html' }).end('<html>Who?'),
    ],
    fails: ['failed', 'status 500', status(500)],
    'sends another range': [
      ...(['failed', 'wrong byte range'] as const),
      (_, response) =>
        response.writeHead(206, { 'content-range': 'bytes 7-16/100' }).end(FILE.subarray(7, 17)),
    ],
    'ends within its answer': [
      ...(['closed', 'closed'] as const),
      (_, response) => {
        response.writeHead(206, { 'content-range': 'bytes 0-9/100', 'content-length': 10 });
        response.write(FILE.subarray(0, 5), () => response.destroy());
      },
    ],
    'compresses what was not asked for so': [
      ...(['failed', 'gzip', status(200, { 'content-encoding': 'gzip' })] as const),
    ],
    'never answers': ['slow', 'in time', () => {}],
    'stops within its answer': [
      ...(['slow', 'in time'] as const),
      (_, response) => {
        response.writeHead(206, { 'content-range': 'bytes 0-9/100', 'content-length': 10 });
        response.write(FILE.subarray(0, 5));
      },
    ],
  };

  test.each(Object.entries(faults))(
    'that %s is reported with the right cause',
    async (_, fault) => {
      const [cause, said, how] = fault;
      reply = how;
      expect(await read(0, 10)).toEqual({ cause, text: expect.stringContaining(said) });
      expect(requested).toHaveLength(1);
    },
  );

  test('that sends endlessly is read no further than requested', async () => {
    reply = (_, response) => {
      const more = (error?: Error | null) => error ?? response.write(FILE, more);
      response.writeHead(200);
      more();
      response.on('close', () => response.destroy());
    };
    expect(await read(0, 250_000)).toHaveLength(250_000);
    await expect.poll(() => requested[0]!.socket.destroyed).toBe(true);
  });

  test('that closes every connection is reported as not responding', async () => {
    server.prependListener('connection', (socket) => socket.destroy());
    expect(await read(0, 10)).toMatchObject({ cause: 'closed' });
    expect(requested).toEqual([]);
  });

  test('that has exited is reported as not listening', async () => {
    const { port } = server.address() as AddressInfo;
    await new Promise((resolve) => server.close(resolve));
    const address = `http://127.0.0.1:${port}`;
    const given = await new Promise((resolve) =>
      archive.read({ address, path: 'place', from: 0, to: 1, nonce: null }, resolve),
    );
    expect(given).toEqual({ cause: 'notListening', text: 'no process listens there' });
  });

  test('with a certificate is read over TLS only if the certificate is trusted', async () => {
    const folder = makeGuardedDirectory('cairn-tls-');
    onTestFinished(() => folder.remove());
    const authority = makeAuthority(folder.path);
    const { certFile, keyFile } = authority.certify('archive', 'IP:127.0.0.1');
    const options = { cert: readFileSync(certFile), key: readFileSync(keyFile) };
    const secure = createSecureServer(options, (request, response) => reply(request, response));
    const port = await listenOnLoopback(secure);
    // The handshake and the response together take longer than the idle timeout. A nonce selects the
    // 5 s timeout, so that each round trip has 2 s to spare on a busy machine.
    const distance = await startProxyProcess(`https://127.0.0.1:${port}`, 1_300);
    onTestFinished(async () => {
      await distance.close();
      secure.closeAllConnections();
      secure.close();
    });
    const address = distance.url;
    const range = { path: 'place', from: 0, to: 10, nonce: '0af3' };
    const readWith = (reader: HttpArchive): Promise<ArchiveResponse> =>
      new Promise((resolve) => reader.read({ address, ...range }, resolve));
    const trusting = new HttpArchive({ ca: readFileSync(authority.caFile) });
    expect(await readWith(trusting)).toEqual(FILE.subarray(0, 10));
    expect(await readWith(archive)).toMatchObject({ cause: 'notTrusted' });
  });
});

describe('an intermediate cache', () => {
  const stored = (headers: Record<string, string>): void => {
    reply = (_, response) => void response.writeHead(200, headers).end(FILE);
  };
  const query = (nonce: string | null): Promise<ArchiveResponse> => {
    const { port } = server.address() as AddressInfo;
    const read = { address: `http://127.0.0.1:${port}`, path: 'place', from: 0, to: 10, nonce };
    return new Promise((resolve) => archive.read(read, resolve));
  };

  test.each([
    { age: '3600' },
    { 'x-cache': 'HIT from proxy.example' },
    { 'x-cache': 'RefreshHit from cloudfront' },
    { 'cf-cache-status': 'HIT' },
    { 'x-cache-status': 'STALE' },
    { 'cache-status': 'edge.example; hit; ttl=30' },
    { 'x-varnish': '32770 3' },
  ])('that returns %o is recognized as responding from its cache', async (headers) => {
    stored(headers);
    expect(await query('a1')).toMatchObject({ cause: 'cached' });
    expect(await query(null)).toEqual(FILE.subarray(0, 10));
  });

  test.each([
    { age: '0' },
    { 'x-cache': 'Miss from cloudfront' },
    { 'cf-cache-status': 'DYNAMIC' },
    { 'cache-status': 'edge.example; fwd=miss' },
    { 'x-varnish': '32770' },
    { 'cache-control': 'max-age=3600, stale-if-error=60' },
  ])('that returns %o is recognized as having queried the origin server', async (headers) => {
    stored(headers);
    expect(await query(JSON.stringify(headers).length.toString(16))).toEqual(FILE.subarray(0, 10));
  });

  test('is allowed to serve later ranges of a read from the response that it cached for that read', async () => {
    stored({ 'x-cache': 'MISS' });
    await query('a2');
    stored({ 'x-cache': 'HIT', age: '1' });
    expect(await query('a2')).toEqual(FILE.subarray(0, 10));
    expect(await query('a3')).toMatchObject({ cause: 'cached' });
  });

  test('that ignores query strings is detected by the nonce that the server echoes', async () => {
    stored({ 'x-cairn-question': 'b1' });
    expect(await query('b1')).toEqual(FILE.subarray(0, 10));
    expect(await query('b2')).toMatchObject({ cause: 'cached' });
    // This cached response has no nonce, as if it were stored before the server began to echo
    // nonces.
    stored({});
    expect(await query('b3')).toMatchObject({ cause: 'cached' });
    expect(await query(null)).toEqual(FILE.subarray(0, 10));
  });
});
