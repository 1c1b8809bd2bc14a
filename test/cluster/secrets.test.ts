/** A password in a NATS address must never appear in replies, logs, output or errors. */
import { readFileSync } from 'node:fs';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { makeCluster, type TestCluster } from '../support/cluster.ts';
import { type CommandResult, cairnHere } from '../support/command.ts';

const secret = 'hunter2@home';
let cluster: TestCluster;
let server: string;

beforeAll(async () => {
  cluster = await makeCluster({ orderers: 1 });
  await cluster.startNats();
  server = cluster.natsUrl.replace('://', `://alice:${secret}@`);
  await cluster.start('orderer1', { CAIRN_NATS_SERVERS: server });
  await cluster.found();
});
afterAll(() => cluster?.close());

function expectNoSecret(text: string): void {
  expect(text).toContain('127.0.0.1');
  expect(text).not.toContain('hunter2');
  expect(text).not.toContain('home@');
}

test('the orderer does not show the NATS password over HTTP or in its log', async () => {
  const place = cluster.place('orderer1');
  const reply = await fetch(`${place.http}/v1/cluster`);
  expect(reply.status).toBe(200);
  expectNoSecret(await reply.text());
  expect(readFileSync(place.log, 'utf8')).not.toContain('hunter2');
});

const commands = [
  ...[['status'], ['status', '--json'], ['doctor'], ['doctor', '--json']],
  ...[
    ['submit', '-c', 'mychannel', 'x'],
    ['fetch', '-c', 'mychannel', 'newest'],
  ],
];

test.each(commands)('the command %s %s does not show the NATS password', async (...words) => {
  const nowhere = server.replace(/\d+$/, '1');
  const run = (address: string, more: string[] = []): Promise<CommandResult> =>
    cairnHere([...words, '--dir', cluster.directory, '--server', address, ...more], {
      environment: { CAIRN_NATS_SERVERS: address },
    });
  const found = await run(server, ['--nkey', `${cluster.directory}/keys/client.nk`]);
  expect(found.stdout + found.stderr).not.toContain('hunter2');
  const lost = await run(nowhere, ['--timeout-ms', '500']);
  expect(lost.exitCode).not.toBe(0);
  expectNoSecret(lost.stdout + lost.stderr);
});
