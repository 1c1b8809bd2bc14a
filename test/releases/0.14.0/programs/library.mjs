// A submission whose outcome is unknown names its cause. A local proxy provides the outage.
import assert from 'node:assert/strict';
import { randomUUID } from 'node:crypto';
import { once } from 'node:events';
import { readFileSync } from 'node:fs';
import { createConnection, createServer } from 'node:net';
import { connect } from '@cairn/client';

const { nats, creds } = JSON.parse(readFileSync('.cairn/cluster.json', 'utf8'));
const { hostname, port } = new URL(nats);
const sockets = [];
let isDown = false;
const proxy = createServer((socket) => {
  if (isDown) return socket.destroy();
  const server = createConnection(Number(port), hostname);
  for (const each of [socket, server]) sockets.push(each.on('error', () => {}));
  socket.pipe(server).pipe(socket);
});
await once(proxy.listen(0, '127.0.0.1'), 'listening');

const servers = [`nats://127.0.0.1:${proxy.address().port}`];
const client = await connect({ servers, credentials: creds });
const channel = client.channel('mychannel');
await channel.submit('login');

isDown = true;
for (const socket of sockets) socket.destroy();
const id = randomUUID();
const error = await channel.submit('export', { id, timeoutMs: 2_000 }).catch((failure) => failure);
assert.deepEqual([error.code, error.cause.code], ['OUTCOME_UNKNOWN', 'DISCONNECTED']);
const [{ outcome }] = await channel.submitMany([{ id, payload: 'export' }], { timeoutMs: 500 });
assert.deepEqual([outcome.error.code, outcome.error.cause], ['OUTCOME_UNKNOWN', 'DISCONNECTED']);

isDown = false;
assert.equal((await channel.submit('export', { id, untilCommitted: true })).duplicate, false);
await client.close();
proxy.close();
