/** HTTPS, the access log and the HTTP metrics, in a real orderer and a real gateway. */
import { createHash } from 'node:crypto';
import { once } from 'node:events';
import { copyFileSync, existsSync, readFileSync, renameSync, writeFileSync } from 'node:fs';
import { Agent, type RequestOptions, request } from 'node:https';
import { join } from 'node:path';
import { text } from 'node:stream/consumers';
import { setTimeout as sleep } from 'node:timers/promises';
import type { TLSSocket } from 'node:tls';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { type CertificateFiles, makeAuthority } from '../support/authority.ts';
import { startCluster, type TestCluster } from '../support/cluster.ts';
import { cairn, cairnProgram, environmentWithoutSettings } from '../support/command.ts';
import { temporaryFolder } from '../support/folder.ts';
import { type GuardedProcess, startGuarded } from '../support/guarded-process.ts';
import { parseMetrics } from '../support/metrics.ts';
import { findFreePorts } from '../support/ports.ts';
import { until } from '../support/until.ts';

const folder = temporaryFolder(afterAll);
const authority = makeAuthority(folder);
const ca = readFileSync(authority.caFile);
const old = authority.certify('old', 'IP:127.0.0.1', 5);
const renewed = authority.certify('renewed', 'IP:127.0.0.1', 90);
const files = { certFile: join(folder, 'tls.crt'), keyFile: join(folder, 'tls.key') };
const usersFile = join(folder, 'http-users.json');
const CHANNEL = '/v1/channels/mychannel';

interface Server {
  readonly port: number;
  readonly operations: string;
  readonly accessLog: string;
  readonly process: GuardedProcess;
  output(): string;
}

let cluster: TestCluster;
const servers = {} as Record<'orderer' | 'gateway', Server>;
const kinds = ['orderer', 'gateway'] as const;

function install({ certFile, keyFile }: CertificateFiles): void {
  copyFileSync(certFile, files.certFile);
  copyFileSync(keyFile, files.keyFile);
}

beforeAll(async () => {
  install(old);
  const users = ['shop', 'auditor'].map((name) => ({
    name,
    tokenSha256: createHash('sha256').update(`secret-${name}`).digest('hex'),
    maySubmit: name === 'shop',
    channels: null,
  }));
  writeFileSync(usersFile, JSON.stringify({ tokensRequired: true, users }));
  cluster = await startCluster({ orderers: 1, keepsPausedConnected: true });
  await cluster.stop('orderer1');
  const [ordererLog, gatewayLog] = [join(folder, 'orderer.log'), join(folder, 'gateway.log')];
  await cluster.start('orderer1', {
    CAIRN_HTTP_TLS_CERT_FILE: files.certFile,
    CAIRN_HTTP_TLS_KEY_FILE: files.keyFile,
    CAIRN_HTTP_ACCESS_LOG_FILE: ordererLog,
    CAIRN_HTTP_USERS_FILE: usersFile,
  });
  await cluster.waitForLeader();
  const place = cluster.place('orderer1');
  servers.orderer = {
    port: Number(new URL(place.http).port),
    operations: place.operations,
    accessLog: ordererLog,
    process: cluster.process('orderer1'),
    output: () => JSON.stringify(cluster.log('orderer1')),
  };
  const { http: port, operations } = await findFreePorts();
  const gateway = await startGuarded({
    command: process.execPath,
    parameters: [
      ...[cairnProgram, 'gateway', '--dir', cluster.directory, '--users-file', usersFile],
      ...['--port', `${port}`, '--operations-port', `${operations}`],
      ...['--https-cert-file', files.certFile, '--https-key-file', files.keyFile],
      ...['--access-log', gatewayLog, '--access-log-reads'],
    ],
    environment: environmentWithoutSettings(),
    outputFile: join(folder, 'gateway.out'),
  });
  servers.gateway = {
    port,
    operations: `http://127.0.0.1:${operations}`,
    accessLog: gatewayLog,
    process: gateway,
    output: () => gateway.output(),
  };
  await until('the gateway listens', () => gateway.output().includes(`https://127.0.0.1:${port}`));
}, 90_000);

afterAll(async () => {
  await servers.gateway?.process.kill();
  await cluster?.close();
});

interface Call extends Pick<RequestOptions, 'agent'> {
  readonly body?: string;
  readonly user?: string;
  readonly headers?: Record<string, string>;
}

