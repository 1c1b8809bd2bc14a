/**
 * The connection pool for PostgreSQL.
 *
 * No session state is used, because PgBouncer may assign each transaction to a different session.
 * This rules out SET, LISTEN, advisory locks, named statements and startup options. Instead, every
 * statement runs in a transaction that overrides the defaults of the server, database and role.
 * Values are passed as parameters. Only the schema name is interpolated, after `checkSchemaName`
 * has validated it.
 */
import type pg from 'pg';
import { connect } from './connect.ts';
import { parseConnectionString, type Settings } from './connection-string.ts';
import { PostgresError, UNAVAILABLE } from './errors.ts';

export type Row = Readonly<Record<string, unknown>>;

export interface Queries {
  /** Runs a statement, in which `"SCHEMA"` is a placeholder for the schema name. */
  query(text: string, values?: readonly unknown[]): Promise<readonly Row[]>;
}

export interface TransactionOptions {
  /** The isolation level, optionally followed by an access mode. */
  readonly mode?: string;
  /** Removes the time limits, for work that reads a whole table. */
  readonly isLong?: boolean;
}

/** Without a timeout, a query on a silently dropped connection would wait forever. */
const QUERY_TIMEOUT_MS = 120_000;
/** A commit that waits for a missing synchronous replica is not subject to any server timeout. */
const COMMIT_TIMEOUT_MS = 15_000;
/** The interval at which the connector queries the server about a slow statement. */
const SLOW_QUERY_POLL_MS = 2_000;

/**
 * With these limits, the server releases the locks of an unresponsive client before the client's
 * lease expires, and cancels a slow statement before the client times out.
 */
const SET_TIMEOUTS = `SET LOCAL statement_timeout = '100s'; SET LOCAL idle_in_transaction_session_timeout = '8s';
SET LOCAL tcp_keepalives_idle = 5; SET LOCAL tcp_keepalives_interval = 1; SET LOCAL tcp_keepalives_count = 3`;
const DISABLE_TIMEOUTS = `SET LOCAL statement_timeout = 0; SET LOCAL idle_in_transaction_session_timeout = '2min'`;

/** `transaction_timeout` exists since PostgreSQL 17. The output settings preserve exact values. */
const SETTINGS = `SET LOCAL lock_timeout = '5s'; SET LOCAL jit = off;
SET LOCAL extra_float_digits = 3; SET LOCAL bytea_output = hex;
SELECT pg_backend_pid() AS pid, CASE WHEN current_setting('transaction_timeout', true) <> '0'
  THEN set_config('transaction_timeout', '0', true) END`;

/**
 * Describes what a slow statement is waiting for. The text of the blocking statement is omitted,
 * because it may contain application data. If the lock holder is itself waiting for a synchronous
 * replica, the replica is reported as the cause.
 */
const describeWait = `
SELECT CASE WHEN EXISTS (
  SELECT FROM pg_stat_activity WHERE pid = ANY (pg_blocking_pids($1) || $1::int) AND wait_event = 'SyncRep'
) THEN 'a replica listed in synchronous_standby_names' ELSE (
  SELECT format('a lock on %s, held by %s', coalesce(relation::regclass::text, 'a row'), string_agg(
    CASE WHEN holder = 0 THEN 'a prepared transaction (see pg_prepared_xacts)'
    ELSE format('process %s (user %s, application "%s")', holder, usename, application_name) END, ' and '))
  FROM pg_locks, unnest(pg_blocking_pids($1)) AS holder LEFT JOIN pg_stat_activity ON pid = holder
  WHERE pg_locks.pid = $1 AND NOT granted GROUP BY relation
) END AS cause FROM pg_stat_activity WHERE pid = $1`;

export class Database implements Queries {
  readonly schema: string;
  readonly #settings: Settings;
  /**
   * The idle connections. `pg.Pool` is not used, because it cannot choose a host for each
   * connection. Each task uses one connection at a time.
   */
  readonly #idle = new Set<pg.Client>();
  readonly #busy = new Set<pg.Client>();
  #isClosed = false;

