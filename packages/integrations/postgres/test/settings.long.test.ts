/** Under each unusual but legitimate setting, the connector either works or names the setting. */
import { connect, createServer, type Socket } from 'node:net';
import { cairn } from '@cairn/test/support/command';
import { listenDuringTest } from '@cairn/test/support/listen';
import { findPostgres } from '@cairn/test/support/postgres-server';
import { until } from '@cairn/test/support/until';
import { afterAll, beforeAll, describe, expect, onTestFinished, test } from 'vitest';
import { Database, tablesStatus } from '../src/index.ts';
import { Setting } from './support/setting.ts';

const forceRowSecurity = (table: string): string =>
  `ALTER TABLE cairn.${table} ENABLE ROW LEVEL SECURITY, FORCE ROW LEVEL SECURITY;`;
const trigger = (event: string, body: string): string => `
  CREATE FUNCTION guard() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN ${body}; END $$;
  CREATE TRIGGER company_rule ${event} FOR EACH ROW EXECUTE FUNCTION guard()`;

/** Applied before the schema is created. `THIS` stands for the database and its owner. */
const harmlessDefaults = [
  ...[
    "default_transaction_isolation = 'serializable'",
    "default_transaction_isolation = 'repeatable read'",
    "lock_timeout = '1ms'",
    "idle_in_transaction_session_timeout = '1ms'",
    "search_path = ''",
    'standard_conforming_strings = off',
    "bytea_output = 'escape'",
    'extra_float_digits = -15',
    "client_encoding = 'LATIN1'",
    "timezone = 'Pacific/Chatham'",
    "datestyle = 'German, DMY'",
    "max_stack_depth = '100kB'",
    'session_replication_role = replica',
    'synchronous_commit = off',
    'row_security = off',
    'quote_all_identifiers = on',
    "plpgsql.extra_errors = 'all'",
  ].map((each) => `ALTER ROLE THIS SET ${each}`),
  'CREATE PUBLICATION warehouse FOR ALL TABLES',
  'ALTER DEFAULT PRIVILEGES FOR ROLE THIS REVOKE EXECUTE ON FUNCTIONS FROM PUBLIC',
  'CREATE SCHEMA cairn AUTHORIZATION THIS; REVOKE CREATE ON DATABASE THIS FROM THIS',
];

/** Applied to existing tables. */
const harmlessChanges = [
  `ALTER ROLE THIS SET statement_timeout = '500ms';
    ${trigger('AFTER INSERT ON cairn.blocks', 'PERFORM pg_sleep(0.6); RETURN NEW')}`,
  'ALTER TABLE cairn.outbox ENABLE ROW LEVEL SECURITY',
  `${forceRowSecurity('outbox')} CREATE POLICY everything ON cairn.outbox TO THIS USING (true)`,
  `CREATE INDEX ON cairn.transactions (time); CREATE INDEX ON cairn.transactions USING gin (data)`,
  'ALTER TABLE cairn.outbox ADD COLUMN source text, REPLICA IDENTITY FULL',
  `CREATE TABLE public.audit (id text); GRANT INSERT ON audit TO THIS;
    ${trigger('AFTER INSERT ON cairn.transactions', 'INSERT INTO audit VALUES (NEW.id); RETURN NEW')}`,
];

