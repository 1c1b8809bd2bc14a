/** Access tokens from a real OIDC provider, sent to a real orderer over HTTPS. */
import { execFile, spawnSync } from 'node:child_process';
import { readFileSync, writeFileSync } from 'node:fs';
import type { IncomingMessage } from 'node:http';
import { Agent, request } from 'node:https';
import { join } from 'node:path';
import { text } from 'node:stream/consumers';
import { setTimeout as sleep } from 'node:timers/promises';
import { promisify } from 'node:util';
import { decodeJwt, decodeProtectedHeader } from 'jose';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { checkout } from '../docs/checkout.ts';
import { makeAuthority } from '../support/authority.ts';
import { startCluster, type TestCluster } from '../support/cluster.ts';
import { temporaryFolder } from '../support/folder.ts';
import { CLIENT_SECRET, startIdentityProvider } from '../support/identity-provider.ts';
import { until } from '../support/until.ts';
import { commandsIn } from './support.ts';

const AUDIENCE = 'https://ledger.example.com';
const CLOCK_SKEW_MS = 30_000;
const folder = temporaryFolder(afterAll);
const accessLog = join(folder, 'access.log');
const authority = makeAuthority(folder);
const certificate = authority.certify('server', 'IP:127.0.0.1');
const agent = new Agent({ ca: readFileSync(authority.caFile), keepAlive: true, timeout: 2_000 });

let provider: Awaited<ReturnType<typeof startIdentityProvider>>;
let cluster: TestCluster;
let origin: string;
let channel: string;

