import { createHash, generateKeyPairSync, type KeyObject } from 'node:crypto';
import { rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { temporaryFolder } from '@cairn/test/support/folder';
import { SignJWT, UnsecuredJWT } from 'jose';
import { expect, onTestFinished, test, vi } from 'vitest';
import { HttpUsers } from '../../src/access/http-users.ts';
import { infoOf, respondOn, serveGateway, subjects } from '../support/served-gateway.ts';

const issuer = 'https://id.test/realms/acme';
const rsa = generateKeyPairSync('rsa', { modulusLength: 2048 });
const ec = generateKeyPairSync('ec', { namedCurve: 'P-256' });
const pairs = { rsa, ec };
const keySet = (...ids: readonly (keyof typeof pairs)[]): string =>
  JSON.stringify({
    keys: ids.map((kid) => ({ ...pairs[kid].publicKey.export({ format: 'jwk' }), kid })),
  });

const grants = [
  { claim: ['realm', 'roles'], value: 'billing', write: ['payments'], read: ['audit'] },
  { claim: 'https://acme.test/team', value: 'auditors', read: ['*'] },
];
const trusted = { issuer, audience: 'cairn-api', jwksFile: 'keys.json', grants };
const nowSeconds = () => Math.floor(Date.now() / 1_000);
const claims = () => ({
  iss: issuer,
  aud: 'cairn-api',
  sub: 'ada',
  exp: nowSeconds() + 3 * 86_400,
  realm: { roles: ['staff', 'billing'] },
});

const sign = (changed = {}, header = {}, key: KeyObject | Uint8Array = rsa.privateKey) =>
  new SignJWT({ ...claims(), ...changed })
    .setProtectedHeader({ alg: 'RS256', kid: 'rsa', ...header })
    .sign(key);
const signWithEc = () => sign({}, { alg: 'ES256', kid: 'ec' }, ec.privateKey);

function filesWith(access: object) {
  const folder = temporaryFolder();
  const write = (name: string, content: object | string) =>
    writeFileSync(
      join(folder, name),
      typeof content === 'string' ? content : JSON.stringify(content),
    );
  write('http-users.json', { tokensRequired: true, users: [] });
  write('http-access.json', access);
  write('keys.json', keySet('rsa'));
  return { folder, write, usersFile: join(folder, 'http-users.json') };
}

function usersWith(access: object) {
  const files = filesWith(access);
  const reasons: string[] = [];
  const users = new HttpUsers(files.usersFile, {
    changed: () => {},
    unusable: (reason) => void reasons.push(reason),
    keysUnavailable: (_, reason) => void reasons.push(reason),
  });
  const statusOf = async (token: string): Promise<number> => {
    const identity = await users.identify(`Bearer ${token}`);
    return 'error' in identity ? identity.status : 200;
  };
  return { ...files, users, reasons, statusOf };
}

function fakeClocks(): void {
  vi.useFakeTimers({ toFake: ['Date', 'performance'] });
  onTestFinished(() => void vi.useRealTimers());
}

async function gatewayWith(access: object) {
  const files = filesWith(access);
  const served = await serveGateway({ usersFile: files.usersFile });
  onTestFinished(served.close);
  const call = (token: string, path: string, method = 'GET') =>
    fetch(new URL(path, served.url), {
      method,
      headers: { Authorization: `Bearer ${token}` },
      ...(method === 'POST' && { body: 'hello' }),
    });
  return { ...files, ...served, call };
}

test('invalid tokens get 401, and no submission reaches an orderer', async () => {
  const { call, orderers } = await gatewayWith({ issuers: [trusted] });
  const received: string[] = [];
  orderers.subscribe('cairn.>', ({ subject }) => void received.push(subject));
  const valid = await sign();
  expect((await call(valid, 'whoami')).status).toBe(200);
  const [header, , signature] = valid.split('.');
  const changed = Buffer.from(JSON.stringify({ ...claims(), sub: 'eve' })).toString('base64url');
  const publicKey = Buffer.from(rsa.publicKey.export({ type: 'spki', format: 'pem' }));
  const invalid = {
    expired: await sign({ exp: nowSeconds() - 31 }),
    'not yet valid': await sign({ nbf: nowSeconds() + 600 }),
    'no expiry': await sign({ exp: undefined }),
    'no subject': await sign({ sub: undefined }),
    'a subject that is not a string': await sign({ sub: 17 }),
    'another audience': await sign({ aud: 'login-client' }),
    'another issuer': await sign({ iss: `${issuer}/` }),
    'another type': await sign({}, { typ: 'logout+jwt' }),
    'another algorithm': await sign({}, { alg: 'RS512' }),
    'alg: none': new UnsecuredJWT(claims()).encode(),
    'HS256 with the public key': await sign({}, { alg: 'HS256' }, publicKey),
    'a changed claim': `${header}.${changed}.${signature}`,
    'not a JWT': 'a.b.c',
  };
  for (const [name, token] of Object.entries(invalid)) {
    const response = await call(token, 'channels/payments/transactions', 'POST');
    expect([response.status, response.headers.get('WWW-Authenticate')], name).toEqual([
      401,
      'Bearer',
    ]);
    expect(await response.text(), name).not.toContain(token);
  }
  expect(received).toEqual([]);
});

test('the usual token types and algorithms are accepted, with 30 s of clock skew', async () => {
  const { statusOf } = usersWith({ issuers: [trusted] });
  for (const header of [{ typ: 'at+jwt' }, { typ: 'JWT' }, { alg: 'PS256' }]) {
    expect(await statusOf(await sign({}, header))).toBe(200);
  }
  expect(await statusOf(await sign({ aud: ['account', 'cairn-api'] }))).toBe(200);
  fakeClocks();
  const late = await sign({ exp: nowSeconds() - 20 });
  expect(await statusOf(late)).toBe(200);
  vi.advanceTimersByTime(10_000);
  expect(await statusOf(late)).toBe(401);
});

test('matching grants add up, and a token that matches none gets 403', async () => {
  const { call, write } = await gatewayWith({ issuers: [trusted] });
  const whoami = async (token: string) => (await call(token, 'whoami')).json();
  const billing = await sign({ exp: 4_102_444_800 });
  expect(await whoami(billing)).toEqual({
    status: 200,
    user: null,
    issuer,
    subject: 'ada',
    expiresAt: '2100-01-01T00:00:00.000Z',
    write: ['payments'],
    read: ['payments', 'audit'],
  });
  expect((await call(billing, 'channels/audit/transactions', 'POST')).status).toBe(403);
  expect((await call(billing, 'channels/other')).status).toBe(403);
  // An authorized request for this invalid block gets 400 without an orderer.
  expect((await call(billing, 'channels/audit/blocks/none')).status).toBe(400);
  const team = { 'https://acme.test/team': 'auditors' };
  expect(await whoami(await sign(team))).toMatchObject({ write: ['payments'], read: null });
  expect(await whoami(await sign({ ...team, realm: null }))).toMatchObject({ write: [] });
  for (const roles of ['billing-interns', [['billing']], { billing: true }]) {
    expect((await call(await sign({ realm: { roles } }), 'channels')).status).toBe(403);
  }
  write('http-access.json', { issuers: [{ ...trusted, grants: [] }] });
  expect(await whoami(billing)).toMatchObject({ status: 403 });
});

test('unknown key ids cause at most one fetch in 30 s, even while fetches fail', async () => {
  fakeClocks();
  let respond = () => new Response(keySet('rsa'));
  const fetched = vi.spyOn(globalThis, 'fetch').mockImplementation(async () => respond());
  onTestFinished(() => fetched.mockRestore());
  const remote = { ...trusted, jwksFile: undefined, jwksUri: 'https://id.test/keys' };
  const { statusOf, users, reasons } = usersWith({ issuers: [remote] });
  const [, payload, signature] = (await sign()).split('.');
  const flood = async (): Promise<number> => {
    fetched.mockClear();
    for (let kid = 0; kid < 100; kid++) {
      const header = Buffer.from(`{"alg":"RS256","kid":"${kid}"}`).toString('base64url');
      expect(await statusOf(`${header}.${payload}.${signature}`)).toBeOneOf([401, 503]);
      vi.advanceTimersByTime(300);
      if (kid % 10 === 0) users.poll();
    }
    return fetched.mock.calls.length;
  };
  expect(await statusOf(await sign())).toBe(200);
  expect(await flood()).toBe(1);
  respond = () => new Response('', { status: 502 });
  expect(await flood()).toBe(1);
  expect(reasons).toEqual(['https://id.test/keys: the provider returned status 502']);
});

test('a new key works immediately, and a withdrawn key stops at the next refresh', async () => {
  fakeClocks();
  const { statusOf, users, write } = usersWith({ issuers: [trusted] });
  const old = await sign();
  expect(await statusOf(old)).toBe(200);
  write('keys.json', keySet('rsa', 'ec'));
  expect(await statusOf(await signWithEc())).toBe(200);
  write('keys.json', keySet('ec'));
  expect(await statusOf(old)).toBe(200);
  vi.advanceTimersByTime(5 * 60_000);
  users.poll();
  await expect.poll(() => statusOf(old)).toBe(401);
});

test('keys outlast an outage and a reload for 24 hours, and then tokens get 503', async () => {
  fakeClocks();
  const { statusOf, users, write, reasons } = usersWith({ issuers: [trusted] });
  const token = await sign();
  expect(await statusOf(token)).toBe(200);
  write('keys.json', '<html>Bad gateway</html>');
  vi.advanceTimersByTime(23 * 3_600_000);
  users.poll();
  await expect.poll(() => users.failingKeyRefreshes).toBe(1);
  expect(reasons[0]).toContain('keys.json: expected a JSON Web Key Set');
  write('http-access.json', { issuers: [trusted], users: [] });
  expect(await statusOf(token)).toBe(200);
  vi.advanceTimersByTime(3_600_000);
  expect(await statusOf(token)).toBe(503);
  write('keys.json', keySet('rsa'));
  vi.advanceTimersByTime(30_000);
  expect(await statusOf(token)).toBe(200);
  expect(users.failingKeyRefreshes).toBe(0);
});

test('a private key in the key set is reported at startup, and not blamed on the token', async () => {
  const { write, usersFile } = filesWith({ issuers: [trusted] });
  write('keys.json', { keys: [{ ...rsa.privateKey.export({ format: 'jwk' }), kid: 'rsa' }] });
  expect(await HttpUsers.problemsOf(usersFile)).toEqual([
    expect.stringMatching(/keys\.json: the key set contains a private key/),
  ]);
  const users = new HttpUsers(usersFile, { changed() {}, unusable() {}, keysUnavailable() {} });
  expect(await users.identify(`Bearer ${await sign()}`)).toMatchObject({
    error: { code: 'ISSUER_UNAVAILABLE' },
  });
});

const tokenSha256 = createHash('sha256').update('secret').digest('hex');
const web = { name: 'web', tokenSha256, maySubmit: true, channels: null };

test.each([
  [{ issuers: [{ ...trusted, audience: undefined }] }, '"issuers.0.audience"'],
  [{ issuers: [{ ...trusted, jwksFile: undefined }] }, 'either "jwksUri" or "jwksFile"'],
  [{ issuers: [{ ...trusted, jwksFile: undefined, jwksUri: 'http://id.test' }] }, 'https://'],
  [{ issuers: [{ ...trusted, grants: [{ claim: 'a', value: 'b' }] }] }, 'must list a channel'],
  [{ issuers: [trusted, trusted] }, 'each issuer only once'],
  [{ users: [{ ...web, expiresAt: '01/02/2030' }] }, 'must be a time such as'],
  [{ users: [{ ...web, expiry: '2030-01-31T12:00:00Z' }] }, 'unknown key "users.0.expiry"'],
  [{ issuers: [{ ...trusted, grants: [{ ...grants[1], value: true }] }] }, 'a boolean claim'],
  ['', 'is empty'],
])('a wrong access file closes the API and names the cause: %#', async (access, cause) => {
  const { statusOf, write, reasons, folder } = usersWith({});
  write('http-users.json', { tokensRequired: true, users: [web] });
  write('http-access.json', access);
  expect(await statusOf('secret')).toBe(503);
  expect(reasons).toEqual([expect.stringContaining(cause)]);
  rmSync(join(folder, 'http-access.json'));
  expect(await statusOf('secret')).toBe(200);
});

test('an access file closes an API that requires no tokens', async () => {
  const { statusOf, write, reasons } = usersWith({ issuers: [trusted] });
  write('http-users.json', { tokensRequired: false, users: [] });
  expect(await statusOf(await sign())).toBe(503);
  expect(reasons).toEqual([expect.stringContaining('"tokensRequired" is false')]);
});

test('an expiring token ends its own event stream, and no other', async () => {
  const expiresAt = new Date(Date.now() + 3_600_000).toISOString();
  const { call, orderers, write } = await gatewayWith({
    issuers: [trusted],
    users: [{ ...web, expiresAt }],
  });
  respondOn(orderers, subjects.info('payments'), () => infoOf('payments', 'ab'.repeat(32)));
  const ended: string[] = [];
  for (const [name, token] of Object.entries({ web: 'secret', ada: await sign() })) {
    const response = await call(token, 'channels/payments/live');
    expect(response.status).toBe(200);
    response.text().then(
      () => ended.push(name),
      () => {},
    );
  }
  write('keys.json', keySet('rsa', 'ec'));
  expect((await call(await signWithEc(), 'whoami')).status).toBe(200);
  vi.useFakeTimers({ toFake: ['Date'], now: Date.parse(expiresAt) });
  onTestFinished(() => void vi.useRealTimers());
  await expect.poll(() => ended, { timeout: 10_000 }).toEqual(['web']);
  expect(await (await call('secret', 'whoami')).text()).toContain(`expired at ${expiresAt}`);
  vi.setSystemTime(Date.parse(expiresAt) + 3 * 86_400_000);
  await expect.poll(() => ended, { timeout: 10_000 }).toEqual(['web', 'ada']);
});

test.each([
  ['scope', 'profile ledger:write email', 'ledger:write', true],
  ['scp', 'profile ledger:write', 'ledger:write', true],
  ['scp', ['profile', 'ledger:write'], 'ledger:write', true],
  ['scope', 'profile email', 'profile email', true],
  ['scope', 'profile ledger:write-drafts', 'ledger:write', false],
  ['groups', 'former admins', 'admins', false],
  ['sub', 'not ada', 'ada', false],
])('the claim %s with %j matches a grant on %j: %s', async (claim, given, value, maySubmit) => {
  const { users } = usersWith({
    issuers: [{ ...trusted, grants: [{ claim, value, write: ['*'] }] }],
  });
  const token = await sign({ [claim]: given });
  expect(await users.identify(`Bearer ${token}`)).toMatchObject({ access: { maySubmit } });
});

test('an unknown key gets 401 only after a refresh that is newer than the token', async () => {
  fakeClocks();
  let respond = () => new Response(keySet('rsa'));
  const { statusOf } = usersWithProvider(async () => respond());
  const tokens = [await sign(), await signWithEc(), await sign({}, { kid: 'foreign' })];
  const statuses = () => Promise.all(tokens.map(statusOf));
  expect(await statusOf(tokens[0]!)).toBe(200);
  respond = () => new Response('', { status: 503 });
  expect(await statuses()).toEqual([200, 503, 503]);
  respond = () => new Response(keySet('rsa', 'ec'));
  expect(await statuses()).toEqual([200, 503, 503]);
  vi.advanceTimersByTime(30_000);
  expect(await statuses()).toEqual([200, 200, 401]);
  expect(await statusOf(await sign({}, { kid: 'added during the cooldown' }))).toBe(503);
});

/** Trusts an issuer whose keys come from `respond`. */
function usersWithProvider(respond: () => Promise<Response>) {
  const fetched = vi.spyOn(globalThis, 'fetch').mockImplementation(respond);
  onTestFinished(() => fetched.mockRestore());
  const remote = { ...trusted, jwksFile: undefined, jwksUri: 'https://id.test/keys' };
  return usersWith({ issuers: [remote] });
}

test('a grant that is revoked while a token is being verified is neither used nor cached', async () => {
  const { users, write } = usersWith({ issuers: [trusted] });
  const authorization = `Bearer ${await sign()}`;
  const pending = users.identify(authorization);
  write('http-access.json', { issuers: [{ ...trusted, grants: grants.slice(1) }] });
  users.refresh();
  const revoked = { access: { maySubmit: false } };
  expect(await pending).toMatchObject(revoked);
  expect(await users.identify(authorization)).toMatchObject(revoked);
});

test('a key set of more than 1 MiB is rejected', async () => {
  const padded = keySet('rsa').padEnd(2 ** 20 + 1);
  const { statusOf, reasons } = usersWithProvider(async () => new Response(padded));
  expect(await statusOf(await sign())).toBe(503);
  expect(reasons.join()).toContain('larger than 1 MiB');
});

const jwk = { ...rsa.publicKey.export({ format: 'jwk' }), kid: 'rsa' };
const otherJwk = { ...jwk, n: `____${jwk.n!.slice(4)}` };

test.each([
  ['a repeated key id', [otherJwk, jwk, jwk], 200, /^$/],
  ['keys for other purposes', [{ ...otherJwk, use: 'enc' }, { kty: 'OKP' }, jwk], 200, /^$/],
  ['certificate fields', [{ ...jwk, use: 'sig', x5t: 'a', x5c: ['a'], issuer }], 200, /^$/],
  ['no keys', [], 503, /no signing key/],
  ['only another algorithm', [{ ...jwk, alg: 'RS512' }], 503, /no signing key/],
  ['only an encryption key', [{ ...jwk, key_ops: ['encrypt'] }], 503, /no signing key/],
  ['a truncated key', [{ ...jwk, n: jwk.n!.slice(0, 100) }], 503, /"rsa" is damaged/],
])('a key set with %s replaces the earlier keys', async (_, keys, status, problem) => {
  const { statusOf, users, write, usersFile } = usersWith({ issuers: [trusted] });
  const token = await sign();
  expect(await statusOf(token)).toBe(200);
  write('keys.json', { keys });
  users.poll();
  expect(await statusOf(token)).toBe(status);
  expect(await statusOf(await sign({}, { kid: undefined }))).toBe(status);
  expect((await HttpUsers.problemsOf(usersFile)).join()).toMatch(problem);
});

test('deleting the access file revokes its tokens, but replacing it in two steps does not', async () => {
  fakeClocks();
  const access = { issuers: [trusted], users: [web] };
  const { statusOf, write, folder } = usersWith(access);
  const tokens = ['secret', await sign()];
  const statusesAfterDeletion = (next: () => void) => {
    rmSync(join(folder, 'http-access.json'));
    const statuses = Promise.all(tokens.map(statusOf));
    next();
    return statuses;
  };
  // Only the cached keys are left, as during an outage of the provider.
  rmSync(join(folder, 'keys.json'));
  expect(await statusesAfterDeletion(() => write('http-access.json', access))).toEqual([200, 200]);
  expect(await statusesAfterDeletion(() => vi.advanceTimersByTime(2_000))).toEqual([401, 401]);
});
