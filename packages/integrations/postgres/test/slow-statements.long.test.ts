/** The connector asks the server why a statement is slow, which must not add to the server's trouble. */
import { connect, createServer } from 'node:net';
import { pipeline } from 'node:stream';
import { listenDuringTest } from '@cairn/test/support/listen';
import { findPostgres, startPostgres } from '@cairn/test/support/postgres-server';
import { expect, onTestFinished, test } from 'vitest';
import { Database } from '../src/index.ts';

test.skipIf(findPostgres() === null)(
  'a slow statement opens only one more connection to a pooler that has no free session',
  async () => {
    const server = await startPostgres();
    onTestFinished(() => server.close());
    let connections = 0;
    const pooler = createServer((socket) => {
      onTestFinished(() => void socket.destroy());
      if (++connections > 1) return;
      pipeline(socket, connect(server.port, '127.0.0.1'), socket, () => {});
    });
    const port = await listenDuringTest(pooler);
    const url = `postgres://cairn@127.0.0.1:${port}/postgres?sslmode=disable&connect_timeout=60`;
    const database = new Database(url, 'cairn', {});
    onTestFinished(() => database.close());

    await database.query('SELECT pg_sleep(7)');

    expect(connections).toBe(2);
  },
);