/** Returns the manual's code block that contains `words`, with the addresses of this test. */
function exampleWith(words: string): string {
  const page = readFileSync(join(checkout, 'docs/operations/access.md'), 'utf8');
  const blocks = page.split(/```\w*/).filter((_, index) => index % 2 === 1);
  return blocks
    .find((block) => block.includes(words))!
    .replaceAll('https://id.example.com', provider.issuer)
    .replace(`${AUDIENCE}:8080`, origin);
}

const failingIssuers = async () =>
  (await cluster.metrics('orderer1'))?.get('cairn_http_failing_issuers');

beforeAll(async () => {
  provider = await startIdentityProvider(certificate, { billing: 3_600, intern: 3_600, brief: 1 });
  cluster = await startCluster({ orderers: 1 });
  await cluster.stop('orderer1');
  origin = cluster.place('orderer1').http.replace('http:', 'https:');
  channel = `${origin}/v1/channels/mychannel`;
  const { issuers } = JSON.parse(exampleWith('"issuers"'));
  issuers[0].grants.push({ claim: 'sub', value: 'brief', read: ['mychannel'] });
  await commandsIn(cluster.directory).done('user', 'add', 'web', '--http');
  writeFileSync(join(cluster.directory, 'http-access.json'), JSON.stringify({ issuers }));
  await cluster.start('orderer1', {
    NODE_EXTRA_CA_CERTS: authority.caFile,
    CAIRN_HTTP_TLS_CERT_FILE: certificate.certFile,
    CAIRN_HTTP_TLS_KEY_FILE: certificate.keyFile,
    CAIRN_HTTP_ACCESS_LOG_FILE: accessLog,
    CAIRN_HTTP_USERS_FILE: join(cluster.directory, 'http-users.json'),
  });
  await cluster.waitForLeader();
  const hasKeys = async () => provider.keyFetches() > 0 && (await failingIssuers()) === 0;
  await until('the orderer has fetched the keys', hasKeys, 90_000);
}, 180_000);

afterAll(async () => {
  agent.destroy();
  provider?.close();
  await cluster?.close();
});

const send = (url: string, headers: Record<string, string>, body?: string) =>
  new Promise<IncomingMessage>((resolve, reject) => {
    const method = body === undefined ? 'GET' : 'POST';
    request(url, { method, headers, agent }, resolve).on('error', reject).end(body);
  });

const bearer = (token: string) => ({ Authorization: `Bearer ${token}` });

async function tokenOf(client: string, resource = AUDIENCE): Promise<string> {
  const form = new URLSearchParams({ grant_type: 'client_credentials', resource });
  const headers = {
    Authorization: `Basic ${btoa(`${client}:${CLIENT_SECRET}`)}`,
    'Content-Type': 'application/x-www-form-urlencoded',
  };
  const body = await text(await send(`${provider.issuer}/token`, headers, `${form}`));
  expect(body).toContain('access_token');
  return JSON.parse(body).access_token;
}

async function submit(token: string, query = ''): Promise<number | undefined> {
  const response = await send(`${channel}/transactions${query}`, bearer(token), 'pay 5');
  await text(response);
  return response.statusCode;
}

/** Replaces the header (0) or the claims (1) of a token, and keeps its signature. */
const withPart = (token: string, index: 0 | 1, part: object): string =>
  token
    .split('.')
    .with(index, Buffer.from(JSON.stringify(part)).toString('base64url'))
    .join('.');

/** Submits continuously during `work`, and checks that every submission succeeds. */
async function underLoad(nextToken: () => string | Promise<string>, work: () => Promise<void>) {
  const statuses: unknown[] = [];
  let isDone = false;
  const load = [1, 2].map(async () => {
    for (; !isDone; await sleep(20)) statuses.push(await submit(await nextToken()).catch(String));
  });
  const loadContinues = () => {
    const count = statuses.length;
    return until('the load continues', () => statuses.length > count + 6, 60_000);
  };
  try {
    await loadContinues();
    await work();
    await loadContinues();
  } finally {
    isDone = true;
    await Promise.all(load);
  }
  expect(new Set(statuses)).toEqual(new Set([200]));
}

test('a client submits with a token from the provider, and the log names its subject', async () => {
  const [billing, intern] = [await tokenOf('billing'), await tokenOf('intern')];
  const forged = withPart(intern, 1, { ...decodeJwt(intern), roles: ['billing'] });
  const foreign = await tokenOf('billing', 'https://other.test');
  const statuses = [];
  for (const token of [intern, forged, foreign, billing]) {
    statuses.push(await submit(token, '?id=payment-17'));
  }
  expect(statuses).toEqual([403, 401, 401, 200]);
  const lines = () => readFileSync(accessLog, 'utf8').split('\n').slice(0, -1);
  await until('the submissions are logged', () => lines().length === 4);
  const logged = lines().map((line) => JSON.parse(line));
  // The last outcome would be "duplicate" if a denied request had committed the transaction.
  expect(logged.map(({ issuer, subject, outcome }) => [issuer, subject, outcome])).toEqual([
    [provider.issuer, 'intern', 'denied'],
    [undefined, undefined, 'denied'],
    [undefined, undefined, 'denied'],
    [provider.issuer, 'billing', 'committed'],
  ]);
  expect(lines().join()).not.toContain(billing.split('.')[2]);
});

test.skipIf(spawnSync('sh', ['-c', 'command -v curl && command -v jq']).status !== 0)(
  "the manual's example gets a token and submits",
  async () => {
    const env = { PATH: process.env.PATH, CLIENT_SECRET, CURL_CA_BUNDLE: authority.caFile };
    const { stdout } = await promisify(execFile)('sh', ['-ec', exampleWith('TOKEN=$(')], { env });
    expect(JSON.parse(stdout)).toMatchObject({ status: 200, duplicate: false });
  },
);

test('rotating a static token interrupts nobody', async () => {
  const current = () => readFileSync(join(cluster.directory, 'keys', 'web.token'), 'utf8').trim();
  const first = current();
  let count = 0;
  await underLoad(
    () => (count++ % 2 === 0 ? first : current()),
    async () => void (await commandsIn(cluster.directory).done('user', 'rotate', 'web')),
  );
  expect(current()).not.toBe(first);
}, 120_000);

test("rotating the provider's key interrupts nobody", async () => {
  const before = await tokenOf('billing');
  await underLoad(
    () => tokenOf('billing'),
    async () => provider.rotateKey(),
  );
  const after = await tokenOf('billing');
  expect(decodeProtectedHeader(after).kid).not.toBe(decodeProtectedHeader(before).kid);
  expect([await submit(before), await submit(after)]).toEqual([200, 200]);
}, 120_000);

test('1,000 unknown key ids cause at most one fetch in 30 s', async () => {
  const token = await tokenOf('billing');
  const [fetches, startedMs] = [provider.keyFetches(), performance.now()];
  for (let kid = 0; kid < 1_000; kid++) {
    expect(await submit(withPart(token, 0, { alg: 'RS256', kid: `${kid}` }))).toBeOneOf([401, 503]);
  }
  const periods = Math.ceil((performance.now() - startedMs) / 30_000);
  expect(provider.keyFetches() - fetches).toBeLessThanOrEqual(periods);
}, 120_000);

test('an outage interrupts nobody, and an expiring token ends only its own stream', async () => {
  const [billing, unused, brief] = await Promise.all(
    ['billing', 'billing', 'brief'].map((client) => tokenOf(client)),
  );
  const [lasting, expiring] = await Promise.all(
    [billing!, brief!].map((token) => send(`${channel}/events`, bearer(token))),
  );
  expect([lasting!.statusCode, expiring!.statusCode]).toEqual([200, 200]);
  let events = '';
  lasting!.on('data', (chunk) => (events += chunk));
  const endedAtMs = text(expiring!).then(() => Date.now());
  provider.close();
  const unknown = withPart(billing!, 0, { alg: 'RS256', kid: 'unknown' });
  const hasFailed = async () => {
    expect([await submit(unknown), await submit(billing!)]).toEqual([503, 200]);
    await sleep(500);
    return (await failingIssuers()) === 1;
  };
  await until('a key refresh has failed', hasFailed, 90_000);
  // The orderer has never seen this token, so it must verify the signature with the keys it kept.
  expect(await submit(unused!)).toBe(200);
  expect(await endedAtMs).toBeGreaterThanOrEqual(decodeJwt(brief!).exp! * 1_000 + CLOCK_SKEW_MS);
  expect(await submit(brief!)).toBe(401);
  events = '';
  expect(await submit(billing!)).toBe(200);
  await until('the other stream continues', () => events.includes('data:'));
  lasting!.destroy();
}, 180_000);
