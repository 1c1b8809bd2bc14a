/** The tables' guarantees, each tested with a real PostgreSQL server and a real channel. */
import { readdirSync, readFileSync } from 'node:fs';
import type { ChannelClient } from '@cairn/client';
import { cairn } from '@cairn/test/support/command';
import { findPostgres, hasPgBouncer } from '@cairn/test/support/postgres-server';
import { until } from '@cairn/test/support/until';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { checkSchemaName, Database } from '../src/index.ts';
import { Setting } from './support/setting.ts';

const UNIQUE_VIOLATION = '23505';
const CHECK_VIOLATION = '23514';

describe.skipIf(findPostgres() === null)('a channel in PostgreSQL', () => {
  let setting: Setting;
  const sql = (statements: string): string => setting.server.sql(statements);
  /**
   * This is asynchronous because `sql` blocks the process, which would deadlock if a connector in
   * the same process held a needed lock.
   */
  const change = async (statements: string): Promise<void> =>
    void (await (await setting.connect()).query(statements));
  const untilFound = (what: string, rows: string): Promise<boolean> =>
    until(what, () => sql(rows) !== '', 20_000);

  beforeAll(async () => {
    const signed = 'channel: signed\n';
    setting = await Setting.start({
      orderers: 1,
      users: ['billing'],
      channels: { mychannel: 'channel: mychannel\n', signed },
    });
  });
  afterAll(() => setting?.close());

  test('a row is submitted on COMMIT, and never after a rollback', async () => {
    await setting.working({ schema: 'plain' });
    const program = await setting.connect();
    await program.query('BEGIN');
    await program.query(`INSERT INTO plain.outbox (id, payload) VALUES ('undone', 'x')`);
    await program.query('ROLLBACK');
    await program.query('BEGIN');
    await program.query(`INSERT INTO plain.outbox (id, payload) VALUES ('kept', '{"pay": 5}')`);
    await program.query('SAVEPOINT one');
    await program.query(`INSERT INTO plain.outbox (id, payload) VALUES ('undone-too', 'x')`);
    await program.query('ROLLBACK TO one');
    await program.query('COMMIT');
    await setting.ordered('plain');
    expect(sql(`SELECT id, data->>'pay' FROM plain.transactions WHERE id ~ 'kept|undone'`)).toBe(
      'kept|5',
    );
  });

  test('a row is always in exactly one of the two tables, and rows keep commit order', async () => {
    await setting.working({ schema: 'moving' });
    const program = await setting.connect();
    const watcher = await setting.connect();
    const both = `SELECT (SELECT count(*) FROM moving.outbox)::int + (SELECT count(*) FROM moving.transactions WHERE id ~ '^m')::int AS rows`;
    const seen: number[] = [];
    for (let at = 1; at <= 100; at++) {
      await program.query('INSERT INTO moving.outbox (id, payload) VALUES ($1, $2)', [
        `m${at}`,
        `${at}`,
      ]);
      seen.push((await watcher.query(both)).rows[0].rows - at);
    }
    expect(new Set(seen)).toEqual(new Set([0]));
    await setting.ordered('moving');
    const order = sql(`SELECT data FROM moving.transactions WHERE id ~ '^m' ORDER BY block, index`);
    expect(order.split('\n').map(Number)).toEqual(Array.from({ length: 100 }, (_, at) => at + 1));
  });

  test('a row whose id was already ordered also leaves the outbox', async () => {
    await setting.channel.submit('same', { id: 'earlier' });
    await setting.working({ schema: 'earlier' });
    await untilFound('it is copied', `SELECT id FROM earlier.transactions WHERE id = 'earlier'`);
    await change(`ALTER TABLE earlier.outbox DISABLE TRIGGER refuse_insert;
      INSERT INTO earlier.outbox (id, payload) VALUES ('earlier', 'same')`);
    await setting.ordered('earlier');
  });

  test('INSERT rejects what the ledger would reject', async () => {
    await setting.working({ schema: 'refusing' });
    const program = await setting.connect();
    const insert = (id: string, payload: string): Promise<string> =>
      program
        .query('INSERT INTO refusing.outbox (id, payload) VALUES ($1, $2)', [id, payload])
        .then(
          () => 'inserted',
          (error) => error.code,
        );
    const most = 256 * 1024 - 3;
    for (const id of ['', 'a b', 'ä', 'a\n', 'x'.repeat(65), 'config-1']) {
      expect(await insert(id, 'x'), id).toBe(CHECK_VIOLATION);
    }
    const bytes = `INSERT INTO refusing.outbox (payload) VALUES ('{"pay": 5}'::bytea)`;
    await expect(program.query(bytes)).rejects.toThrow('was passed as bytea');
    expect(await insert('empty', '')).toBe(CHECK_VIOLATION);
    expect(await insert('large', 'x'.repeat(most - 4))).toBe(CHECK_VIOLATION);
    expect(await insert('large', 'x'.repeat(most - 5))).toBe('inserted');
    expect(await insert('large', 'y')).toBe(UNIQUE_VIOLATION);
    await setting.ordered('refusing');
    expect(await insert('large', 'x')).toBe(UNIQUE_VIOLATION);
    expect(sql('SELECT count(*) FROM refusing.outbox')).toBe('0');
  });

  test('INSERT rejects an id that is concurrently moving from the outbox to the table', async () => {
    await (await setting.working({ schema: 'racing' })).stop();
    const [program, command] = [await setting.connect(), await setting.connect()];
    await program.query(`INSERT INTO racing.outbox (id, payload) VALUES ('moves', 'x')`);
    await command.query('BEGIN');
    await command.query(`INSERT INTO racing.transactions (block, index, time, id, payload)
      VALUES (900, 0, now(), 'moves', 'x')`);
    await command.query(`DELETE FROM racing.outbox WHERE id = 'moves'`);
    const second = program
      .query(`INSERT INTO racing.outbox (id, payload) VALUES ('moves', 'x')`)
      .then(
        () => 'inserted',
        (error) => error.code,
      );
    await untilFound('it waits', `SELECT 1 FROM pg_locks WHERE NOT granted`);
    await command.query('COMMIT');
    expect(await second).toBe(UNIQUE_VIOLATION);
  });

  test('a new payment never reuses an id, even after a restore has reset the sequences', async () => {
    for (let run = 0; run < 2; run++) {
      const keeper = await setting.working({ schema: 'restored' });
      await change(
        `ALTER TABLE restored.outbox ALTER seq RESTART; ALTER SEQUENCE restored.outbox_position RESTART;
 INSERT INTO restored.outbox (payload) VALUES ('{"pay": 7}')`,
      );
      await setting.ordered('restored');
      await keeper.stop();
    }
    expect(
      sql(`SELECT count(DISTINCT id) FROM restored.transactions WHERE data = '{"pay": 7}'`),
    ).toBe('2');
  });

  test('a row is ordered promptly even if a row inserted after it commits first', async () => {
    await setting.working({ schema: 'late' });
    const [slow, quick] = [await setting.connect(), await setting.connect()];
    await slow.query('BEGIN');
    await slow.query(`INSERT INTO late.outbox (id, payload) VALUES ('slow', 'x')`);
    await quick.query(`INSERT INTO late.outbox (id, payload) VALUES ('quick', 'x')`);
    await untilFound(
      'the other one is ordered',
      `SELECT 1 FROM late.transactions WHERE id = 'quick'`,
    );
    await slow.query('COMMIT');
    await until(
      'it is ordered',
      () => sql(`SELECT 1 FROM late.transactions WHERE id = 'slow'`),
      10_000,
    );
  });

  test('one request is sent at a time', async () => {
    let [open, mostOpen, requests] = [0, 0, 0];
    async function* submitMany(rows: { id: string; payload: string }[], options: object) {
      requests++;
      open += rows.length;
      mostOpen = Math.max(mostOpen, open);
      for await (const outcome of setting.channel.submitMany(rows, options)) {
        open--;
        yield outcome;
      }
    }
    const channel: ChannelClient = new Proxy(setting.channel, {
      get: (target, name) => {
        const value = name === 'submitMany' ? submitMany : Reflect.get(target, name, target);
        return typeof value === 'function' ? value.bind(target) : value;
      },
    });
    await setting.working({ schema: 'single', channel });
    const rows = `SELECT 'single-' || number, number::text FROM generate_series(1, 5000) AS number`;
    sql(`INSERT INTO single.outbox (id, payload) ${rows}`);
    await setting.ordered('single');
    expect([mostOpen, requests >= 5]).toEqual([1_200, true]);
    const order = sql(
      `SELECT data FROM single.transactions WHERE id ~ '^single-' ORDER BY block, index`,
    );
    expect(order.split('\n').map(Number)).toEqual(Array.from({ length: 5000 }, (_, at) => at + 1));
  });

  test('a row is marked as refused only if the row itself caused the refusal, and is otherwise retried', async () => {
    const words = ['writer', 'add', 'billing', '-c', 'signed', '--dir', setting.cluster.directory];
    expect((await cairn(words)).exitCode).toBe(0);
    const client = await setting.cluster.sdk();
    const author = `${setting.cluster.directory}/keys/billing.signing.nk`;
    const unsigned = client.channel('signed');
    const keeper = await setting.working({ schema: 'signed', channel: unsigned });
    sql(`INSERT INTO signed.outbox (id, payload) VALUES ('bill', 'x')`);
    await until('the command says why', () => keeper.problems.includes('NOT_SIGNED'));
    expect(sql('SELECT id, refused FROM signed.outbox')).toBe('bill|');
    await keeper.stop();
    const channel = client.channel('signed', { author });
    await setting.working({ schema: 'signed', channel, isSigned: true });
    await setting.ordered('signed');
    expect(sql('SELECT length(author), length(author_signature) FROM signed.transactions')).toBe(
      '32|64',
    );
    await channel.submit('one', { id: 'taken' });
    await change(`ALTER TABLE signed.outbox DISABLE TRIGGER refuse_insert;
      INSERT INTO signed.outbox (id, payload) VALUES ('taken', 'other')`);
    await untilFound('it is refused', 'SELECT 1 FROM signed.outbox WHERE refused IS NOT NULL');
    expect(sql('SELECT id, refused FROM signed.outbox')).toBe('taken|ID_CONFLICT');
  });

  test.skipIf(!hasPgBouncer())(
    'only one of two connectors is active, even behind PgBouncer',
    async () => {
      await setting.server.startBouncer();
      const first = await setting.working({ schema: 'shared', bouncer: true });
      const second = setting.keep({ schema: 'shared', bouncer: true });
      await until('the second one waits', () => second.height() === null);
      sql(`INSERT INTO shared.outbox (payload) SELECT 'x' FROM generate_series(1, 3000)`);
      await setting.ordered('shared');
      await first.stop();
      await until('the second one works', () => typeof second.height() === 'number');
      // On a busy machine a reply may be late, and the rows are resent.
      const lasting = (code: string) => code !== 'OUTCOME_UNKNOWN';
      expect([...first.problems, ...second.problems].filter(lasting)).toEqual([]);
    },
  );

  test('no session state and no notifications are used', () => {
    const folder = new URL('../src/', import.meta.url);
    const statements = readdirSync(folder).flatMap((name) =>
      [...readFileSync(new URL(name, folder), 'utf8').matchAll(/`[^`]*`|'[^'\n]*'/g)].map(String),
    );
    const ofSession = /\b(LISTEN|NOTIFY|pg_notify|PREPARE|pg_(try_)?advisory\w*)\b|^.SET (?!LOCAL)/;
    expect(statements.filter((text) => ofSession.test(text))).toEqual([]);
  });

  test('the data column holds every reasonable JSON payload, with any stack size', async () => {
    await setting.working({ schema: 'json' });
    const nested = (depth: number): string => '['.repeat(depth) + ']'.repeat(depth);
    /** Each payload, and the value of its data column. */
    const payloads: readonly (readonly [string | Uint8Array, unknown])[] = [
      ['{"id": "3e1310-9e4711", "text": "\\\\"}', { id: '3e1310-9e4711', text: '\\' }],
      [JSON.stringify({ 'a\0': 'b\0\0' }), { 'a\ufffd': 'b\ufffd\ufffd' }],
      [
        JSON.stringify(['\ud83d', '\ude00\ud83d', '\\u0000']),
        ['\ufffd', '\ufffd\ufffd', '\\u0000'],
      ],
      ['"\\uD83D\\ud83d\\uDE00"', '\ufffd\u{1f600}'],
      ['\ufeff{"pay": 5}', { pay: 5 }],
      [nested(256), JSON.parse(nested(256))],
      [
        JSON.stringify(['['.repeat(300), ...Array(300).fill([])]),
        ['['.repeat(300), ...Array(300).fill([])],
      ],
      ...[nested(257), nested(15_000), nested(100_000), '{"\\"": [1e131071]}', 'pay 5'].map(
        (payload) => [payload, null] as const,
      ),
      [Uint8Array.of(0), null],
      [Uint8Array.of(0x22, 0xe4, 0x22), null],
    ];
    for (const [at, [payload]] of payloads.entries()) {
      await setting.channel.submit(payload, { id: `json-${at}` });
    }
    await untilFound(
      'all are copied',
      `SELECT 1 FROM json.transactions WHERE id = 'json-${payloads.length - 1}'`,
    );
    const rows = `FROM json.transactions WHERE id ~ '^json-'`;
    for (const settings of [
      '',
      `SET max_stack_depth = '100kB'; SET standard_conforming_strings = off;`,
    ]) {
      const data = `SELECT json_agg(json.json_of(payload) ORDER BY block, index) ${rows}`;
      expect(JSON.parse(sql(settings + data))).toEqual(payloads.map(([, value]) => value));
    }
    const { faults, withoutData } = await setting.verify('postgres', 'json');
    expect(faults).toEqual([]);
    expect(withoutData).toBeGreaterThanOrEqual(7);
  });

  test('a schema of another ledger or a later release is not modified', async () => {
    await (await setting.working({ schema: 'later' })).stop();
    const other = (await setting.cluster.sdk()).channel('signed');
    await expect(setting.keep({ schema: 'later', channel: other }).ended).rejects.toMatchObject({
      code: 'CHANNEL_MISMATCH',
    });
    sql('UPDATE later.ledger SET schema_version = 3');
    await expect(setting.keep({ schema: 'later' }).ended).rejects.toMatchObject({
      code: 'SCHEMA_TOO_NEW',
    });
  });

  test('an application table with a conflicting name is reported, and nothing is created', async () => {
    sql('CREATE SCHEMA own; CREATE TABLE own.transactions (amount numeric)');
    await expect(setting.keep({ schema: 'own' }).ended).rejects.toThrow(
      /"transactions" already exists\. Choose another schema with --schema/,
    );
    expect(sql(`SELECT tablename FROM pg_tables WHERE schemaname = 'own'`)).toBe('transactions');
  });

  test('two commands that start concurrently create the tables once', async () => {
    const both = [setting.keep({ schema: 'twins' }), setting.keep({ schema: 'twins' })];
    await until('both have begun', () => both.every(({ height }) => height() !== undefined));
    expect(sql('SELECT count(*) FROM twins.ledger')).toBe('1');
  });

  test('a row inserted directly into `transactions` stops the command with a remedy', async () => {
    const keeper = await setting.working({ schema: 'stray' });
    await change(`INSERT INTO stray.transactions (block, index, time, id, payload)
      VALUES (1000000, 0, now(), 'stray', 'x')`);
    await setting.channel.submit('x', { id: 'stray' });
    await expect(keeper.ended).rejects.toThrow('Applications must insert into outbox');
    // Deleting the lease saves the next command a ten-second wait.
    sql(`DELETE FROM stray.transactions WHERE block = 1000000;
      UPDATE stray.ledger SET lease_until = '-infinity'`);
    await setting.working({ schema: 'stray' });
    await untilFound('it is copied', `SELECT 1 FROM stray.transactions WHERE id = 'stray'`);
  });

  test('the error for a schema without the tables says how to create them', async () => {
    const words = ['status', '--postgres', setting.server.address(), '--schema', 'absent'];
    const { stderr } = await cairn([...words, '--dir', setting.cluster.directory]);
    expect(stderr).toMatch(
      /"absent.ledger" does not exist\. Run ".* postgres.*" to create the tables/,
    );
  });

  test('a connection lost between two statements fails only their transaction', async () => {
    const database = new Database(setting.server.address(), 'cairn');
    const work = database.transaction(async (queries) => {
      const [row] = await queries.query('SELECT pg_backend_pid() AS pid');
      sql(`SELECT pg_terminate_backend(${row?.pid})`);
      // Polling on another connection lets this one notice that it was closed.
      const backend = `SELECT 1 FROM pg_stat_activity WHERE pid = ${row?.pid}`;
      await until(
        'the backend has exited',
        async () => (await database.query(backend)).length === 0,
      );
      await queries.query('SELECT 1');
    });
    await expect(work).rejects.toThrow('not queryable');
    expect(await database.query('SELECT 1 AS one')).toEqual([{ one: 1 }]);
    await database.close();
  });

  test('a schema name cannot inject SQL', () => {
    for (const name of ['', 'A', 'a"; DROP TABLE x', 'pg_shop', 'a'.repeat(64)]) {
      expect(() => checkSchemaName(name)).toThrow('not a valid schema name');
    }
  });

  test('an application needs only the INSERT privilege', async () => {
    await setting.working({ schema: 'rights' });
    sql(
      `CREATE ROLE shop LOGIN; GRANT USAGE ON SCHEMA rights TO shop; GRANT INSERT (id, payload) ON rights.outbox TO shop`,
    );
    const shop = setting.server.address('postgres', { user: 'shop' });
    setting.server.run('psql', [
      '-X',
      '-c',
      `INSERT INTO rights.outbox (payload) VALUES ('x')`,
      shop,
    ]);
    await setting.ordered('rights');
    expect(() =>
      setting.server.run('psql', ['-X', '-c', 'SELECT * FROM rights.ledger', shop]),
    ).toThrow('denied');
  });
});
