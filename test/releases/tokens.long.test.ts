/** Users that the current CLI created gain no rights when release 0.7 reads the same files. */
import { generateKeyPairSync } from 'node:crypto';
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { pathToFileURL } from 'node:url';
import * as current from '@cairn/cli';
import { SignJWT } from 'jose';
import { afterAll, beforeAll, expect, onTestFinished, type TestContext, test } from 'vitest';
import { commandsIn } from '../cli/support.ts';
import { startCluster, type TestCluster } from '../support/cluster.ts';
import { cairnProgram, environmentWithoutSettings } from '../support/command.ts';
import { startGuarded } from '../support/guarded-process.ts';
import { findFreePorts } from '../support/ports.ts';
import { recordingTerminal } from '../support/session.ts';
import { until } from '../support/until.ts';
import { releasedCode } from './released-code.ts';

const channels = ['payments', 'audit', 'salaries'];
let cluster: TestCluster;

beforeAll(async () => {
  const definitions = channels.map((name) => [name, `channel: ${name}\n`]);
  cluster = await startCluster({ orderers: 1, channels: Object.fromEntries(definitions) });
}, 90_000);
afterAll(() => cluster?.close());

const releasedCli = async (skip: TestContext['skip']) =>
  pathToFileURL(await releasedCode('0.7.0', 'cli', skip)).href;

/** Starts a gateway. Returns a function that lists a token's rights, or reports a 401. */
async function startGateway(program: readonly string[]) {
  const { http: port } = await findFreePorts();
  const gateway = await startGuarded({
    command: process.execPath,
    parameters: [...program, 'gateway', '--dir', cluster.directory, '--port', `${port}`],
    environment: environmentWithoutSettings(),
    outputFile: join(cluster.directory, `gateway-${port}.log`),
  });
  onTestFinished(async () => void (await gateway.kill()));
  await until('the gateway listens', () => gateway.output().includes('Serving'), 60_000);
  return async (token: string) => {
    const headers = { Authorization: `Bearer ${token}` };
    const statuses = [];
    for (const channel of channels) {
      const url = `http://127.0.0.1:${port}/v1/channels/${channel}`;
      const read = await fetch(`${url}/blocks/0`, { headers });
      const write = await fetch(`${url}/transactions`, { headers, method: 'POST', body: 'x' });
      statuses.push(`${read.status}/${write.status}`);
    }
    return statuses.join(' ');
  };
}

test('release 0.7 accepts plain tokens as before, and rejects all others', async ({ skip }) => {
  const program = join(cluster.directory, 'cairn-0.7.mjs');
  writeFileSync(program, `import { main } from '${await releasedCli(skip)}';\nawait main();`);
  const { done } = commandsIn(cluster.directory);
  const tokenFrom = async (words: string): Promise<string> => {
    const { tokenFile } = JSON.parse(await done('user', ...words.split(' '), '--json'));
    return readFileSync(tokenFile, 'utf8').trim();
  };
  const { publicKey, privateKey } = generateKeyPairSync('ec', { namedCurve: 'P-256' });
  const write = (name: string, content: object) =>
    writeFileSync(join(cluster.directory, name), JSON.stringify(content));
  write('keys.json', { keys: [publicKey.export({ format: 'jwk' })] });
  const grants = [{ claim: 'sub', value: 'ada', write: ['*'] }];
  const issuer = { issuer: 'https://id.test', audience: 'cairn', jwksFile: 'keys.json', grants };
  write('http-access.json', { issuers: [issuer] });
  const tokens = {
    plain: await tokenFrom('add plain --http'),
    reader: await tokenFrom('add reader --http --read-only --channels audit'),
    expiring: await tokenFrom('add expiring --http --expires 1h'),
    mixed: await tokenFrom('add mixed --http --channels payments --read-channels audit'),
    rotated: await tokenFrom('add web --http --channels payments'),
    successor: await tokenFrom('rotate web'),
    jwt: await new SignJWT({ iss: issuer.issuer, aud: 'cairn', sub: 'ada' })
      .setExpirationTime('1h')
      .setProtectedHeader({ alg: 'ES256' })
      .sign(privateKey),
  };
  const [now, then] = await Promise.all([startGateway([cairnProgram]), startGateway([program])]);
  const rights: Record<string, string[]> = {};
  for (const [name, token] of Object.entries(tokens)) {
    rights[name] = [await now(token), await then(token)];
  }
  const all = '200/200 200/200 200/200';
  const payments = '200/200 403/403 403/403';
  const none = '401/401 401/401 401/401';
  expect(rights).toEqual({
    plain: [all, all],
    reader: ['403/403 200/403 403/403', '403/403 200/403 403/403'],
    expiring: [all, none],
    mixed: ['200/200 200/403 403/403', none],
    rotated: [payments, none],
    successor: [payments, payments],
    jwt: [all, none],
  });
}, 120_000);

test('a NATS user with mixed rights only loses its extra reads', async ({ skip }) => {
  const released: typeof current = await import(await releasedCli(skip));
  const { here } = commandsIn(cluster.directory);
  const rightsAfter = async ({ run }: typeof current, words: string) => {
    const session = { ...recordingTerminal(), signal: new AbortController().signal };
    await cluster.stopNats();
    expect(await run([...words.split(' '), '--dir', cluster.directory], session)).toBe(0);
    await cluster.startNats();
    await until(
      'the orderer has reconnected',
      async () => (await here('status')).exitCode === 0,
      60_000,
    );
    const rights = [];
    for (const channel of channels) {
      for (const action of [
        ['fetch', '0'],
        ['submit', 'x'],
      ]) {
        const { stdout } = await here(...action, '-c', channel, '--user', 'billing', '--json');
        const { error } = JSON.parse(stdout);
        if (error?.code !== 'NOT_ALLOWED')
          rights.push(`${action[0]} ${channel}${error?.code ?? ''}`);
      }
    }
    return rights;
  };
  const payments = ['fetch payments', 'submit payments'];
  const added = 'user add billing --channels payments --read-channels audit';
  expect(await rightsAfter(current, added)).toEqual([...payments, 'fetch audit']);
  // Adding any user regenerates the NATS configuration.
  expect(await rightsAfter(released, 'user add other')).toEqual(payments);
}, 120_000);
