/**
 * Submits the rows that applications insert into the outbox.
 *
 * Rows reach the ledger in `position` order, because each ordered `submitMany` call starts with the
 * oldest row that has no receipt, and only one call is open at a time. A row that is rejected
 * permanently does not hold back the rows after it.
 *
 * A row is deleted when its block is copied. Until then, the row may be submitted again, which is
 * safe because its id does not change.
 */

import { CairnError, isReceipt } from '@cairn/client';
import { pause } from '@cairn/toolkit';
import type { CopyOptions } from './copy.ts';
import { arrayOf, queryOne, type Row } from './database.ts';
import { OutboxCursor } from './outbox-cursor.ts';

export interface OutboxOptions extends Pick<CopyOptions, 'channel' | 'database' | 'lease'> {
  /** Returns the number of blocks in the tables. */
  readonly height: () => number;
  /** Reports the error that is blocking the outbox, or null once it has cleared. */
  readonly onObstacle: (error: CairnError | null) => void;
  /**
   * Called when a transaction is missing from the tables although its block has been copied. Throws
   * if the channel has lost blocks.
   */
  readonly onContradiction: () => Promise<void>;
}

const POLL_MS = 100;
const SWEEP_INTERVAL_MS = 30_000;
const OBSTACLE_PAUSE_MS = 1_000;
const HORIZON_SAMPLE_INTERVAL_MS = 1_000;
/** The most rows and bytes in one read. They usually fit in one frame. */
const READ_ROWS_MAX = 1_200;
const READ_BYTES_MAX = 520_000;
/** The space reserved in a frame for each row's id and signature. */
const ROW_OVERHEAD_BYTES = 200;
/**
 * The maximum number of rows that have a receipt but are still in the outbox because their blocks
 * have not been copied. Such rows accumulate during the initial copy.
 */
const ORDERED_ROWS_MAX = 100_000;

/** Each range has its own LIMIT, so that a request never sorts a million pending rows. */
const readRows = `
SELECT seq, position, id, payload, available FROM (
  SELECT *, count(*) OVER () AS available, min(position) OVER () AS first,
    sum(octet_length(payload) + ${ROW_OVERHEAD_BYTES}) OVER (ORDER BY position) AS bytes
  FROM (
    SELECT row.* FROM unnest($1::bigint[], $2::bigint[]) AS range(low, high) CROSS JOIN LATERAL (
      SELECT seq, position, id, payload FROM "SCHEMA".outbox
      WHERE position BETWEEN low AND high AND refused IS NULL ORDER BY position LIMIT ${READ_ROWS_MAX}
    ) AS row ORDER BY position LIMIT ${READ_ROWS_MAX}
  ) AS next
) AS counted WHERE bytes <= ${READ_BYTES_MAX} OR position = first ORDER BY position`;

/** The subquery ensures that the transaction id is assigned after the sequence is read. */
const readHorizon = `
SELECT last, pg_current_xact_id() AS own, pg_snapshot_xmin(pg_current_snapshot()) AS oldest
FROM (SELECT coalesce(pg_sequence_last_value('"SCHEMA".outbox_position'), 0) AS last OFFSET 0) AS assigned`;

/**
 * Assigns positions to rows that were committed without one, because the trigger was disabled or
 * blocked by a row-level security policy.
 */
const adoptUnnumbered = `
UPDATE "SCHEMA".outbox SET position = next FROM (
  SELECT id, nextval('"SCHEMA".outbox_position') AS next FROM "SCHEMA".outbox WHERE position IS NULL ORDER BY seq
) AS late WHERE outbox.id = late.id`;

/** Deletes rows whose block had already been copied when the row was inserted. */
const deleteOrderedEarlier = `
DELETE FROM "SCHEMA".outbox AS waiting USING "SCHEMA".transactions AS ordered
WHERE waiting.id = ANY($1::text[]) AND ordered.id = waiting.id
  AND ordered.payload = convert_to(waiting.payload, 'UTF8') RETURNING 1`;

const markRejected = `
UPDATE "SCHEMA".outbox SET refused = $3, reason = $4 WHERE id = $1 AND seq = $2 AND refused IS NULL`;

/**
 * These errors concern the transaction itself. All others concern the channel and are transient.
 */
const PERMANENT_ERRORS = ['ID_CONFLICT', 'TRANSACTION_TOO_LARGE'];

type PendingRow = { readonly seq: number; readonly id: string; readonly payload: string };

