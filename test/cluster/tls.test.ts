/**
 * Tests orderers, the CLI, the gateway and the library against NATS servers that require mutual
 * TLS.
 */
import { mkdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { CairnError, type ConnectOptions, connect } from '@cairn/client';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { type Authority, type CertificateFiles, makeAuthority } from '../support/authority.ts';
import { makeCluster, type TestCluster } from '../support/cluster.ts';
import { cairnHere, cairnProgram } from '../support/command.ts';
import { readCompleteText } from '../support/complete-lines.ts';
import { startGuarded } from '../support/guarded-process.ts';
import { until } from '../support/until.ts';

let cluster: TestCluster;
let authority: Authority;
let client: CertificateFiles;
let servers: string;
let environment: Record<string, string>;

const inside = (...path: string[]): string => join(cluster.directory, ...path);

beforeAll(async () => {
  cluster = await makeCluster({ orderers: 1 });
  authority = makeAuthority(cluster.directory);
  const server = authority.certify('nats1', 'DNS:nats1,IP:127.0.0.1');
  client = authority.certify('client', 'DNS:client');
  const { certFile: cert_file, keyFile: key_file } = server;
  const tls = { cert_file, key_file, ca_file: authority.caFile, verify: true };
  await cluster.startNats(`tls: ${JSON.stringify(tls)}`);
  servers = cluster.natsUrl.replace('nats:', 'tls:');
  environment = {
    CAIRN_NATS_SERVERS: servers,
    CAIRN_NATS_TLS_CA_FILE: authority.caFile,
    CAIRN_NATS_TLS_CERT_FILE: client.certFile,
    CAIRN_NATS_TLS_KEY_FILE: client.keyFile,
  };
  await cluster.start('orderer1', environment);
  await cluster.waitForNats();
  const words = ['channel', 'create', '-f', cluster.definitions, '--dir', cluster.directory];
  expect(await cairnHere(words, { environment })).toMatchObject({ exitCode: 0 });
  await cluster.settled();
});

afterAll(() => cluster?.close());

async function submitted(options: ConnectOptions): Promise<number | string> {
  try {
    const connected = await connect({ credentials: inside('keys', 'client.nk'), ...options });
    const { status } = await connected.channel('mychannel').submit('over TLS');
    await connected.close();
    return status;
  } catch (error) {
    if (error instanceof CairnError) return `${error.code}: ${error.message}`;
    throw error;
  }
}

describe('with certificates from a private CA', () => {
  test('the CLI accepts the certificates as options', async () => {
    const { certFile, keyFile } = client;
    const files = ['--tls-cert-file', certFile, '--tls-key-file', keyFile];
    const words = ['submit', '-c', 'mychannel', 'x', '--dir', cluster.directory, ...files];
    const { exitCode, stdout } = await cairnHere([...words, '--tls-ca-file', authority.caFile]);
    expect([exitCode, stdout]).toEqual([0, expect.stringContaining('✓')]);
  });

  test('the library accepts the certificates as options, or from a context of the nats CLI', async () => {
    const tls = { caFile: authority.caFile, ...client };
    expect(await submitted({ servers, tls })).toBe(200);
    mkdirSync(inside('nats', 'context'));
    const { certFile: cert, keyFile: key } = client;
    const context = { url: servers, ca: authority.caFile, cert, key };
    writeFileSync(inside('nats', 'context', 'prod.json'), JSON.stringify(context));
    const words = ['status', '--context', 'prod', '--nkey', inside('keys', 'client.nk')];
    const found = await cairnHere(words, { environment: { XDG_CONFIG_HOME: cluster.directory } });
    expect([found.exitCode, found.stdout]).toEqual([0, expect.stringContaining('orderer1')]);
  });

  test('the gateway accepts the certificates from environment variables', async () => {
    const outputFile = inside('logs', 'gateway.log');
    const gateway = await startGuarded({
      command: process.execPath,
      parameters: [cairnProgram, 'gateway', '--dir', cluster.directory, '--port', '0'],
      outputFile,
      environment: { ...process.env, ...environment },
    });
    const served = await until('the gateway serves', async () => {
      const port = /"port":(\d+)/.exec(readCompleteText(outputFile))?.[1];
      const path = 'v1/channels/mychannel/blocks/newest';
      return port === undefined ? null : fetch(`http://127.0.0.1:${port}/${path}`);
    });
    expect(served.status).toBe(200);
    gateway.signal('SIGTERM');
    expect(await gateway.ended).toBe(0);
  });

  test('doctor checks an orderer with its certificates', async () => {
    const words = ['doctor', '--config', cluster.place('orderer1').config];
    const { stdout, stderr } = await cairnHere(words, { environment });
    expect(stdout + stderr).toContain('NATS accepts its login.');
  });
});

describe('a failed connection reports its cause', () => {
  test.each<[string, () => ConnectOptions, RegExp]>([
    [
      'without the authority',
      () => ({}),
      /^NATS_NOT_TRUSTED: .*cannot be verified: .*certificate.*tls\.caFile/,
    ],
    [
      'for another host',
      () => ({
        servers: servers.replace('127.0.0.1', 'localhost'),
        tls: { caFile: authority.caFile, ...client },
      }),
      /^NATS_NOT_TRUSTED: .*localhost.* is not in the cert's altnames/,
    ],
    [
      'without a client certificate',
      () => ({ tls: { caFile: authority.caFile } }),
      /^NOT_AUTHENTICATED: .*requires a client certificate/,
    ],
    [
      'with a certificate of another authority',
      () => {
        const other = makeAuthority(cluster.directory, 'other').certify('stranger', 'DNS:stranger');
        return { tls: { caFile: authority.caFile, ...other } };
      },
      /^NOT_AUTHENTICATED: .*refuses the client certificate \S+stranger\.pem: /,
    ],
    [
      'with the key of another certificate',
      () => ({ tls: { caFile: authority.caFile, ...client, keyFile: inside('nats1.key') } }),
      /^CREDENTIALS_INVALID: The key in \S+nats1\.key does not belong to/,
    ],
  ])('%s', async (_what, options, sentence) => {
    expect(await submitted({ servers, ...options() })).toMatch(sentence);
  });

  test('when the client requires TLS and the server does not support it', async () => {
    await cluster.stopNats();
    await cluster.startNats();
    expect(await submitted({ servers })).toMatch(/^NATS_NOT_TRUSTED: .*the server offers no TLS/);
  });
});
