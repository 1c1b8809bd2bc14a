/** Tests which data survives a database crash. */

import { findPostgres } from '@cairn/test/support/postgres-server';
import { until } from '@cairn/test/support/until';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { Setting } from './support/setting.ts';

describe.skipIf(findPostgres() === null)('a database that crashes', () => {
  let setting: Setting;
  beforeAll(async () => {
    setting = await Setting.start();
  });
  afterAll(() => setting?.close());

  test('keeps the rows that the ledger has ordered, even with asynchronous commits', async () => {
    const { server, channel } = setting;
    // Commits reach the disk only when a session waits for one.
    server.sql(`ALTER SYSTEM SET synchronous_commit = off; ALTER SYSTEM SET wal_writer_delay = '10s';
      ALTER SYSTEM SET wal_writer_flush_after = 0; SELECT pg_reload_conf()`);
    const keeper = await setting.working({ schema: 'cairn' });
    const program = await setting.connect();
    for (let crash = 0; crash < 3; crash++) {
      const id = `crash-${crash}`;
      const database = crash === 0 ? program : await setting.connect();
      await database.query('CREATE TABLE IF NOT EXISTS paid (id text)');
      await database.query('BEGIN');
      await database.query('INSERT INTO paid VALUES ($1)', [id]);
      await database.query('INSERT INTO cairn.outbox (id, payload) VALUES ($1, $2)', [id, 'x']);
      await database.query('COMMIT');
      await until(
        'it is ordered',
        async () => (await channel.transaction(id)).state === 'committed',
      );
      await server.kill();
      await server.start();
      expect(server.sql(`SELECT id FROM paid WHERE id = '${id}'`)).toBe(id);
      await until(
        'it is copied',
        () => server.sql(`SELECT id FROM cairn.transactions WHERE id = '${id}'`) === id,
      );
    }
    await keeper.stop();
  });
});
