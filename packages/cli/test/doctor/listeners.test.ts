import { appendFileSync, readFileSync, writeFileSync } from 'node:fs';
import { createServer, type RequestListener } from 'node:http';
import { createServer as createSecureServer } from 'node:https';
import type { AddressInfo } from 'node:net';
import { join } from 'node:path';
import { makeAuthority } from '@cairn/test/support/authority';
import { temporaryFolder } from '@cairn/test/support/folder';
import { expect, onTestFinished, test } from 'vitest';
import {
  checkReadiness,
  examineAccess,
  examineCertificate,
  examineTokens,
} from '../../src/doctor/orderer.ts';

function secureServer(reply: RequestListener) {
  const { certFile, keyFile } = makeAuthority(temporaryFolder()).certify('api', 'DNS:example.com');
  return createSecureServer({ cert: readFileSync(certFile), key: readFileSync(keyFile) }, reply);
}

test.each([
  ['http', '0.0.0.0', 200, ['warning']],
  ['https', '0.0.0.0', 200, ['warning']],
  ['http', '0.0.0.0', 401, []],
  ['http', '127.0.0.1', 200, []],
  ['https', '127.0.0.1', 503, ['problem']],
])(
  'an %s API on %s that returns %i to a request without a token is rated %j',
  async (scheme, host, status, states) => {
    const body = JSON.stringify(status === 503 ? { code: 'AUTH_UNAVAILABLE' } : {});
    const reply: RequestListener = (_, response) => response.writeHead(status).end(body);
    const server = scheme === 'https' ? secureServer(reply) : createServer(reply);
    await new Promise<void>((resolve) => server.listen(0, host, resolve));
    onTestFinished(() => void server.close());
    const { port } = server.address() as AddressInfo;
    const timeouts = { headersTimeoutMs: 1_000, bodyTimeoutMs: 1_000, idleTimeoutMs: 1_000 };
    const http = { host, port, allowedHosts: [], ...timeouts };
    const findings = await examineAccess({ name: 'orderer1', http });
    expect(findings.map(({ state }) => state)).toEqual(states);
  },
);

test('the HTTPS certificate is rated by its chain, its key and its expiry', () => {
  const { certify, caFile } = makeAuthority(temporaryFolder());
  const [valid, expiring] = [certify('a', 'DNS:a', 90), certify('b', 'DNS:b', 5)];
  expect(examineCertificate('orderer1', valid)).toMatchObject([
    { state: 'warning', message: expect.stringContaining('does not include the issuer') },
  ]);
  for (const { certFile } of [valid, expiring]) appendFileSync(certFile, readFileSync(caFile));
  const all = [valid, expiring, { ...valid, keyFile: expiring.keyFile }, undefined];
  const states = all.map((tls) => examineCertificate('orderer1', tls)[0]?.state);
  expect(states).toEqual(['ok', 'warning', 'problem', undefined]);
});

test('a withdrawn channel is not reported as waiting for consent', () => {
  const waiting = { code: 'NO_CONSENT', problem: 'Waiting.' };
  const channels = ['trade', 'books'].map((channel) => ({ channel, ...waiting }));
  const findings = checkReadiness('acme-1', { ready: false, channels }, (name) => name === 'trade');
  expect(findings).toMatchObject([
    { state: 'ok', message: 'You have withdrawn from it.' },
    { state: 'warning', message: 'Waiting.' },
  ]);
});

const issuer = { issuer: 'https://id.invalid', audience: 'cairn-api', grants: [] };

test.each([
  ['an empty access file', '{}', /^$/],
  ['a truncated access file', '{', /rejects every request/],
  ['a repeated key', '{"issuers":[], /* new */ "issuers":[]}', /repeats the key "issuers"/],
  [
    'a path with dots',
    { ...issuer, jwksFile: 'a', grants: [{ claim: 'realm.roles', value: 'a', read: ['*'] }] },
    /Write \["realm","roles"\]/,
  ],
  ['a missing key set', { ...issuer, jwksFile: 'missing.json' }, /Cannot load .*missing.json/],
  ['a password in a URL', { ...issuer, jwksUri: 'https://u:secret@127.0.0.1/keys' }, /password/],
])('the token check handles %s', async (_, content, expected) => {
  const folder = temporaryFolder();
  const usersFile = join(folder, 'http-users.json');
  writeFileSync(usersFile, JSON.stringify({ tokensRequired: true, users: [] }));
  const text = typeof content === 'string' ? content : JSON.stringify({ issuers: [content] });
  writeFileSync(join(folder, 'http-access.json'), text);
  const messages = (await examineTokens('orderer1', usersFile)).map(({ message }) => message);
  expect(messages.join()).toMatch(expected);
  expect(messages.join()).not.toContain('secret');
});
