/**
 * A lease ensures that only one of several instances is active. It expires by the database's clock.
 */
import { randomUUID } from 'node:crypto';
import type { Database } from './database.ts';
import { LeaseLost } from './errors.ts';

/** The lease duration, which bounds how soon a standby can take over from a killed instance. */
const LEASE = "interval '10 seconds'";

/**
 * Renewal commits synchronously, which also makes all earlier commits durable. A database crash
 * therefore cannot lose rows that were read before the renewal and submitted after it, whichever
 * `synchronous_commit` setting the applications use.
 */
const renew = `
WITH durable AS (
  SELECT set_config('synchronous_commit', CASE WHEN now IN ('off', 'local') THEN 'on' ELSE now END, true)
  FROM current_setting('synchronous_commit') AS now
)
UPDATE "SCHEMA".ledger SET lease_holder = $1, lease_until = clock_timestamp() + ${LEASE}
FROM durable WHERE lease_holder = $1 OR lease_until < clock_timestamp()
RETURNING 1`;

export class Lease {
  readonly holder = randomUUID();
  readonly #database: Database;

  constructor(database: Database) {
    this.#database = database;
  }

  /** Acquires or extends the lease. Returns false if another instance holds it. */
  async take(): Promise<boolean> {
    return (await this.#database.query(renew, [this.holder])).length === 1;
  }

  async renew(): Promise<void> {
    if (!(await this.take())) throw new LeaseLost('Another instance has taken over the lease.');
  }

  async release(): Promise<void> {
    const end = `UPDATE "SCHEMA".ledger SET lease_until = '-infinity' WHERE lease_holder = $1`;
    await this.#database.query(end, [this.holder]);
  }
}
