import { readFileSync } from 'node:fs';
import { createServer, type RequestListener } from 'node:http';
import { createServer as createSecureServer } from 'node:https';
import type { AddressInfo } from 'node:net';
import { makeAuthority } from '@cairn/test/support/authority';
import { temporaryFolder } from '@cairn/test/support/folder';
import { expect, onTestFinished, test } from 'vitest';
import { examineAccess, examineCertificate } from '../../src/doctor/orderer.ts';

function secureServer(answer: RequestListener) {
  const { certFile, keyFile } = makeAuthority(temporaryFolder()).certify('api', 'DNS:example.com');
  return createSecureServer({ cert: readFileSync(certFile), key: readFileSync(keyFile) }, answer);
}

test.each([
  ['http', '0.0.0.0', 200, ['warning']],
  ['https', '0.0.0.0', 200, ['warning']],
  ['http', '0.0.0.0', 401, []],
  ['http', '127.0.0.1', 200, []],
])(
  'an %s API on %s that answers %i to a request without a token is rated %j',
  async (scheme, host, status, states) => {
    const answer: RequestListener = (_, response) => response.writeHead(status).end('{}');
    const server = scheme === 'https' ? secureServer(answer) : createServer(answer);
    await new Promise<void>((resolve) => server.listen(0, host, resolve));
    onTestFinished(() => void server.close());
    const { port } = server.address() as AddressInfo;
    const timeouts = { headersTimeoutMs: 1_000, bodyTimeoutMs: 1_000, idleTimeoutMs: 1_000 };
    const http = { host, port, allowedHosts: [], ...timeouts };
    const findings = await examineAccess({ name: 'orderer1', http });
    expect(findings.map(({ state }) => state)).toEqual(states);
  },
);

test('the HTTPS certificate is rated by its key and its expiry', () => {
  const { certify } = makeAuthority(temporaryFolder());
  const [valid, expiring] = [certify('a', 'DNS:a', 90), certify('b', 'DNS:b', 5)];
  const all = [valid, expiring, { ...valid, keyFile: expiring.keyFile }, undefined];
  const states = all.map((tls) => examineCertificate('orderer1', tls)[0]?.state);
  expect(states).toEqual(['ok', 'warning', 'problem', undefined]);
});
