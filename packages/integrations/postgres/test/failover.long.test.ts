/**
 * Failover to a replica that lacks commits: the database goes back in time, but the ledger does
 * not.
 */

import { findPostgres } from '@cairn/test/support/postgres-server';
import { until } from '@cairn/test/support/until';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { Setting } from './support/setting.ts';

const UNIQUE_VIOLATION = '23505';

describe.skipIf(findPostgres() === null)('after a failover to a replica that lacks commits', () => {
  let setting: Setting;
  const sql = (statements: string): string => setting.server.sql(statements);

  /** What an application does in one transaction. */
  const pay = async (id: string): Promise<string> => {
    const program = await setting.connect();
    try {
      await program.query('BEGIN');
      await program.query('INSERT INTO paid VALUES ($1)', [id]);
      await program.query('INSERT INTO cairn.outbox (id, payload) VALUES ($1, $1)', [id]);
      await program.query('COMMIT');
      return 'paid';
    } catch (error) {
      return Object(error).code;
    }
  };
  const copied = (id: string): Promise<boolean> =>
    until(
      `${id} is in the table`,
      () => sql(`SELECT 1 FROM cairn.transactions WHERE id = '${id}'`) === '1',
      60_000,
    );

  beforeAll(async () => {
    setting = await Setting.start();
  });
  afterAll(() => setting?.close());

  test('the table is refilled, a join finds lost payments, and nothing is paid twice', async () => {
    const keeper = await setting.working({ schema: 'cairn' });
    sql('CREATE TABLE paid (id text)');
    await pay('kept');
    await copied('kept');
    setting.server.copyToReplica();
    await pay('forgotten');
    await copied('forgotten');
    await setting.server.failOver();
    expect(sql('SELECT id FROM paid')).toBe('kept');
    // The replica is not writable yet, so the command waits.
    await until('the command has noticed it', () => keeper.problems.length > 0);
    sql('SELECT pg_promote()');
    await copied('forgotten');
    const missing = `SELECT id FROM cairn.transactions LEFT JOIN paid USING (id) WHERE paid.id IS NULL`;
    expect(sql(missing)).toBe('forgotten');
    expect(await pay('forgotten')).toBe(UNIQUE_VIOLATION);
    await pay('new');
    await copied('new');
    expect(sql('SELECT count(*), count(DISTINCT id) FROM cairn.transactions')).toBe('3|3');
    await keeper.stop();
  }, 300_000);

  test('restoring an old backup while the command runs leaves no gap', async () => {
    const keeper = await setting.working({ schema: 'cairn' });
    const restore = (from: number) =>
      sql(`BEGIN; DELETE FROM cairn.transactions WHERE block >= ${from};
        DELETE FROM cairn.blocks WHERE number >= ${from}; COMMIT`);
    const numbers = () => sql('SELECT count(*), max(number) + 1 FROM cairn.blocks').split('|');
    const isWhole = () => numbers()[0] === numbers()[1];
    restore(1);
    // Blocks that arrive before the command has checked the table must not hide the missing blocks.
    await pay('after-restore');
    await copied('after-restore');
    expect(isWhole()).toBe(true);
    restore(2);
    await copied('after-restore');
    expect(isWhole()).toBe(true);
    await keeper.stop();
  }, 300_000);
});
