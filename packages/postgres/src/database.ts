/**
 * The connection pool for PostgreSQL.
 *
 * No session state is used, because PgBouncer may assign each transaction to a different session.
 * This rules out SET, LISTEN, advisory locks, named statements and startup options. Values are
 * passed as parameters. Only the schema name is interpolated, after `checkSchemaName` has validated
 * it.
 */
import pg from 'pg';
import { PostgresError } from './errors.ts';

export type Row = Readonly<Record<string, unknown>>;

export interface Queries {
  /** Runs a statement, in which `"SCHEMA"` is a placeholder for the schema name. */
  query(text: string, values?: readonly unknown[]): Promise<readonly Row[]>;
}

const CONNECTION_TIMEOUT_MS = 10_000;
/** Without a timeout, a query on a silently dropped connection would wait forever. */
const QUERY_TIMEOUT_MS = 120_000;
/** One connection each for the block copy, the outbox, the lease and status queries. */
const CONNECTIONS_MAX = 4;

export class Database implements Queries {
  readonly schema: string;
  readonly #pool: pg.Pool;

  constructor(address: string, schema: string) {
    this.schema = schema;
    this.#pool = new pg.Pool({
      connectionString: address,
      application_name: 'cairn',
      max: CONNECTIONS_MAX,
      idleTimeoutMillis: 0,
      connectionTimeoutMillis: CONNECTION_TIMEOUT_MS,
      query_timeout: QUERY_TIMEOUT_MS,
      keepAlive: true,
    });
    // An error event without a listener would crash the process. The next query reports the error.
    this.#pool.on('error', () => {}).on('connect', (client) => client.on('error', () => {}));
  }

  query(text: string, values: readonly unknown[] = []): Promise<readonly Row[]> {
    return this.#run(this.#pool, text, values);
  }

  /** Runs `work` in a transaction, which is rolled back if `work` throws. */
  async transaction<T>(work: (queries: Queries) => Promise<T>, begin = 'BEGIN'): Promise<T> {
    const client = await this.#pool.connect();
    const queries: Queries = { query: (text, values = []) => this.#run(client, text, values) };
    try {
      await client.query(begin);
      const result = await work(queries);
      await client.query('COMMIT');
      client.release();
      return result;
    } catch (error) {
      // Closing the connection rolls back the transaction.
      client.release(true);
      throw error;
    }
  }

  async #run(on: Pick<pg.ClientBase, 'query'> | pg.Pool, text: string, values: readonly unknown[]) {
    const statement = text.replaceAll('"SCHEMA"', `"${this.schema}"`);
    // A query without parameters may contain several statements.
    const { rows } = await on.query(statement, [...values]);
    return rows as readonly Row[];
  }

  async close(): Promise<void> {
    await this.#pool.end();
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