  constructor(address: string, schema: string, environment: Settings = process.env) {
    this.schema = schema;
    this.#settings = parseConnectionString(address, environment);
  }

  query(text: string, values?: readonly unknown[]): Promise<readonly Row[]> {
    return this.transaction((queries) => queries.query(text, values));
  }

  /** Runs `work` in a transaction, which is rolled back if `work` throws. */
  async transaction<T>(
    work: (queries: Queries) => Promise<T>,
    { mode = 'READ COMMITTED', isLong = false }: TransactionOptions = {},
  ): Promise<T> {
    let cause: unknown = null;
    let watch: NodeJS.Timeout | undefined;
    const transact = async (client: pg.Client): Promise<T> => {
      const begin = `BEGIN ISOLATION LEVEL ${mode}; ${isLong ? DISABLE_TIMEOUTS : SET_TIMEOUTS}; ${SETTINGS}`;
      const [session] = await this.#run(client, begin);
      const look = async (other: pg.Client): Promise<void> => {
        cause = (await this.#run(other, describeWait, [session?.pid]))[0]?.cause;
      };
      // One at a time, because an overloaded server would get another connection at each interval.
      let isLooking = false;
      watch = setInterval(async () => {
        if (isLooking) return;
        isLooking = true;
        await this.#withClient(look).catch(() => {});
        isLooking = false;
      }, SLOW_QUERY_POLL_MS);
      const timeoutMs = isLong ? 0 : QUERY_TIMEOUT_MS;
      const result = await work({
        query: (text, values) => this.#run(client, text, values, timeoutMs),
      });
      await this.#run(client, 'COMMIT', [], COMMIT_TIMEOUT_MS);
      return result;
    };
    try {
      return await this.#withClient(transact);
    } catch (error) {
      const { code, message }: Record<string, unknown> = Object(error);
      if (code !== '55P03' && !(cause && message === 'Query read timeout')) throw error;
      const sentence = `The schema ${this.schema} is blocked: PostgreSQL is waiting for ${cause ?? 'a lock (see pg_locks)'}.`;
      throw new PostgresError('DATABASE_BLOCKED', sentence, UNAVAILABLE);
    } finally {
      clearInterval(watch);
    }
  }

  async #withClient<T>(use: (client: pg.Client) => Promise<T>): Promise<T> {
    const [idle] = this.#idle;
    const client = idle ?? (await connect(this.#settings));
    if (!this.#idle.delete(client)) client.on('error', () => this.#idle.delete(client));
    this.#busy.add(client);
    try {
      const result = await use(client);
      if (!this.#isClosed) this.#idle.add(client);
      return result;
    } finally {
      this.#busy.delete(client);
      // Closing the connection rolls back its transaction.
      if (!this.#idle.has(client)) void client.end();
    }
  }

  async #run(
    client: pg.Client,
    statement: string,
    values: readonly unknown[] = [],
    timeoutMs = QUERY_TIMEOUT_MS,
  ): Promise<readonly Row[]> {
    const text = statement.replaceAll('"SCHEMA"', `"${this.schema}"`);
    const query = { text, values: [...values], query_timeout: timeoutMs };
    // A query without parameters may contain several statements, each with its own result.
    return [await client.query(query)].flat().at(-1)!.rows;
  }

  /** Fails the running queries, which can wait for minutes if the server does not respond. */
  interrupt(): void {
    for (const client of this.#busy) void client.end();
  }

  async close(): Promise<void> {
    this.#isClosed = true;
    this.interrupt();
    await Promise.all([...this.#idle].map((client) => client.end()));
  }
}

/** Formats a PostgreSQL array literal. The `pg` library would quote each number. */
export const arrayOf = (numbers: readonly number[]): string => `{${numbers.join()}}`;

export async function queryOne(
  queries: Queries,
  text: string,
  values?: readonly unknown[],
): Promise<Row> {
  const [row] = await queries.query(text, values);
  if (row !== undefined) return row;
  const message =
    'The table "ledger" is empty. Drop the schema, and then run "cairn postgres" to recreate it.';
  throw new PostgresError('SCHEMA_DAMAGED', message);
}