function call({ port }: Server, path: string, options: Call = {}) {
  const { body, user = 'shop', agent = false } = options;
  const headers = { Authorization: `Bearer secret-${user}`, ...options.headers };
  const method = body === undefined ? 'GET' : 'POST';
  return new Promise<{ status: unknown; subject: unknown; body: string }>((resolve, reject) => {
    const place = { host: '127.0.0.1', port, path, ca };
    const sent = request({ ...place, method, headers, agent }, (response) => {
      const subject = (response.socket as TLSSocket).getPeerCertificate().subject?.CN;
      text(response).then(
        (body) => resolve({ status: response.statusCode, subject, body }),
        reject,
      );
    });
    sent.on('error', reject).end(body);
  });
}

/** Sends a submission, and resolves when the server has accepted its headers. */
async function begin({ port }: Server, path: string, given: Record<string, string>) {
  const headers = { Authorization: 'Bearer secret-shop', Expect: '100-continue', ...given };
  const sent = request({
    host: '127.0.0.1',
    port,
    path,
    ca,
    headers,
    method: 'POST',
    agent: false,
  });
  await once(sent, 'continue');
  sent.on('error', () => {}).end('x');
  return sent;
}

const metricOf = async ({ operations }: Server, sample: string) =>
  parseMetrics(await (await fetch(`${operations}/metrics`)).text()).get(sample);

const linesOf = ({ accessLog }: Server): Record<string, unknown>[] =>
  readFileSync(accessLog, 'utf8')
    .split('\n')
    .slice(0, -1)
    .map((line) => JSON.parse(line));

test.each(kinds)('the %s counts and logs rejected submissions', async (kind) => {
  const server = servers[kind];
  const sample = 'cairn_http_requests_total{operation="submitTransaction",status="401"}';
  expect(await metricOf(server, sample)).toBe(0);
  const agent = new Agent({ keepAlive: true });
  for (let count = 0; count < 137; count++) {
    await call(server, `${CHANNEL}/transactions`, { body: 'pay 5', user: 'mistyped', agent });
  }
  agent.destroy();
  expect(await metricOf(server, sample)).toBe(137);
  await until('the denials are logged', () => linesOf(server).length === 137);
  expect(await metricOf(server, 'cairn_http_access_log_dropped_total')).toBe(0);
  await until('lag is measured', async () => {
    return (await metricOf(server, 'nodejs_eventloop_lag_max_seconds'))! > 0;
  });
  expect((await fetch(`${server.operations}/healthz`)).status).toBe(200);
});

test.each(kinds)('after SIGHUP, the %s logs who did what to a new file', async (kind) => {
  const server = servers[kind];
  renameSync(server.accessLog, `${server.accessLog}.1`);
  server.process.signal('SIGHUP');
  await until('the log is reopened', () => existsSync(server.accessLog));
  const id = `${kind}-17`;
  const submit = (options: Call = {}) =>
    call(server, `${CHANNEL}/transactions?id=${id}`, { body: 'secret payload', ...options });
  const batch = (route: string, ...ids: string[]) => {
    const transactions = ids.map((each) => ({ id: each, text: 'secret text' }));
    return call(server, `${CHANNEL}/${route}`, { body: JSON.stringify({ transactions }) });
  };
  const { block } = JSON.parse((await submit()).body);
  await submit();
  await submit({ user: 'auditor' });
  await submit({ headers: { Origin: 'https://other.example' } });
  const hostile = '"}\n{"user":"admin"}\u001b[2J\u2028\u202e';
  await batch('batches', `${kind}-18`, hostile);
  await batch('atomic-batches', `${kind}-19`, id);
  await call(server, `${CHANNEL}/keys/${kind}?after=0`, { body: '{"eventId":"secret"}' });
  await call(server, `${CHANNEL}/blocks/1?access_token=secret`, { user: 'auditor' });
  await call(server, '/nothing&access_token=secret', { body: 'secret' });
  const read = { user: 'auditor', method: 'GET', path: `${CHANNEL}/blocks/1`, outcome: 'served' };
  const expected = [
    { user: 'shop', outcome: 'committed', transactions: [{ id, outcome: 'committed', block }] },
    { user: 'shop', address: '127.0.0.1', status: 200, outcome: 'duplicate' },
    {
      user: 'auditor',
      status: 403,
      code: 'NOT_ALLOWED',
      outcome: 'denied',
      transactions: [{ id }],
    },
    { operation: 'submitTransaction', channel: 'mychannel', status: 403, outcome: 'denied' },
    {
      outcome: 'mixed',
      transactions: [{ outcome: 'committed' }, { id: hostile, outcome: 'rejected' }],
    },
    { code: 'BATCH_CONFLICT', outcome: 'rejected', transactions: [{ id: `${kind}-19` }, { id }] },
    { channel: 'mychannel', outcome: 'committed', transactions: [{ id: `${kind}@1` }] },
    ...(kind === 'gateway' ? [read] : []),
    { operation: 'other', status: 404, outcome: 'rejected' },
  ];
  await until('the last request is logged', () => linesOf(server).at(-1)?.status === 404);
  expect(linesOf(server)).toMatchObject(expected);
  expect(readFileSync(server.accessLog, 'utf8')).not.toMatch(/secret|[^\n -~]/);
});

