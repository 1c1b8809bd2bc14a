/**
 * Connectors, PostgreSQL, PgBouncer and orderers are killed while applications write. No row may be
 * lost, duplicated or reordered.
 *
 * `KILLS=100` runs longer.
 */
import { setTimeout as delay } from 'node:timers/promises';
import type { GuardedProcess } from '@cairn/test/support/guarded-process';
import { findPostgres, hasPgBouncer } from '@cairn/test/support/postgres-server';
import { until } from '@cairn/test/support/until';
import pg from 'pg';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { Database, verifyTables } from '../src/index.ts';
import { Setting } from './support/setting.ts';

const kills = Number(process.env.KILLS ?? 10);
const UNIQUE_VIOLATION = '23505';

/**
 * Retries each transaction until it commits, like an application that cannot tell whether its
 * COMMIT succeeded.
 */
async function write(address: string, writer: number, stop: AbortSignal): Promise<number> {
  let client: pg.Client | null = null;
  let number = 0;
  while (!stop.aborted) {
    try {
      if (client === null) {
        client = new pg.Client({
          connectionString: address,
          connectionTimeoutMillis: 5_000,
          query_timeout: 20_000,
        });
        client.on('error', () => {});
        await client.connect();
      }
      await client.query('BEGIN');
      await client.query('INSERT INTO paid (writer, number) VALUES ($1, $2)', [writer, number]);
      const row = [`w${writer}-${number}`, JSON.stringify({ writer, number })];
      await client.query('INSERT INTO cairn.outbox (id, payload) VALUES ($1, $2)', row);
      await client.query('COMMIT');
      number++;
    } catch (error) {
      // The previous COMMIT reached the database before the connection broke.
      if (Object(error).code === UNIQUE_VIOLATION) number++;
      await client?.end().catch(() => {});
      client = null;
      await delay(50);
    }
  }
  await client?.end().catch(() => {});
  return number;
}

describe.skipIf(findPostgres() === null || !hasPgBouncer())(
  'while processes are being killed',
  () => {
    let setting: Setting;
    const commands: GuardedProcess[] = [];

    beforeAll(async () => {
      setting = await Setting.start({ orderers: 3 });
      await setting.server.startBouncer();
    }, 300_000);
    afterAll(async () => {
      for (const command of commands) command.signal('SIGKILL');
      await setting?.close();
    });

    /** Restarts the command when it exits, like a supervisor. */
    async function startCommand(at: number): Promise<void> {
      const address = setting.server.address('postgres', { bouncer: at === 1 });
      commands[at] = await setting.startCommand(address, `postgres-${at}.log`);
    }

    const disturbances: readonly (() => Promise<void>)[] = [
      async () => {
        const at = Math.floor(Math.random() * 2);
        await commands[at]!.kill();
      },
      async () => {
        await setting.server.kill();
        await delay(Math.random() * 1_000);
        await setting.server.start();
      },
      async () => {
        await setting.server.killBouncer();
        await setting.server.startBouncer();
      },
      async () => {
        const { cluster } = setting;
        const name = cluster.names[Math.floor(Math.random() * 3)]!;
        await cluster.kill(name);
        await delay(Math.random() * 1_000);
        await cluster.start(name);
      },
    ];

    test(`no row is lost, duplicated or reordered in ${kills} kills`, {
      timeout: 60_000 + kills * 20_000,
    }, async () => {
      const { server } = setting;
      const stop = new AbortController();
      await Promise.all([0, 1].map(startCommand));
      await until(
        'the tables are there',
        () => server.sql(`SELECT to_regclass('cairn.outbox')`) !== '',
        60_000,
      );
      server.sql('CREATE TABLE paid (writer int, number int, PRIMARY KEY (writer, number))');
      const supervise = async (): Promise<void> => {
        while (!stop.signal.aborted) {
          for (const at of [0, 1]) if (!commands[at]!.isRunning()) await startCommand(at);
          await delay(200);
        }
      };
      const supervising = supervise();
      const writing = [0, 1, 2].map((writer) =>
        write(server.address('postgres', { bouncer: writer === 0 }), writer, stop.signal),
      );
      for (let kill = 0; kill < kills; kill++) {
        // A kill is a useful test only while rows are being ordered.
        const blocks = 'SELECT count(*) FROM cairn.blocks';
        const before = server.sql(blocks);
        await until('rows are ordered again', () => server.sql(blocks) !== before, 60_000);
        await delay(Math.random() * 1_000);
        const chosen = disturbances[Math.floor(Math.random() * disturbances.length)]!;
        const other = disturbances[Math.floor(Math.random() * disturbances.length)]!;
        // Sometimes kill two processes at once, but never the same process twice.
        const both = kill % 3 === 2 && other !== chosen ? [chosen(), other()] : [chosen()];
        await Promise.all(both);
        kill += both.length - 1;
      }
      await delay(1_000);
      stop.abort();
      const [written] = [await Promise.all(writing), await supervising];
      for (const at of [0, 1]) if (!commands[at]!.isRunning()) await startCommand(at);
      await until(
        'the outbox is empty',
        () => server.sql('SELECT count(*) FROM cairn.outbox') === '0',
        120_000,
      );
      const rows = server.sql(
        `SELECT data->>'writer', data->>'number' FROM cairn.transactions ORDER BY block, index`,
      );
      const found: number[][] = [[], [], []];
      for (const row of rows.split('\n')) {
        const [writer, number] = row.split('|').map(Number);
        found[writer!]!.push(number!);
      }
      const expected = written.map((count) => Array.from({ length: count }, (_, number) => number));
      expect(found.map(({ length }) => length)).toEqual(written);
      expect(found).toEqual(expected);
      expect(server.sql('SELECT count(*) FROM paid')).toBe(
        String(written[0]! + written[1]! + written[2]!),
      );
      const database = new Database(server.address(), 'cairn');
      const { signal } = new AbortController();
      const genesis = setting.cluster.genesis();
      const { faults, certified, transactions } = await verifyTables({
        database,
        genesis,
        signal,
        onProgress: () => {},
      }).finally(() => database.close());
      expect(faults).toEqual([]);
      process.stdout.write(
        `${kills} kills, ${transactions} transactions in ${certified?.blocks} blocks\n`,
      );
    });
  },
);
