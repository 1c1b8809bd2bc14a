/**
 * A lease ensures that only one of several instances is active. It expires by the database's clock.
 */
import { randomUUID } from 'node:crypto';
import type { WaitState } from '@cairn/toolkit';
import type { Database } from './database.ts';
import { LeaseLost } from './errors.ts';

/** The lease duration, which bounds how soon a standby can take over from a killed instance. */
const LEASE_DURATION = "interval '10 seconds'";

/**
 * Renewal commits synchronously, which also makes all earlier commits durable. Outbox rows that
 * were read before a renewal are therefore durable when they are submitted after it, even if
 * applications turn off `synchronous_commit`.
 */
const renew = `
WITH durable AS (
  SELECT set_config('synchronous_commit', CASE WHEN now IN ('off', 'local') THEN 'on' ELSE now END, true)
  FROM current_setting('synchronous_commit') AS now
)
UPDATE "SCHEMA".ledger SET lease_holder = $1, problem = $2, lease_until = clock_timestamp() + ${LEASE_DURATION}
FROM durable WHERE lease_holder = $1 OR lease_until < clock_timestamp()
RETURNING 1`;

/** An instance without the lease must not overwrite the state of the active instance. */
const recordProblem = `
UPDATE "SCHEMA".ledger SET problem = $2 WHERE lease_holder = $1 OR lease_until < clock_timestamp()`;

export class Lease {
  readonly holder = randomUUID();
  readonly #database: Database;
  readonly #waits: Pick<WaitState, 'problem'>;

  /** Each renewal stores the problem of `waits` for `cairn status`. */
  constructor(database: Database, waits: Pick<WaitState, 'problem'>) {
    this.#database = database;
    this.#waits = waits;
  }

  /** Acquires or extends the lease. Returns false if another instance holds it. */
  async take(): Promise<boolean> {
    const problem = this.#waits.problem?.message ?? null;
    return (await this.#database.query(renew, [this.holder, problem])).length === 1;
  }

  async renew(): Promise<void> {
    if (!(await this.take())) throw new LeaseLost('Another instance has taken over the lease.');
  }

  /**
   * Stores `problem` without extending the lease. Failures are ignored, because the error being
   * recorded may also block this write.
   */
  async recordProblem(problem: string): Promise<void> {
    await this.#database.query(recordProblem, [this.holder, problem]).catch(() => {});
  }

  async release(): Promise<void> {
    const end = `UPDATE "SCHEMA".ledger SET lease_until = '-infinity' WHERE lease_holder = $1`;
    await this.#database.query(end, [this.holder]);
  }
}
