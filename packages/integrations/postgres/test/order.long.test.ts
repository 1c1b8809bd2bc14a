/**
 * Database transactions that locked the same row reach the ledger in commit order. Set `KILLS=20`
 * for a longer run.
 */
import { setTimeout as delay } from 'node:timers/promises';
import { cairn } from '@cairn/test/support/command';
import { findPostgres } from '@cairn/test/support/postgres-server';
import { until } from '@cairn/test/support/until';
import { afterAll, beforeAll, describe, expect, onTestFinished, test } from 'vitest';
import { Setting } from './support/setting.ts';

const kills = Number(process.env.KILLS ?? 2);
const CHECK_VIOLATION = '23514';
/** Much smaller than one request of the connector, so that every backlog overloads the leader. */
const smallQueue = { CAIRN_LIMITS_QUEUE_TRANSACTIONS_MAX: '100' };

describe.skipIf(findPostgres() === null)('commit order', () => {
  let setting: Setting;
  const sql = (statements: string): string => setting.server.sql(statements);
  const idsIn = (schema: string, pattern: string): string[] =>
    sql(
      `SELECT id FROM ${schema}.transactions WHERE id ~ '${pattern}' ORDER BY block, index`,
    ).split('\n');

  beforeAll(async () => {
    const channels = { mychannel: 'channel: mychannel\n', signed: 'channel: signed\n' };
    setting = await Setting.start({ orderers: 3, users: ['billing'], channels });
    const { cluster } = setting;
    await Promise.all(cluster.names.map((name) => cluster.stop(name)));
    await Promise.all(cluster.names.map((name) => cluster.start(name, smallQueue)));
    await cluster.settled();
  }, 300_000);
  afterAll(() => setting?.close());

  test.each([
    ['plain', 'BEGIN'],
    ['immediate', 'BEGIN; SET CONSTRAINTS ALL IMMEDIATE'],
    ['replica', 'BEGIN; SET LOCAL session_replication_role = replica'],
  ])('does not depend on when the INSERT runs (%s)', async (schema, begin) => {
    await (await setting.working({ schema })).stop();
    const [slow, quick] = [await setting.connect(), await setting.connect()];
    const insert = (id: string) =>
      `INSERT INTO ${schema}.outbox (id, payload) VALUES ('${schema}-${id}', 'x')`;
    await slow.query(`${begin}; ${insert('withdrawal')}; ${insert('fee')}`);
    await slow.query(`UPDATE ${schema}.outbox SET payload = 'y'`);
    await quick.query(insert('deposit'));
    await slow.query('COMMIT');
    await setting.working({ schema });
    await setting.ordered(schema);
    expect(idsIn(schema, `^${schema}-`)).toEqual(
      ['deposit', 'withdrawal', 'fee'].map((id) => `${schema}-${id}`),
    );
  });

  test('adds no conflicts between SERIALIZABLE transactions', async () => {
    await setting.working({ schema: 'strict' });
    const clients = [await setting.connect(), await setting.connect(), await setting.connect()];
    const insert = `INSERT INTO strict.outbox (payload) VALUES ('x')`;
    for (const client of clients)
      await client.query(`BEGIN ISOLATION LEVEL SERIALIZABLE; ${insert}`);
    // This runs the commit-time trigger while all three transactions are still open.
    for (const client of clients) await client.query('SET CONSTRAINTS ALL IMMEDIATE');
    for (const client of clients) expect((await client.query('COMMIT')).command).toBe('COMMIT');
  });

  test('holds for signed rows of mixed sizes under overload', async () => {
    const { cluster } = setting;
    const words = ['writer', 'add', 'billing', '-c', 'signed', '--dir', cluster.directory];
    expect((await cairn(words)).exitCode).toBe(0);
    const author = `${cluster.directory}/keys/billing.signing.nk`;
    const channel = (await cluster.sdk()).channel('signed', { author });
    await setting.working({ schema: 'signed', channel, isSigned: true });
    sql(`INSERT INTO signed.outbox (id, payload)
      SELECT n, repeat('x', CASE WHEN n % 300 < 3 THEN 200000 ELSE 9 END) FROM generate_series(1, 1000) AS n`);
    await setting.ordered('signed');
    expect(idsIn('signed', '').map(Number)).toEqual(
      Array.from({ length: 1_000 }, (_, at) => at + 1),
    );
  });

  test('holds when the queue has room for a small row but not for the large row before it', async () => {
    const { cluster } = setting;
    const restart = async (limits: Record<string, string>): Promise<void> => {
      await Promise.all(cluster.names.map((name) => cluster.stop(name)));
      await Promise.all(cluster.names.map((name) => cluster.start(name, limits)));
      await cluster.settled();
    };
    await restart({ CAIRN_LIMITS_QUEUE_BYTES_MAX: '100000' });
    onTestFinished(() => restart(smallQueue));
    await setting.working({ schema: 'mixed' });
    sql(`INSERT INTO mixed.outbox (id, payload)
      SELECT 'mixed-' || n, repeat('x', CASE WHEN n % 2 = 1 THEN 60000 ELSE 9 END) FROM generate_series(1, 6) AS n`);
    await setting.ordered('mixed');
    expect(idsIn('mixed', '^mixed-')).toEqual([1, 2, 3, 4, 5, 6].map((n) => `mixed-${n}`));
  });

  test('keeps 10 accounts solvent with 16 writers, while the connector and the leader are killed', {
    timeout: 120_000 + kills * 30_000,
  }, async () => {
    const { cluster, server } = setting;
    const start = () => setting.startCommand(server.address(), 'order.log');
    let command = await start();
    onTestFinished(() => command.signal('SIGKILL'));
    await until('the tables exist', () => sql(`SELECT to_regclass('cairn.outbox')`) !== '', 60_000);
    sql(`CREATE TABLE accounts (id integer PRIMARY KEY, cents integer CHECK (cents >= 0), version integer);
      INSERT INTO accounts SELECT generate_series(0, 9), 0, 0; CREATE TABLE history (id text, version integer)`);
    let isStopped = false;
    const write = async (writer: number): Promise<void> => {
      const client = await setting.connect();
      for (let number = 0; !isStopped; number++) {
        const [account, cents] = [Math.floor(Math.random() * 10), Math.random() < 0.4 ? 100 : -100];
        const id = `w${writer}-${number}`;
        // The INSERT comes first, so its order often differs from the order of the row locks.
        await client.query(
          `BEGIN; INSERT INTO cairn.outbox (id, payload) VALUES ('${id}', '${JSON.stringify({ account, cents })}')`,
        );
        await delay(Math.random() * 40);
        const pay = `WITH paid AS (UPDATE accounts SET cents = cents + ${cents}, version = version + 1 WHERE id = ${account} RETURNING version)
          INSERT INTO history SELECT '${id}', version FROM paid; COMMIT`;
        await client.query(pay).catch(async (error) => {
          if (error.code !== CHECK_VIOLATION) throw error;
          await client.query('ROLLBACK');
        });
      }
    };
    const writers = Array.from({ length: 16 }, (_, writer) => write(writer));
    const watcher = await setting.connect();
    const copied = async (): Promise<number> =>
      (await watcher.query(`SELECT count(*)::integer FROM cairn.transactions WHERE id ~ '^w'`))
        .rows[0].count;
    const untilProgress = async (): Promise<void> => {
      const before = await copied();
      await until('rows are ordered', async () => (await copied()) > before + 100, 60_000);
    };
    for (let kill = 0; kill < kills; kill++) {
      await untilProgress();
      if (kill % 2 === 0) {
        await command.kill();
        command = await start();
      } else {
        const leader = await cluster.waitForLeader('mychannel');
        await cluster.kill(leader);
        await cluster.start(leader, smallQueue);
      }
    }
    await untilProgress();
    isStopped = true;
    await Promise.all(writers);
    await setting.ordered('cairn');
    const replay = `SELECT count(*), min(balance), count(*) FILTER (WHERE version <> place) FROM (
      SELECT version, sum((data->>'cents')::integer) OVER replay AS balance, row_number() OVER replay AS place
      FROM cairn.transactions JOIN history USING (id) WINDOW replay AS (PARTITION BY data->'account' ORDER BY block, index)) AS steps`;
    const committed = sql('SELECT sum(version) FROM accounts');
    expect(sql(replay)).toBe(`${committed}|0|0`);
    process.stdout.write(`${kills} kills, ${committed} payments in commit order\n`);
  });
});