/** Applied to existing tables, with the words that must identify the cause. */
const obstacles: readonly (readonly [string, RegExp])[] = [
  [
    `${forceRowSecurity('outbox')} CREATE POLICY programs ON cairn.outbox FOR INSERT WITH CHECK (true)`,
    /Row-level security .*cairn.outbox.*programs/,
  ],
  [
    `${forceRowSecurity('outbox')} CREATE POLICY readers ON cairn.outbox FOR SELECT USING (true)`,
    /Row-level security .*readers/,
  ],
  [
    `${forceRowSecurity('transactions')} CREATE POLICY everything ON cairn.transactions USING (true);
    CREATE POLICY tenant ON cairn.transactions AS RESTRICTIVE USING (id < 'a')`,
    /Row-level security .*tenant/,
  ],
  [forceRowSecurity('ledger'), /Row-level security .*cairn.ledger/],
  [
    `CREATE INDEX by_amount ON cairn.transactions (((data->>'pay')::numeric)) WHERE id = 'THIS'`,
    /block \d+ \(THIS\).*"5,50".*index by_amount/,
  ],
  [
    `CREATE UNIQUE INDEX once ON cairn.transactions ((true)) WHERE id = 'THIS' OR id = 'first'`,
    /block \d+ \(THIS\).*"once"/,
  ],
  [
    `ALTER TABLE cairn.transactions ADD CONSTRAINT small CHECK (length(payload) < 5) NOT VALID`,
    /block \d+ \(THIS\).*"small"/,
  ],
  [
    trigger('BEFORE INSERT ON cairn.transactions', "RAISE 'no'"),
    /trigger company_rule on transactions/,
  ],
  ...[
    ['transactions', 'NEW.id := upper(NEW.id)'],
    ['transactions', "NEW.payload := 'redacted'"],
    ['transactions', 'NEW.time := now()'],
    ['blocks', "NEW.header := 'x'"],
  ].map(([table, change]): [string, RegExp] => [
    trigger(`BEFORE INSERT ON cairn.${table}`, `${change}; RETURN NEW`),
    new RegExp(`changed a row.*trigger company_rule on ${table}`),
  ]),
  [trigger('BEFORE INSERT ON cairn.transactions', 'RETURN NULL'), /skipped.*trigger company_rule/],
  [
    trigger('BEFORE DELETE ON cairn.outbox', 'RETURN NULL'),
    /skipped.*trigger company_rule on outbox/,
  ],
  [
    trigger('BEFORE UPDATE ON cairn.ledger', 'DELETE FROM absent'),
    /"absent" does not exist \(in the function .*guard\(\)\)\.$/,
  ],
  ['CREATE RULE keep AS ON DELETE TO cairn.outbox DO INSTEAD NOTHING', /skipped.*rule keep/],
  ['ALTER TABLE cairn.outbox DISABLE TRIGGER ALL', /ENABLE ALWAYS TRIGGER assign_position/],
  [
    'CREATE PUBLICATION warehouse FOR ALL TABLES; ALTER TABLE cairn.ledger REPLICA IDENTITY NOTHING',
    /REPLICA IDENTITY/,
  ],
  ['REVOKE DELETE ON cairn.outbox FROM THIS', /permission denied for table outbox/],
  ['ALTER ROLE THIS SET default_transaction_read_only = on', /default_transaction_read_only/],
  ['ALTER ROLE THIS CONNECTION LIMIT 1', /too many connections for role/],
];

