/** Tests `cairn gateway`, the standalone REST API. Its NATS user may only submit and read. */
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { encodeKey, encodeSeed } from '@cairn/ledger';
import { nodeCrypto } from '@cairn/platform';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { startCluster, type TestCluster } from '../support/cluster.ts';
import { cairn, cairnHere, cairnProgram } from '../support/command.ts';
import { readCompleteText } from '../support/complete-lines.ts';
import { type GuardedProcess, startGuarded } from '../support/guarded-process.ts';
import { until } from '../support/until.ts';

let cluster: TestCluster;
let url: string;
let gateway: GuardedProcess;

async function startGateway(logName: string) {
  const logFile = join(cluster.directory, 'logs', logName);
  const gateway = await startGuarded({
    command: process.execPath,
    parameters: [
      ...[cairnProgram, 'gateway', '--dir', cluster.directory, '--user', 'web', '--port', '0'],
      ...['--hosts', 'ledger.example'],
    ],
    outputFile: logFile,
  });
  const port = await until('the gateway serves', async () => {
    if (!gateway.isRunning()) throw new Error(gateway.output());
    return /"port":(\d+)/.exec(readCompleteText(logFile))?.[1] ?? null;
  });
  return { gateway, port };
}

beforeAll(async () => {
  cluster = await startCluster({ orderers: 3, users: ['web'] });
  const started = await startGateway('gateway.log');
  gateway = started.gateway;
  url = `http://127.0.0.1:${started.port}/v1`;
});

afterAll(() => cluster?.close());

const json = async (path: string, init: RequestInit = {}) => {
  const response = await fetch(`${url}${path}`, init);
  // biome-ignore lint/suspicious/noExplicitAny: what comes back is what is being tested.
  return { status: response.status, body: (await response.json()) as any };
};

test('a gateway prints an address that can be opened', () => {
  expect(gateway.output()).toContain(`console on ${new URL(url).origin}`);
});

const submit = (id: string) =>
  json('/channels/mychannel/transactions', {
    method: 'POST',
    body: `payload of ${id}`,
    headers: { 'Idempotency-Key': id },
  });

describe('cairn gateway', () => {
  test('submits, fetches and describes the cluster without an embedded orderer', async () => {
    const receipt = await submit('gateway-1');
    expect(receipt).toMatchObject({ status: 200, body: { id: 'gateway-1', duplicate: false } });
    const { body } = await json(`/channels/mychannel/blocks/${receipt.body.block}`);
    const payload = Buffer.from('payload of gateway-1').toString('base64');
    expect(body.block.transactions).toContainEqual({ id: 'gateway-1', payload });
    const status = await json('/cluster');
    expect(status.body).toMatchObject({ channels: [{ channel: 'mychannel', up: 3 }] });
    expect(await json('/channels/nowhere')).toMatchObject({ status: 404 });
  });

  test('reports whether an author is verified, as the CLI does', async () => {
    const seed = new Uint8Array(32).fill(7);
    const seedFile = join(cluster.directory, 'author.nk');
    writeFileSync(seedFile, encodeSeed(seed), { mode: 0o600 });
    const author = encodeKey(nodeCrypto.createSigner(seed).publicKey);
    const run = async (...words: string[]) =>
      (await cairnHere([...words, '-c', 'mychannel', '--dir', cluster.directory])).stdout;
    await run('submit', '--id', 'signed@1', 'pay 5', '--author', seedFile);
    const { body } = await json('/channels/mychannel/transactions/signed@1?payload');
    expect(body).toMatchObject({ author, authorVerified: true });
    await json('/channels/mychannel/transactions?id=signed@2', {
      method: 'POST',
      body: 'pay 9',
      headers: { 'Cairn-Author': author, 'Cairn-Signature': body.signature },
    });
    expect((await json('/channels/mychannel/keys/signed')).body.entries).toMatchObject([
      { author, authorVerified: true },
      { author, authorVerified: false },
    ]);
    expect(await run('fetch', 'signed@1')).toContain(`${author} (signature verified)`);
    expect(await run('fetch', 'signed@2')).toContain(`${author} (not verified`);
    expect(await run('fetch', 'signed@2', '--json')).toContain('"authorVerified":false');
    expect(await run('history', 'signed', '--newest', '--json')).toContain(
      '"authorVerified":false',
    );
  });

  test('cairn fetch names a local author, and points to the history of a key', async () => {
    const run = (...words: string[]) => cairnHere([...words, '--dir', cluster.directory]);
    await run('user', 'add', 'billing');
    await run('submit', '-c', 'mychannel', '--id', 'named@1', 'pay 5', '--author', 'billing');
    const fetch = (id: string) => run('fetch', id, '-c', 'mychannel');
    expect((await fetch('named@1')).stdout).toContain('(billing, signature verified)');
    expect((await fetch('named')).stderr).toMatch(/is a key.*cairn history named -c mychannel/);
    expect((await fetch('unnamed')).stderr).toContain('has no transaction with the id unnamed');
  });

  test('retries a submission under the same id across a leader failure', async () => {
    const { leader } = await cluster.settled();
    const killed = cluster.kill(leader);
    const replies = await Promise.all(['a', 'b', 'c'].map((name) => submit(`failover-${name}`)));
    await killed;
    expect(replies.map(({ status }) => status)).toEqual([200, 200, 200]);
    await cluster.start(leader);
    await cluster.settled();
  });

  test('reports a port that is in use', async () => {
    const { port } = new URL(url);
    const words = ['gateway', '--dir', cluster.directory, '--port', port];
    const { exitCode, stderr } = await cairn(words);
    expect(exitCode).toBe(4);
    expect(stderr).toContain(`Port ${port} on 127.0.0.1 is in use`);
    expect(stderr).toContain('"--port"');
  });

  test('stops gracefully on SIGTERM', async () => {
    const { gateway: stopping } = await startGateway('stopping.log');
    stopping.signal('SIGTERM');
    expect(await stopping.ended).toBe(0);
    expect(stopping.output()).toContain('Stopped');
  });
});