test('a submission without a reply is logged as unknown, even if its caller has left', async () => {
  const { gateway } = servers;
  const before = linesOf(gateway).length;
  cluster.pause('orderer1');
  try {
    const path = `${CHANNEL}/transactions`;
    const leaving = await begin(gateway, path, { 'Cairn-Timeout-Ms': '1500' });
    await call(gateway, `${path}?id=late`, { body: 'x', headers: { 'Cairn-Timeout-Ms': '700' } });
    leaving.destroy();
    await until('both are logged', () => linesOf(gateway).length === before + 2);
  } finally {
    cluster.continue('orderer1');
  }
  const unknown = { user: 'shop', outcome: 'unknown', transactions: [{ id: expect.any(String) }] };
  expect(linesOf(gateway).slice(before)).toMatchObject([unknown, unknown]);
});

test('under load, a mismatched key changes nothing, and a renewal fails no request', async () => {
  const all = Object.values(servers);
  const statuses: unknown[] = [];
  let isDone = false;
  const kept = new Agent({ keepAlive: true });
  const load = all.flatMap((server) =>
    [kept, kept, false].map(async (agent) => {
      for (; !isDone; await sleep(10)) {
        const reply = call(server, `${CHANNEL}/transactions`, { body: 'pay 5', agent });
        statuses.push(await reply.then(({ status }) => status, String));
      }
    }),
  );
  const subjects = () => Promise.all(all.map(async (each) => (await call(each, '/livez')).subject));
  const allSay = (words: string) =>
    until(words, () => all.every((each) => each.output().includes(words)), 40_000);
  try {
    await allSay('The HTTPS certificate can be used for new connections until');
    install({ ...renewed, keyFile: old.keyFile });
    await allSay('the key does not belong to the certificate');
    expect(await subjects()).toEqual(['old', 'old']);
    install(renewed);
    await allSay('serving the renewed certificate');
    expect(await subjects()).toEqual(['renewed', 'renewed']);
    const count = statuses.length;
    await until('the load continues', () => statuses.length > count + 100);
  } finally {
    isDone = true;
    await Promise.all(load);
    kept.destroy();
  }
  expect(new Set(statuses)).toEqual(new Set([200]));
  for (const server of all) {
    const expires = await metricOf(server, 'cairn_http_certificate_expire_timestamp_seconds');
    expect((expires! - Date.now() / 1000) / 86_400).toBeCloseTo(90, 0);
  }
}, 120_000);

test.each([
  [['--https-cert-file', old.certFile], /requires both/],
  [['--https-cert-file', old.certFile, '--https-key-file', renewed.keyFile], /does not belong/],
  [['--access-log-reads'], /requires --access-log/],
  [['--access-log', folder], /Cannot open the access log/],
])('the gateway does not start with unusable options (%#)', async (words, message) => {
  const result = await cairn(['gateway', '--dir', cluster.directory, '--port', '0', ...words]);
  expect(result).toMatchObject({ exitCode: 2, stderr: expect.stringMatching(message) });
});

test('the gateway logs the submissions that its shutdown interrupts', async () => {
  const { gateway } = servers;
  expect((await call(gateway, '/')).body).toContain('https://HOST');
  const before = () => linesOf(gateway).findIndex(({ path }) => path === '/last');
  await call(gateway, '/last', { body: 'x' });
  cluster.pause('orderer1');
  try {
    const headers = { 'Cairn-Timeout-Ms': '60000' };
    const path = `${CHANNEL}/transactions`;
    const waiting = ['?id=cut', ''].map((query) => begin(gateway, `${path}${query}`, headers));
    await Promise.all(waiting);
    gateway.process.signal('SIGTERM');
    await gateway.process.ended;
  } finally {
    cluster.continue('orderer1');
  }
  const lines = linesOf(gateway).slice(before() + 1);
  const unknown = { user: 'shop', status: 499, outcome: 'unknown' };
  expect(lines).toMatchObject([unknown, unknown]);
  expect(lines.flatMap(({ transactions = [] }) => transactions)).toEqual([
    { id: 'cut', outcome: 'unknown' },
  ]);
});
