/**
 * Database transactions that stay open or insert very many rows. Each row is ordered once, in the
 * right position.
 */
import { setTimeout as delay } from 'node:timers/promises';
import { findPostgres } from '@cairn/test/support/postgres-server';
import { until } from '@cairn/test/support/until';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { Setting } from './support/setting.ts';

/** Set `ROWS=1000000` to test with a million rows. */
const rows = Number(process.env.ROWS ?? 100_000);
/** Longer than the connector's own timeouts and the interval at which it samples transaction ids. */
const OPEN_MS = 12_000;

describe.skipIf(findPostgres() === null)('a long transaction', () => {
  let setting: Setting;
  const sql = (statements: string): string => setting.server.sql(statements);

  beforeAll(async () => {
    setting = await Setting.start();
  });
  afterAll(() => setting?.close());

  test('is ordered soon after its COMMIT, and does not delay other transactions', async () => {
    await setting.working({ schema: 'slow' });
    const [slow, quick] = [await setting.connect(), await setting.connect()];
    await slow.query('BEGIN');
    await slow.query(`INSERT INTO slow.outbox (id, payload) VALUES ('slow', 'x')`);
    const startMs = performance.now();
    for (let at = 0; performance.now() - startMs < OPEN_MS; at++) {
      const id = `quick-${at}`;
      await quick.query('INSERT INTO slow.outbox (id, payload) VALUES ($1, $2)', [id, 'x']);
      const found = `SELECT 1 FROM slow.transactions WHERE id = '${id}'`;
      await until('the others are ordered', () => sql(found) === '1', 20_000);
      await delay(1_000);
    }
    await slow.query('COMMIT');
    const found = `SELECT 1 FROM slow.transactions WHERE id = 'slow'`;
    await until('it is ordered, too', () => sql(found) === '1', 15_000);
  }, 300_000);

  test(`with ${rows} rows keeps their order`, async () => {
    await setting.working({ schema: 'many' });
    const program = await setting.connect();
    await program.query(`INSERT INTO many.outbox (id, payload)
      SELECT 'many-' || number, number::text FROM generate_series(1, ${rows}) AS number`);
    const waiting = 'SELECT count(*) FROM many.outbox';
    await until('the outbox is empty', () => sql(waiting) === '0', 1_500_000);
    const positions = `SELECT count(*), count(*) FILTER (WHERE data::bigint = place) FROM (
      SELECT data, row_number() OVER (ORDER BY block, index) AS place
      FROM many.transactions WHERE id ~ '^many-') AS ordered`;
    expect(sql(positions)).toBe(`${rows}|${rows}`);
  }, 1_800_000);
});
