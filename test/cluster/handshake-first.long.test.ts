import { readFileSync } from 'node:fs';
import { connect } from 'node:net';
import { pipeline } from 'node:stream';
import { createServer } from 'node:tls';
import { expect, onTestFinished, test } from 'vitest';
import { makeAuthority } from '../support/authority.ts';
import { makeCluster } from '../support/cluster.ts';
import { cairnHere } from '../support/command.ts';
import { listenDuringTest } from '../support/listen.ts';

test('one environment variable lets the orderer, the CLI and doctor connect to a handshake_first server', async () => {
  const cluster = await makeCluster({ orderers: 1 });
  onTestFinished(() => cluster.close());
  await cluster.startNats();
  const { caFile, certify } = makeAuthority(cluster.directory);
  const { certFile, keyFile } = certify('nats', 'IP:127.0.0.1');
  // nats-server 2.9 has no handshake_first, so a proxy terminates TLS and modifies the greeting.
  const files = { cert: readFileSync(certFile), key: readFileSync(keyFile) };
  const proxy = createServer(files, (client) => {
    const server = connect(Number(new URL(cluster.natsUrl).port), '127.0.0.1');
    pipeline(client, server, () => {});
    server.once('data', (greeting) => {
      client.write(String(greeting).replace('{', '{"tls_required":true,'));
      pipeline(server, client, () => {});
    });
  });
  const url = `tls://127.0.0.1:${await listenDuringTest(proxy)}`;
  const environment = {
    CAIRN_NATS_SERVERS: url,
    CAIRN_NATS_TLS_CA_FILE: caFile,
    CAIRN_NATS_TLS_HANDSHAKE_FIRST: 'true',
  };
  const cairn = (...words: string[]) =>
    cairnHere([...words, '--dir', cluster.directory, '--server', url], { environment });

  await cluster.start('orderer1', environment);
  await cluster.waitForNats();
  expect(await cairn('channel', 'create', '-f', cluster.definitions)).toMatchObject({
    exitCode: 0,
  });
  await cluster.settled();
  expect(await cairn('submit', '-c', 'mychannel', 'hello', '--user', 'client')).toMatchObject({
    stderr: '',
  });
  const { stdout, stderr } = await cairn('doctor', '--config', cluster.place('orderer1').config);
  expect(stdout + stderr).toContain('NATS accepts its login.');
  expect(stdout + stderr).toMatch(/Version \S+, messages up to/);
});
