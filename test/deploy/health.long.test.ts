/** Runs the image's health check against real processes on non-default ports. */
import { execFile } from 'node:child_process';
import { cpSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { checkout } from '../docs/checkout.ts';
import { makeAuthority } from '../support/authority.ts';
import { startCluster, type TestCluster } from '../support/cluster.ts';
import { cairnProgram } from '../support/command.ts';
import { type GuardedProcess, startGuarded } from '../support/guarded-process.ts';
import { until } from '../support/until.ts';

let cluster: TestCluster;
let gateway: GuardedProcess;
let adapter: GuardedProcess;

const inside = (...parts: string[]): string => join(cluster.directory, ...parts);
const adapterLog = (): string => readFileSync(inside('adapter.log'), 'utf8');

/** Starts `cairn fabric`, whose gRPC and administration ports use TLS. */
async function startAdapter(): Promise<GuardedProcess> {
  const authority = makeAuthority(cluster.directory);
  const { certFile, keyFile } = authority.certify('adapter', 'DNS:localhost');
  for (const path of ['msp/signcerts/cert.pem', 'tls/server.crt']) cpSync(certFile, inside(path));
  for (const path of ['msp/keystore/key.pem', 'tls/server.key']) cpSync(keyFile, inside(path));
  const started = await startGuarded({
    command: process.execPath,
    parameters: [
      ...[cairnProgram, 'fabric', '--dir', cluster.directory, '--admin-ca', authority.caFile],
      ...['--msp-dir', inside('msp'), '--tls-dir', inside('tls')],
      ...['--port', '0', '--admin-port', '0', '--operations-port', '0'],
    ],
    outputFile: inside('adapter.log'),
  });
  await until('the adapter listens', () => {
    if (!started.isRunning()) throw new Error(adapterLog());
    return adapterLog().includes('"port":');
  });
  return started;
}

beforeAll(async () => {
  cluster = await startCluster({ orderers: 1 });
  const words = ['gateway', '--port', '0', '--dir', cluster.directory];
  gateway = await startGuarded({
    command: process.execPath,
    parameters: [cairnProgram, ...words],
    outputFile: join(cluster.directory, 'gateway.log'),
  });
  adapter = await startAdapter();
}, 60_000);
afterAll(async () => {
  gateway?.signal('SIGKILL');
  adapter?.signal('SIGKILL');
  await cluster?.close();
});

async function isHealthy(target: number | string): Promise<boolean> {
  try {
    const check = join(checkout, 'deploy', 'health.js');
    // The check must bypass a proxy. This one answers no request for another server.
    const proxy = { HTTP_PROXY: cluster.place('orderer1').http, NODE_USE_ENV_PROXY: '1' };
    const options = { timeout: 30_000, env: proxy };
    await promisify(execFile)(process.execPath, [check, `${target}`], options);
    return true;
  } catch {
    return false;
  }
}

test.each([
  ['an orderer', () => cluster.process('orderer1')],
  ['a gateway', () => gateway],
  ['a Fabric adapter', () => adapter],
])('%s is reported as healthy until it stops responding', async (_what, find) => {
  const { pid, signal } = find();
  expect(await isHealthy(pid)).toBe(true);
  await until('its listener is found', async () => {
    signal('SIGSTOP');
    const isFound = !(await isHealthy(pid));
    signal('SIGCONT');
    return isFound;
  });
  expect(await isHealthy(pid)).toBe(true);
});

test('the check leaves no warning in the log of a Fabric adapter', async () => {
  expect(await isHealthy(adapter.pid)).toBe(true);
  expect(adapterLog()).not.toMatch(/TLS/);
});

test('a URL is healthy only if it returns status 200', async () => {
  const { operations } = cluster.place('orderer1');
  expect(await isHealthy(`${operations}/healthz`)).toBe(true);
  expect(await isHealthy(`${operations}/missing`)).toBe(false);
});

test('a command without a listener is healthy while it runs', async () => {
  expect(await isHealthy(process.pid)).toBe(true);
});
