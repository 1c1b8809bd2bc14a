/**
 * Submits the rows that applications insert into the outbox.
 *
 * Rows are submitted one request at a time in `seq` order, so a row that is inserted after another
 * transaction has committed appears later in the ledger. A row is deleted when its block is copied.
 * Until then it may be submitted again, which is safe because it keeps its id.
 */
import { setTimeout as delay } from 'node:timers/promises';
import { CairnError, type ChannelClient, isReceipt, type Refusal } from '@cairn/client';
import { arrayOf, type Database, queryOne, type Row } from './database.ts';
import type { Lease } from './lease.ts';
import { OutboxCursor } from './outbox-cursor.ts';

export interface OutboxOptions {
  readonly channel: ChannelClient;
  readonly database: Database;
  readonly lease: Lease;
  /** Returns the number of blocks in the tables. */
  readonly height: () => number;
  /** Reports the error that is blocking the outbox, or null once it has cleared. */
  readonly onObstacle: (refusal: Refusal | null) => void;
  /**
   * Called when a transaction's block has been copied but the transaction is not in the tables.
   * Throws if the channel has lost blocks.
   */
  readonly onContradiction: () => Promise<void>;
}

const POLL_MS = 100;
const SWEEP_MS = 30_000;
const OBSTACLE_PAUSE_MS = 1_000;
/** The limits of one request. `ROW_OVERHEAD_BYTES` reserves space for each row's id and signature. */
const [ROWS_MAX, ROWS_BYTES_MAX, ROW_OVERHEAD_BYTES] = [1_900, 500_000, 200];
/**
 * The most ordered rows that may wait for their blocks to be copied, as during the initial copy.
 */
const ORDERED_MAX = 100_000;

/** Each range has its own LIMIT, so that a request never sorts a million pending rows. */
const readRows = `
SELECT seq, id, payload, there FROM (
  SELECT *, count(*) OVER () AS there,
    sum(octet_length(payload) + ${ROW_OVERHEAD_BYTES}) OVER (ORDER BY seq) - octet_length(payload) AS before
  FROM (
    SELECT row.* FROM unnest($1::bigint[], $2::bigint[]) AS range(low, high) CROSS JOIN LATERAL (
      SELECT seq, id, payload FROM "SCHEMA".outbox
      WHERE seq BETWEEN low AND high AND refused IS NULL ORDER BY seq LIMIT ${ROWS_MAX}
    ) AS row ORDER BY seq LIMIT ${ROWS_MAX}
  ) AS next
) AS counted WHERE before <= ${ROWS_BYTES_MAX} ORDER BY seq`;

const newestNumber = `
SELECT coalesce(pg_sequence_last_value(pg_get_serial_sequence('"SCHEMA".outbox', 'seq')), 0) AS last`;

/** Deletes rows whose block had already been copied when the row was inserted. */
const deleteOrderedEarlier = `
DELETE FROM "SCHEMA".outbox AS waiting USING "SCHEMA".transactions AS ordered
WHERE waiting.seq = ANY($1::bigint[]) AND ordered.id = waiting.id
  AND ordered.payload = convert_to(waiting.payload, 'UTF8') RETURNING 1`;

const refuse = `
UPDATE "SCHEMA".outbox SET refused = $2, reason = $3 WHERE seq = $1 AND refused IS NULL`;

/**
 * These errors concern the transaction itself. All others concern the channel and are transient.
 */
const PERMANENT_ERRORS = ['ID_CONFLICT', 'TRANSACTION_TOO_LARGE'];

const waitingIn = ({ seq, id, payload }: Row) => ({
  seq: Number(seq),
  id: String(id),
  payload: String(payload),
});

type Waiting = ReturnType<typeof waitingIn>;

export class Outbox {
  readonly #options: OutboxOptions;
  readonly #cursor = new OutboxCursor();
  /** The block number of each ordered row, keyed by `seq`. */
  readonly #ordered = new Map<number, number>();
  #sweepAtMs = 0;

  constructor(options: OutboxOptions) {
    this.#options = options;
  }

  /** Submits rows until the signal is aborted. */
  async run(signal: AbortSignal): Promise<void> {
    while (!signal.aborted) {
      if (this.#ordered.size > ORDERED_MAX) this.#forgetCopied();
      const rows = this.#ordered.size > ORDERED_MAX ? [] : await this.#read();
      const open = rows.filter(({ seq }) => !this.#ordered.has(seq));
      const isDone = open.length === 0 || (await this.#order(open, signal));
      if (isDone && rows.length > 0) continue;
      const pauseMs = isDone ? POLL_MS : OBSTACLE_PAUSE_MS;
      await delay(pauseMs, undefined, { signal }).catch(() => {});
    }
  }

  async #read(): Promise<Waiting[]> {
    const { database } = this.#options;
    const nowMs = performance.now();
    if (nowMs >= this.#sweepAtMs) {
      const { last } = await queryOne(database, newestNumber);
      this.#cursor.sweep(Number(last), nowMs);
      this.#forgetCopied();
      this.#sweepAtMs = nowMs + SWEEP_MS;
    }
    const { ranges } = this.#cursor;
    const bounds = [ranges.map(({ low }) => low), ranges.map(({ high }) => high)];
    const found = await database.query(readRows, bounds.map(arrayOf));
    const rows = found.map(waitingIn);
    const numbers = rows.map(({ seq }) => seq);
    const there = Number(found[0]?.there ?? 0);
    this.#cursor.read(numbers, there === ROWS_MAX || there > rows.length, nowMs);
    return rows;
  }

  #forgetCopied(): void {
    const height = this.#options.height();
    for (const [seq, block] of this.#ordered) if (block < height) this.#ordered.delete(seq);
  }

  /** Submits rows. Returns false if some of them must be retried. */
  async #order(rows: readonly Waiting[], signal: AbortSignal): Promise<boolean> {
    const { channel, database, lease, height, onObstacle, onContradiction } = this.#options;
    await lease.renew();
    const copied: number[] = [];
    let obstacle: Refusal | null = null;
    let at = 0;
    const submissions = rows.map(({ id, payload }) => ({ id, payload }));
    const outcomes = channel.submitMany(submissions, { concurrency: rows.length });
    const leave = (): void => void outcomes.return?.();
    signal.addEventListener('abort', leave);
    for await (const { outcome } of outcomes) {
      const { seq } = rows[at++]!;
      if (isReceipt(outcome)) {
        this.#ordered.set(seq, outcome.block);
        if (outcome.block < height()) copied.push(seq);
      } else if (PERMANENT_ERRORS.includes(outcome.error.code)) {
        await database.query(refuse, [seq, outcome.error.code, outcome.error.message]);
      } else obstacle ??= outcome;
    }
    signal.removeEventListener('abort', leave);
    const deleted =
      copied.length > 0 && (await database.query(deleteOrderedEarlier, [arrayOf(copied)]));
    if (deleted && deleted.length < copied.length) await onContradiction();
    onObstacle(obstacle);
    if (obstacle === null) return true;
    if (obstacle.error.code === 'CHANNEL_MISMATCH') throw new CairnError(obstacle);
    this.#sweepAtMs = 0;
    return false;
  }
}
