/** A schema that release 0.5 created is verified as it is, and upgraded in place. */
import { readFileSync } from 'node:fs';
import { findPostgres } from '@cairn/test/support/postgres-server';
import { until } from '@cairn/test/support/until';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { Setting } from './support/setting.ts';

const oldSchema = readFileSync(new URL('support/schema-0.5.sql', import.meta.url), 'utf8');
const nested = (depth: number): string => '['.repeat(depth) + ']'.repeat(depth);

describe.skipIf(findPostgres() === null)('a schema of release 0.5', () => {
  let setting: Setting;
  const sql = (statements: string): string => setting.server.sql(statements);

  beforeAll(async () => {
    setting = await Setting.start();
  });
  afterAll(() => setting?.close());

  test('keeps its rows, privileges and views, and gains the new guarantees', async () => {
    const payloads = {
      nul: '{"pay": 5, "note": "\\u0000"}',
      deep: nested(5_000),
      plain: '{"pay": 7}',
    };
    for (const [id, payload] of Object.entries(payloads))
      await setting.channel.submit(payload, { id });
    const source = await setting.working({ schema: 'fresh' });
    await until(
      'the rows are copied',
      () => sql('SELECT count(*) FROM fresh.transactions') === '3',
    );
    await source.stop();
    const columns = 'block, index, time, id, payload';
    sql(`${oldSchema}
      INSERT INTO cairn.ledger SELECT 1, channel, channel_id, bytes_max, checkpoint, gen_random_uuid(), 'infinity' FROM fresh.ledger;
      INSERT INTO cairn.blocks TABLE fresh.blocks;
      INSERT INTO cairn.transactions (${columns}) SELECT ${columns} FROM fresh.transactions;
      INSERT INTO cairn.outbox (id, payload) VALUES ('old-2', 'x'), ('old-1', 'x');
      CREATE VIEW public.report AS SELECT sum((data->>'pay')::numeric) FROM cairn.transactions;
      CREATE USER shop; GRANT USAGE ON SCHEMA cairn TO shop; GRANT INSERT (id, payload) ON cairn.outbox TO shop;
      ALTER ROLE cairn SET max_stack_depth = '100kB'`);
    // With this stack size, the old function no longer returns the data that it stored.
    expect(await setting.verify('postgres')).toMatchObject({ faults: [], withoutData: 2 });
    expect(sql('TABLE report')).toBe('7');

    const keeper = setting.keep({ schema: 'cairn' });
    await until('it waits for the old connector', () => keeper.height() === null);
    expect(sql('SELECT schema_version FROM cairn.ledger')).toBe('1');
    const admin = await setting.connect();
    await admin.query(
      `UPDATE cairn.ledger SET lease_until = now(); CREATE PUBLICATION everything FOR ALL TABLES`,
    );
    await until('it is active', () => typeof keeper.height() === 'number');
    sql(`SET ROLE shop; INSERT INTO cairn.outbox (id, payload) VALUES ('new', 'x')`);
    await setting.ordered('cairn');

    const ids = `SELECT string_agg(id, ' ' ORDER BY block, index) FROM cairn.transactions`;
    expect(sql(ids)).toBe('nul deep plain old-2 old-1 new');
    expect(sql('TABLE report')).toBe('12');
    expect((await setting.verify('postgres')).faults).toEqual([]);
    expect(keeper.messages).toEqual([]);
    const definitionOf = (schema: string): string[] =>
      setting.server
        .run('pg_dump', ['-sx', '-n', schema, 'postgres'])
        .replaceAll(schema === 'fresh' ? /\bfresh\b/g : /\bcairn\b/g, 'cairn')
        .split('\n')
        .filter((line) => !/^(--|\\|COMMENT)/.test(line));
    expect(definitionOf('cairn')).toEqual(definitionOf('fresh'));
  });
});
