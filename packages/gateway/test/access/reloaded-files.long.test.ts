/** A real gateway serves submissions while its files are copied, damaged and restored. */
import { spawnSync } from 'node:child_process';
import { createHash, generateKeyPairSync } from 'node:crypto';
import { chmodSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { Agent, request } from 'node:https';
import { join } from 'node:path';
import { json } from 'node:stream/consumers';
import { makeAuthority } from '@cairn/test/support/authority';
import { seededBelow } from '@cairn/test/support/bit-flips';
import { startCluster } from '@cairn/test/support/cluster';
import { cairnProgram, environmentWithoutSettings } from '@cairn/test/support/command';
import { temporaryFolder } from '@cairn/test/support/folder';
import { startGuarded } from '@cairn/test/support/guarded-process';
import { findFreePorts } from '@cairn/test/support/ports';
import { until } from '@cairn/test/support/until';
import type { Rejection } from '@cairn/transport';
import { SignJWT } from 'jose';
import { afterAll, expect, onTestFinished, test } from 'vitest';

const STEPS = 200;
const folder = temporaryFolder(afterAll);
const authority = makeAuthority(folder);
const { certFile, keyFile } = authority.certify('api', 'IP:127.0.0.1');
const [ca, cert, key] = [authority.caFile, certFile, keyFile].map((path) =>
  readFileSync(path, 'utf8'),
);
const [usersFile, accessFile] = [join(folder, 'http-users.json'), join(folder, 'http-access.json')];
const signer = generateKeyPairSync('ec', { namedCurve: 'P-256' });
const grants = [{ claim: 'sub', value: 'ada', write: ['*'] }];
const issuer = { issuer: 'https://id.test', audience: 'ledger', jwksFile: 'keys.json', grants };

const usersOf = (...names: string[]) =>
  names.map((name) => {
    const tokenSha256 = createHash('sha256').update(name).digest('hex');
    return { name, tokenSha256, maySubmit: true, channels: null };
  });

/** Each version of a token file has one guest, whom the next version revokes. */
const contents: Record<string, (guest: string) => string> = {
  [usersFile]: (guest) => JSON.stringify({ tokensRequired: true, users: usersOf('shop', guest) }),
  [accessFile]: (guest) => JSON.stringify({ issuers: [issuer], users: usersOf('bank', guest) }),
  [join(folder, 'keys.json')]: () =>
    JSON.stringify({ keys: [signer.publicKey.export({ format: 'jwk' })] }),
  [certFile]: () => `${cert}${ca}`,
  [keyFile]: () => `${key}`,
};

// Root ignores file modes, so its gateway runs without capabilities.
const wrapper =
  process.getuid?.() === 0 ? ['setpriv', '--bounding-set=-all', '--inh-caps=-all'] : ['env'];
const canDenyReads = spawnSync(wrapper[0]!, [...wrapper.slice(1), 'true']).status === 0;

async function startGateway() {
  for (const [path, content] of Object.entries(contents)) writeFileSync(path, content('guest'));
  const cluster = await startCluster({ orderers: 1 });
  onTestFinished(() => cluster.close());
  const { http: port, operations } = await findFreePorts();
  const gateway = await startGuarded({
    command: wrapper[0]!,
    parameters: [
      ...[...wrapper.slice(1), process.execPath, cairnProgram, 'gateway'],
      ...['--dir', cluster.directory, '--users-file', usersFile],
      ...['--port', `${port}`, '--operations-port', `${operations}`],
      ...['--https-cert-file', certFile, '--https-key-file', keyFile],
    ],
    environment: environmentWithoutSettings(),
    outputFile: join(folder, 'gateway.out'),
  });
  onTestFinished(async () => void (await gateway.kill()));
  await until('the gateway listens', () => gateway.output().includes(`https://127.0.0.1:${port}`));
  const call = (options: object, body?: string) =>
    new Promise<Partial<Rejection> & { healthy?: boolean }>((resolve, reject) => {
      request({ host: '127.0.0.1', port, ca, ...options }, (response) =>
        resolve(json(response) as Promise<object>),
      )
        .on('error', reject)
        .end(body);
    });
  const agent = new Agent({ keepAlive: true });
  const submit = async (token: string) => {
    const headers = { Authorization: `Bearer ${token}` };
    const path = '/v1/channels/mychannel/transactions';
    const { error } = await call({ method: 'POST', path, headers, agent }, 'pay 5');
    return error === undefined ? 'committed' : error.retryable ? 'retryable' : error.code;
  };
  /** Uses a new connection, which also checks the certificate. */
  const isHealthy = async () => (await call({ path: '/healthz', agent: false })).healthy;
  return { gateway, submit, isHealthy, operations: `http://127.0.0.1:${operations}` };
}

test.skipIf(!canDenyReads)(
  'file operations reject no valid token permanently, and admit no revoked token',
  async () => {
    const { gateway, submit, isHealthy, operations } = await startGateway();
    const jwt = await new SignJWT({ iss: issuer.issuer, aud: 'ledger', sub: 'ada', exp: 4e9 })
      .setProtectedHeader({ alg: 'ES256' })
      .sign(signer.privateKey);
    const valid = ['shop', 'bank', jwt];
    const outcomes: Record<string, number> = {};
    let isDone = false;
    const load = valid.map(async (token) => {
      while (!isDone) {
        const outcome = await submit(token).catch(String);
        outcomes[outcome] = (outcomes[outcome] ?? 0) + 1;
      }
    });
    const below = seededBelow(1);
    const guests = new Map<string, string>();
    try {
      for (let step = 0; step < STEPS; step++) {
        const [path, content] = Object.entries(contents)[below(5)]!;
        const [revoked = 'nobody', guest] = [guests.get(path), `guest${step}`];
        const text = content(guest);
        const isTokenFile = path === usersFile || path === accessFile;
        const operation = (['copy', 'truncate', 'chmod', 'replace'] as const)[below(4)];
        guests.set(path, guest);
        if (operation === 'replace') rmSync(path);
        else if (operation === 'truncate')
          writeFileSync(path, text.slice(0, below(text.length - 1)));
        else writeFileSync(path, text);
        if (operation === 'chmod') chmodSync(path, 0);
        // Otherwise, the certificate would be read only every 10 seconds.
        gateway.signal('SIGHUP');
        const intruding = submit(revoked);
        if (operation !== 'replace') {
          const isClosed = isTokenFile && operation !== 'copy';
          expect(await isHealthy(), `${operation} ${path}`).toBe(!isClosed);
          const metrics = await (await fetch(`${operations}/metrics`)).text();
          expect(metrics).toContain(`\ncairn_http_auth_unavailable ${Number(isClosed)}`);
          expect((await fetch(`${operations}/healthz`)).status).toBe(200);
        }
        if (operation === 'chmod') chmodSync(path, 0o600);
        else writeFileSync(path, text);
        expect([await intruding, await submit(revoked)]).not.toContain('committed');
        const served = await Promise.all([...valid, ...(isTokenFile ? [guest] : [])].map(submit));
        expect(new Set(served), `${operation} ${path}`).toEqual(new Set(['committed']));
      }
    } finally {
      isDone = true;
      await Promise.all(load);
    }
    process.stdout.write(`Outcomes of valid tokens: ${JSON.stringify(outcomes)}\n`);
    expect(Object.keys(outcomes).sort()).toEqual(['committed', 'retryable']);
  },
  240_000,
);