describe.skipIf(findPostgres() === null)(
  'in a database that it does not own, the connector',
  () => {
    let setting: Setting;
    let databases = 0;

    beforeAll(async () => {
      setting = await Setting.start();
      await setting.channel.submit('x', { id: 'first' });
    });
    afterAll(() => setting?.close());

    /** Creates a database with an owner of the same name, who is not a superuser. */
    async function createShop() {
      const name = `shop${++databases}`;
      const postgres = await setting.connect();
      await postgres.query(`CREATE USER ${name}`);
      await postgres.query(`CREATE DATABASE ${name} OWNER ${name}`);
      const admin = await setting.connect(name);
      const options = { schema: 'cairn', address: setting.server.address(name, { user: name }) };
      const run = (statements: string) => admin.query(statements.replaceAll('THIS', name));
      const isCopied = async (id: string): Promise<boolean> =>
        (await run(`SELECT FROM cairn.transactions WHERE id = '${id}'`)).rowCount === 1;
      const createTables = async (): Promise<void> => {
        const keeper = await setting.working(options);
        const { height } = await setting.channel.info();
        await until('all blocks are copied', () => keeper.height() === height);
        await keeper.stop();
      };
      const insert = (id = name) =>
        run(
          `INSERT INTO cairn.outbox (id, payload) VALUES ('${id}', '{"pay": "5,50", "to": "Zoë €"}')`,
        );
      const status = () =>
        cairn([
          'status',
          '--postgres',
          setting.server.address(name),
          '--dir',
          setting.cluster.directory,
        ]);
      return { name, options, run, isCopied, createTables, insert, status };
    }

    test.each([...harmlessDefaults, ...harmlessChanges])('works after %s', async (statements) => {
      const { name, options, run, isCopied, createTables, insert } = await createShop();
      if (harmlessChanges.includes(statements)) await createTables();
      await run(statements);
      const keeper = await setting.working(options);
      await insert();
      await until(`the row is ordered`, () => keeper.messages.length > 0 || isCopied(name));
      expect(keeper.messages).toEqual([]);
      expect((await setting.verify(name, 'cairn', name)).faults).toEqual([]);
    });

    test.each(obstacles)('names the cause after %s', async (statements, cause) => {
      const { name, options, run, createTables, insert } = await createShop();
      await createTables();
      await run(statements);
      await insert();
      const { messages } = setting.keep(options);
      await until('an error is reported', () => messages.length > 0);
      expect(messages[0]).toMatch(new RegExp(cause.source.replace('THIS', name)));
    });

    test('reports hidden rows in its status until the row security policy is removed', async () => {
      const { name, options, run, isCopied, insert, status } = await createShop();
      await setting.working(options);
      await run(forceRowSecurity('outbox'));
      await insert();
      const failed = await until(
        'the status fails',
        async () => {
          const result = await status();
          return result.stdout.includes('Row-level security') && result;
        },
        30_000,
      );
      expect(failed.exitCode).toBe(4);
      await expect(setting.verify(name, 'cairn', name)).rejects.toThrow('Row-level security');
      await run('ALTER TABLE cairn.outbox NO FORCE ROW LEVEL SECURITY');
      await until('the row is ordered', () => isCopied(name));
      await until('the status passes', async () => (await status()).exitCode === 0, 30_000);
      await run(`INSERT INTO cairn.outbox (payload, refused) VALUES ('x', 'ID_CONFLICT')`);
      expect(await status()).toMatchObject({
        exitCode: 4,
        stdout: expect.stringContaining('1 row rejected'),
      });
    });

    test('names the session that holds a lock, and leaves no statement waiting', async () => {
      const { name, options, run, isCopied, createTables, insert } = await createShop();
      await createTables();
      const keeper = await setting.working(options);
      const migration = await setting.connect(name);
      await migration.query(
        `SET application_name = 'migration'; BEGIN; CREATE INDEX ON cairn.transactions (time)`,
      );
      await insert();
      await until('the lock is reported', () => keeper.messages.length > 0, 30_000);
      expect(keeper.messages[0]).toMatch(
        /lock on cairn.transactions, held by process \d+ .*"migration"/,
      );
      expect((await run('SELECT FROM pg_locks WHERE NOT granted')).rowCount).toBeLessThanOrEqual(1);
      await migration.query('COMMIT');
      await until('the row is ordered', () => isCopied(name));
    });

    test('is replaced by a standby connector if its network fails before a COMMIT, and keeps running', async () => {
      const { name, options, isCopied, createTables, insert } = await createShop();
      await createTables();
      // The network goes silent after the connector has locked the `ledger` table.
      let network: 'up' | 'armed' | 'down' = 'up';
      const sockets: Socket[] = [];
      const proxy = createServer((client) => {
        const server = connect(setting.server.port, '127.0.0.1');
        server.on('error', () => {}).pipe(client);
        client.on('error', () => {}).on('close', () => network === 'down' || server.destroy());
        client.on('data', (bytes) => {
          if (network !== 'down') server.write(bytes);
          if (network === 'armed' && bytes.includes('SET checkpoint')) network = 'down';
        });
        sockets.push(client, server);
      });
      const address = `postgres://${name}@127.0.0.1:${await listenDuringTest(proxy)}/${name}`;
      const active = await setting.working({ ...options, address });
      const standby = setting.keep(options);
      await until('the standby waits', () => standby.height() === null);
      network = 'armed';
      await insert();
      await until('the network is down', () => network === 'down');
      await until('the standby has copied the row', () => isCopied(name), 40_000);
      network = 'up';
      for (const socket of sockets) socket.destroy();
      await until('the old connector waits', () => active.height() === null, 40_000);
    });

    test('does not conflict with itself in a SERIALIZABLE database', async () => {
      const { options, run } = await createShop();
      await run(`ALTER DATABASE THIS SET default_transaction_isolation = 'serializable'`);
      const database = new Database(options.address, 'cairn', {});
      onTestFinished(() => database.close());
      expect(await database.query('SHOW transaction_isolation')).toEqual([
        { transaction_isolation: 'read committed' },
      ]);
    });

    test('is not reported as healthy if a row is stuck without an error', async () => {
      const { name, options, run } = await createShop();
      await setting.working(options);
      await run(trigger('BEFORE UPDATE ON cairn.outbox', 'RETURN NULL'));
      await run(
        `INSERT INTO cairn.outbox (payload, created_at) VALUES ('x', now() - interval '1 minute')`,
      );
      const database = new Database(setting.server.address(name), 'cairn', {});
      onTestFinished(() => database.close());
      expect((await tablesStatus(database)).problem).toMatch(
        /waiting for \d+ s.*trigger company_rule/,
      );
    });

    test('names a synchronous replica that is missing', async () => {
      const { options, run } = await createShop();
      const keeper = await setting.working(options);
      await run(`ALTER SYSTEM SET synchronous_standby_names = 'absent'`);
      await run('SELECT pg_reload_conf()');
      await until(
        'the replica is reported',
        async () => {
          // Only a commit that writes something waits for the replica.
          await setting.channel.submit('x');
          return keeper.messages.some((each) => each.includes('synchronous_standby_names'));
        },
        60_000,
      );
      await run('ALTER SYSTEM RESET synchronous_standby_names');
      await run('SELECT pg_reload_conf()');
    });
  },
);
