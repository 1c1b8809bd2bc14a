/** What `cairn verify --postgres` finds in tables that a superuser has altered. */

import { findPostgres } from '@cairn/test/support/postgres-server';
import { until } from '@cairn/test/support/until';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { Setting } from './support/setting.ts';

describe.skipIf(findPostgres() === null)('verifying the rows', () => {
  let setting: Setting;
  /** Each change is made in its own copy of this database. */
  const original = 'postgres';

  const audit = (database: string) => setting.verify(database);

  beforeAll(async () => {
    setting = await Setting.start();
    const { channel } = setting;
    for (let block = 0; block < 10; block++) {
      await Promise.all([0, 1, 2].map((at) => channel.submit(`{"n": ${at}.10}`)));
    }
  });
  afterAll(() => setting?.close());

  test('succeeds at any time during the initial copy, and afterwards', async () => {
    const payload = new Uint8Array(20_000).fill(0x20);
    const rows = Array.from({ length: 500 }, () => ({ payload }));
    for await (const _ of setting.channel.submitMany(rows));
    const { height } = await setting.channel.info();
    const keeper = setting.keep({ schema: 'cairn' });
    const heights = new Set<number>();
    await until(
      'all is copied',
      async () => {
        if (!keeper.height()) return false;
        const { faults, certified } = await audit(original);
        expect(faults).toEqual([]);
        heights.add(certified?.blocks ?? 0);
        return certified?.blocks === height;
      },
      60_000,
    );
    await keeper.stop();
    expect(heights.size).toBeGreaterThan(1);
  });

  /**
   * Blocks 1 to 10 have at least one transaction each, so the first transactions have the same
   * `block` and `index` in every run.
   */
  const changes: readonly (readonly [string, string, RegExp])[] = [
    [
      'a payload',
      `UPDATE cairn.transactions SET payload = '{"n": 1.11}' WHERE block = 3 AND index = 0`,
      /3 the block was changed/,
    ],
    [
      'an id',
      `UPDATE cairn.transactions SET id = 'x' WHERE block = 3 AND index = 0`,
      /3 the block was changed.*have the ids x\b.*"cairn fetch 3 /,
    ],
    [
      'a time',
      `UPDATE cairn.transactions SET time = time + interval '1 day' WHERE block = 4 AND index = 0`,
      /4 the time of transaction 0 \(\S+\)/,
    ],
    [
      'data',
      `ALTER TABLE cairn.transactions ALTER data DROP EXPRESSION;
       UPDATE cairn.transactions SET data = '{"n": 0.10000000000000000001}' WHERE block = 5 AND index = 0`,
      /5 the data column of transaction 0/,
    ],
    [
      'the function that makes data',
      `CREATE OR REPLACE FUNCTION cairn.json_of(payload bytea) RETURNS jsonb LANGUAGE sql IMMUTABLE AS $$ SELECT '1'::jsonb $$`,
      /null the function json_of was changed/,
    ],
    [
      'a row that is removed',
      'DELETE FROM cairn.transactions WHERE block = 6 AND index = 0',
      /6 transaction 0 is missing.*"cairn fetch 6 /,
    ],
    [
      'a row that is added',
      `INSERT INTO cairn.transactions (block, index, time, id, payload) VALUES (7, 99, now(), 'new', 'x')`,
      /7 unexpected row: transaction 99 with the id new/,
    ],
    [
      'a second copy of a row',
      `CREATE TABLE copies () INHERITS (cairn.transactions);
       INSERT INTO copies (block, index, time, id, payload)
       SELECT block, index, time, id, payload FROM cairn.transactions WHERE block = 7 AND index = 0`,
      /^7 unexpected row: transaction 0 with the id \S+$/,
    ],
    [
      'a second copy of a block',
      `CREATE TABLE copies () INHERITS (cairn.blocks);
       INSERT INTO copies SELECT * FROM cairn.blocks WHERE number = 7`,
      /^7 the block is stored more than once$/,
    ],
    [
      'a row that is moved',
      'UPDATE cairn.transactions SET block = 9, index = 99 WHERE block = 8 AND index = 0',
      /8 transaction 0 is missing\..*; 9 unexpected row/,
    ],
    [
      'a row of no block',
      `INSERT INTO cairn.transactions (block, index, time, id, payload) VALUES (9999, 0, now(), 'new', 'x')`,
      /9999 unexpected row/,
    ],
    [
      'a row before block 0',
      `INSERT INTO cairn.transactions (block, index, time, id, payload) VALUES (-1, 0, now(), 'new', 'x')`,
      /^-1 unexpected row/,
    ],
    [
      'a row of the largest number',
      `INSERT INTO cairn.transactions (block, index, time, id, payload) VALUES (9223372036854775807, 0, now(), 'new', 'x')`,
      /unexpected row: transaction 0 with the id new$/,
    ],
    [
      'a block before block 0',
      `INSERT INTO cairn.blocks SELECT -1, header FROM cairn.blocks WHERE number = 1`,
      /^-1 the block number is negative/,
    ],
    [
      'a signature without an author',
      `UPDATE cairn.transactions SET author_signature = 'x' WHERE block = 3 AND index = 0`,
      /^3 the block was changed/,
    ],
    [
      'an author without a signature',
      `UPDATE cairn.transactions SET author = sha256('x') WHERE block = 3 AND index = 0`,
      /^3 the block was changed/,
    ],
    [
      'the name of the channel',
      `UPDATE cairn.ledger SET channel = 'other'`,
      /^null the table ledger does not refer to the channel/,
    ],
    [
      'the id of the channel',
      `UPDATE cairn.ledger SET channel_id = repeat('0', 64)`,
      /^null the table ledger does not refer to the channel/,
    ],
    [
      'a header',
      'UPDATE cairn.blocks SET header = set_byte(header, 120, 1) WHERE number = 5',
      /^5 the block was changed/,
    ],
    [
      'a block that is removed',
      'DELETE FROM cairn.blocks WHERE number = 5; DELETE FROM cairn.transactions WHERE block = 5',
      /^5 the block is missing$/,
    ],
    [
      'the configuration',
      'UPDATE cairn.blocks SET header = set_byte(header, 300, 1) WHERE number = 0',
      /^0 the block was changed/,
    ],
    [
      'the newest blocks',
      'DELETE FROM cairn.blocks WHERE number > 8; DELETE FROM cairn.transactions WHERE block > 8',
      /^9 the block is missing, as are all blocks up to \d+$/,
    ],
    [
      'the checkpoint',
      `UPDATE cairn.ledger SET checkpoint = replace(checkpoint, 'old ', 'old 1')`,
      /\d+ the block is missing/,
    ],
    [
      'the signatures',
      `UPDATE cairn.ledger SET checkpoint = regexp_replace(checkpoint, 'orderer1 ....', 'orderer1 AAAA')`,
      /null The certificate of the copy does not verify/,
    ],
  ];

  let copies = 0;
  test.each(changes)('reveals which position was altered: %s', async (_, change, expected) => {
    // Each case gets its own database, because the previous case's session may still be closing.
    const copy = `changed${++copies}`;
    // The server waits for the template's other sessions to end. One that this process was still
    // opening ends only if the event loop runs, so the statement must not block it.
    const session = await setting.connect(original);
    await session.query(`CREATE DATABASE ${copy} TEMPLATE ${original}`);
    setting.server.sql(change, copy);
    const { faults } = await audit(copy);
    expect(faults.map(({ block, message }) => `${block} ${message}`).join('; ')).toMatch(expected);
  });

  test('gives the same result after a dump and a restore', async () => {
    const dump = setting.server.run('pg_dump', ['-n', 'cairn', original]);
    setting.server.sql('CREATE DATABASE restored');
    setting.server.sql(dump, 'restored');
    const [before, after] = [await audit(original), await audit('restored')];
    expect(after).toEqual(before);
    expect(after.faults).toEqual([]);
  });
});