const parsePendingRow = ({ seq, id, payload }: Row): PendingRow => ({
  seq: Number(seq),
  id: String(id),
  payload: String(payload),
});

export class Outbox {
  readonly #options: OutboxOptions;
  readonly #cursor = new OutboxCursor();
  /** The block number of each ordered row, keyed by `seq`. */
  readonly #ordered = new Map<number, number>();
  #sweepAtMs = 0;
  #horizonAtMs = 0;

  constructor(options: OutboxOptions) {
    this.#options = options;
  }

  /** Submits rows until the signal is aborted. */
  async run(signal: AbortSignal): Promise<void> {
    while (!signal.aborted) {
      if (this.#ordered.size > ORDERED_ROWS_MAX) this.#forgetCopied();
      const rows = this.#ordered.size > ORDERED_ROWS_MAX ? [] : await this.#read();
      const open = rows.filter(({ seq }) => !this.#ordered.has(seq));
      const isDone = open.length === 0 || (await this.#order(open, signal));
      if (isDone) this.#options.onObstacle(null);
      if (isDone && rows.length > 0) continue;
      await pause(isDone ? POLL_MS : OBSTACLE_PAUSE_MS, signal);
    }
  }

  async #read(): Promise<PendingRow[]> {
    const { database } = this.#options;
    const nowMs = performance.now();
    if (nowMs >= this.#sweepAtMs) {
      await database.query(adoptUnnumbered);
      this.#cursor.sweep();
      this.#forgetCopied();
      this.#sweepAtMs = nowMs + SWEEP_INTERVAL_MS;
    }
    if (nowMs >= this.#horizonAtMs) {
      const { last, own, oldest } = await queryOne(database, readHorizon);
      this.#cursor.observe({ last: Number(last), own: Number(own), oldest: Number(oldest) });
      this.#horizonAtMs = nowMs + HORIZON_SAMPLE_INTERVAL_MS;
    }
    const { ranges } = this.#cursor;
    const bounds = [ranges.map(({ low }) => low), ranges.map(({ high }) => high)];
    const found = await database.query(readRows, bounds.map(arrayOf));
    const positions = found.map(({ position }) => Number(position));
    const available = Number(found[0]?.available ?? 0);
    this.#cursor.read(positions, available === READ_ROWS_MAX || available > found.length);
    return found.map(parsePendingRow);
  }

  #forgetCopied(): void {
    const height = this.#options.height();
    for (const [seq, block] of this.#ordered) if (block < height) this.#ordered.delete(seq);
  }

  /** Submits rows. Returns false if some of them must be retried. */
  async #order(rows: readonly PendingRow[], signal: AbortSignal): Promise<boolean> {
    const { lease, onObstacle } = this.#options;
    await lease.renew();
    const obstacle = signal.aborted ? null : await this.#submit(rows, signal);
    if (signal.aborted || obstacle === null) return !signal.aborted;
    if (obstacle.code === 'CHANNEL_MISMATCH') throw obstacle;
    onObstacle(obstacle);
    this.#sweepAtMs = 0;
    return false;
  }

  /** Returns the error that held rows back, or null. */
  async #submit(rows: readonly PendingRow[], signal: AbortSignal): Promise<CairnError | null> {
    const { channel, database, height, onContradiction } = this.#options;
    const copied: string[] = [];
    const rejected: unknown[][] = [];
    let obstacle: CairnError | null = null;
    const submissions = rows.map(({ id, payload }) => ({ id, payload }));
    const outcomes = channel.submitMany(submissions, { ordered: true });
    const leave = (): void => void outcomes.return?.();
    signal.addEventListener('abort', leave);
    let at = 0;
    for await (const { id, outcome } of outcomes) {
      const { seq } = rows[at++]!;
      if (isReceipt(outcome)) {
        this.#ordered.set(seq, outcome.block);
        if (outcome.block < height()) copied.push(id);
      } else if (PERMANENT_ERRORS.includes(outcome.error.code)) {
        rejected.push([id, seq, outcome.error.code, outcome.error.message]);
      } else obstacle ??= new CairnError(outcome);
    }
    signal.removeEventListener('abort', leave);
    for (const values of rejected) await database.query(markRejected, values);
    const deleted = copied.length > 0 && (await database.query(deleteOrderedEarlier, [copied]));
    if (deleted && deleted.length < copied.length) await onContradiction();
    return obstacle;
  }
}
