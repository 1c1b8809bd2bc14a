/**
 * Copies the channel's blocks into the database once a quorum of voters has certified them.
 *
 * Invariant: A single database transaction writes the blocks, their rows and the certificate, and
 * deletes the matching outbox rows. A transaction is therefore always in either `outbox` or
 * `transactions`, and every row of `transactions` can be proved.
 */

import type { ChannelClient, ConnectionListener, Place, VerifiedBlock } from '@cairn/client';
import { type CopyCertificate, certifyCopy } from '@cairn/client/internal';
import type { LightClient } from '@cairn/client/verification';
import { formatList } from '@cairn/toolkit';
import { BlockQueue } from './block-queue.ts';
import { arrayOf, type Database, type Queries, queryOne } from './database.ts';
import { isTransient, LeaseLost, PostgresError, toPostgresError, UNAVAILABLE } from './errors.ts';
import { describeAdditions } from './interference.ts';
import type { Lease } from './lease.ts';
import { runTogether } from './run-together.ts';

export interface CopyOptions {
  /** The client signs submissions if it has an author. */
  readonly channel: ChannelClient;
  readonly database: Database;
  readonly lease: Lease;
  readonly isSigned: boolean;
  /**
   * Called when the copy starts and after each commit. `target` is the height that the channel had
   * when the copy started.
   */
  readonly onBlocks: (height: number, target?: number) => void;
  /** Reports why the stream of blocks is waiting. */
  readonly onConnectionChange: ConnectionListener;
}

/**
 * The size of a block's header and signature. Config blocks are stored in full, because their
 * transaction is not stored as a row.
 */
const HEAD_BYTES = 206;
/** How long an orderer may wait for a block to be certified before it responds. */
const CERTIFIED_WAIT_MS = 2_000;
/** The size of an author's key and signature. */
const AUTHORSHIP_BYTES = 96;
/** The size of the version, flags and id length fields. */
const TRANSACTION_FIXED_BYTES = 3;

/** The hash of a block is the SHA-256 of the byte 0x02 followed by the block's first 142 bytes. */
const newestBlock = `
SELECT number, encode(sha256(decode('02', 'hex') || substring(header FROM 1 FOR 142)), 'hex') AS hash
FROM "SCHEMA".blocks WHERE number <= $1 ORDER BY number DESC LIMIT 1`;

const selectBlocks = `
SELECT number, substring($1::bytea FROM start + 1 FOR length)
FROM unnest($2::bigint[], $3::integer[], $4::integer[]) AS block(number, start, length)`;

/**
 * Splits the blocks in SQL, because a single binary parameter is the cheapest to transfer. A
 * transaction starts with its version, flags, id length and id, followed by the author and
 * signature if flag 1 is set. The parameter is referenced only once, because the planner copies it
 * for each reference.
 */
const selectTransactions = `
SELECT ($2::bigint[])[at], index, timestamptz 'epoch' + ($3::bigint[])[at] * interval '1 millisecond',
  convert_from(substring(bytes FROM start + 4 FOR id_bytes), 'UTF8'),
  substring(bytes FROM payload + 1 FOR finish - payload),
  CASE WHEN is_signed THEN substring(bytes FROM start + 4 + id_bytes FOR 32) END,
  CASE WHEN is_signed THEN substring(bytes FROM start + 36 + id_bytes FOR 64) END
FROM (SELECT $1::bytea AS bytes OFFSET 0) AS joined
CROSS JOIN unnest($4::integer[], $5::integer[], $6::integer[], $7::integer[], $8::integer[])
  AS place(at, index, start, payload, finish)
CROSS JOIN LATERAL (
  SELECT get_byte(bytes, start + 2) AS id_bytes, get_byte(bytes, start + 1) = 1 AS is_signed
) AS beginning`;

const COLUMNS = 'block, index, time, id, payload, author, author_signature';
const insertBlocks = `INSERT INTO "SCHEMA".blocks (number, header) ${selectBlocks}`;
const insertTransactions = `INSERT INTO "SCHEMA".transactions (${COLUMNS}) ${selectTransactions}`;

const findChangedBlock = `${selectBlocks}
EXCEPT SELECT number, header FROM "SCHEMA".blocks WHERE number = ANY($2::bigint[]) LIMIT 1`;
const findChangedTransaction = `${selectTransactions}
EXCEPT SELECT ${COLUMNS} FROM "SCHEMA".transactions WHERE block = ANY($2::bigint[]) LIMIT 1`;

/** Looks up each new row by id, because a scan of the outbox would visit all dead rows. */
const deleteOrderedRows = `
DELETE FROM "SCHEMA".outbox WHERE ctid = ANY(ARRAY(
  SELECT waiting.ctid FROM "SCHEMA".transactions AS ordered CROSS JOIN LATERAL (
    SELECT ctid FROM "SCHEMA".outbox
    WHERE id = ordered.id AND convert_to(payload, 'UTF8') = ordered.payload OFFSET 0
  ) AS waiting
  WHERE ordered.block BETWEEN $1 AND $2))`;

/**
 * A trigger or rule can discard an INSERT or DELETE, or change a row, without raising an error.
 * Reading the written rows back to check them is expensive, so the connector does that only if the
 * tables have a trigger or rule that could interfere.
 */
const countWritten = `
SELECT (SELECT count(*) FROM "SCHEMA".blocks WHERE number BETWEEN $1 AND $2) + count(*) FILTER (WHERE NOT EXISTS (
  SELECT FROM "SCHEMA".outbox WHERE id = ordered.id AND convert_to(payload, 'UTF8') = ordered.payload OFFSET 0
)) AS written, (
  SELECT bool_or(relhastriggers OR relhasrules) FROM pg_class
  WHERE oid IN ('"SCHEMA".blocks'::regclass, '"SCHEMA".transactions'::regclass)
) AS can_change FROM "SCHEMA".transactions AS ordered WHERE block BETWEEN $1 AND $2`;

const nextHandover = 'SELECT coalesce(max(number), 0) + 1 AS next FROM "SCHEMA".handovers';

const insertHandover = `
INSERT INTO "SCHEMA".handovers (number, proof) VALUES ($1, $2) ON CONFLICT DO NOTHING`;

/**
 * This statement runs last in its transaction, because its row lock blocks lease renewal until the
 * commit. It updates no row if a database restore has left a gap before block $4.
 */
const updateLedger = `
UPDATE "SCHEMA".ledger SET checkpoint = $2, bytes_max = coalesce($3, bytes_max) WHERE lease_holder = $1
AND ($4::bigint = 0 OR EXISTS (SELECT 1 FROM "SCHEMA".blocks WHERE number = $4::bigint - 1)) RETURNING 1`;

/** Returns the latest stored block whose number is at most `upTo`, or null if there is none. */
export async function latestStoredPosition(
  database: Queries,
  upTo = 2 ** 53,
): Promise<Place | null> {
  const [row] = await database.query(newestBlock, [upTo]);
  return row === undefined ? null : { number: Number(row.number), hash: String(row.hash) };
}

/** Returns the maximum combined size of a transaction's id and payload. */
export async function transactionBytesMaxOf(
  channel: ChannelClient,
  isSigned: boolean,
): Promise<number> {
  const { batch } = (await channel.configuration()).config;
  return batch.maxTransactionBytes - TRANSACTION_FIXED_BYTES - (isSigned ? AUTHORSHIP_BYTES : 0);
}

export class BlockCopier {
  /** True while every block that has arrived is in the tables. */
  isIdle = false;
  readonly #options: CopyOptions;
  #handoversFrom = 1;
  /** The channel's height when the copy started. */
  #target = 0;

  constructor(options: CopyOptions) {
    this.#options = options;
  }

  /** Copies blocks until the signal is aborted. */
  async run(signal: AbortSignal): Promise<void> {
    const { channel, database, onBlocks, onConnectionChange } = this.#options;
    const position = await latestStoredPosition(database);
    this.#handoversFrom = Number((await queryOne(database, nextHandover)).next);
    onBlocks(position === null ? 0 : position.number + 1);
    const queue = new BlockQueue();
    const follow = async (until: AbortSignal): Promise<void> => {
      const blocks = channel.follow({ from: position ?? 0, until, onConnectionChange });
      for await (const block of blocks) await queue.add(block, until);
    };
    await runTogether(signal, [follow, (until) => this.#writeAll(queue, until)]);
  }

  async #writeAll(queue: BlockQueue, signal: AbortSignal): Promise<void> {
    const { channel } = this.#options;
    const light = await channel.light();
    this.#target = (await channel.info({ signal })).height;
    while (!signal.aborted) {
      this.isIdle = true;
      const blocks = await queue.take(signal);
      this.isIdle = false;
      if (blocks.length > 0) await this.#write(blocks, light, signal);
    }
  }

  async #write(
    blocks: readonly VerifiedBlock[],
    light: LightClient,
    signal: AbortSignal,
  ): Promise<void> {
    const { channel, database, isSigned, onBlocks } = this.#options;
    const last = blocks.at(-1)!;
    const reading = { waitMs: CERTIFIED_WAIT_MS, signal };
    const proof = Buffer.from(await channel.readTree(`proof ${last.number}`, reading));
    const certificate = await certifyCopy(light, last, proof.toString(), this.#handoversFrom);
    const hasConfig = blocks.some(({ kind }) => kind === 'config');
    const bytesMax = hasConfig ? await transactionBytesMaxOf(channel, isSigned) : null;
    try {
      await database.transaction((queries) => this.#commit(queries, blocks, certificate, bytesMax));
    } catch (error) {
      const { severity }: Record<string, unknown> = Object(error);
      if (isTransient(error) || severity === undefined) throw error;
      if (blocks.length === 1) throw await explainRejection(database, last, error);
      // Bisect the batch, so that all blocks before the rejected block are still copied.
      await this.#write(blocks.slice(0, blocks.length >> 1), light, signal);
      return await this.#write(blocks.slice(blocks.length >> 1), light, signal);
    }
    this.#handoversFrom = certificate.handoversFrom;
    onBlocks(last.number + 1, this.#target);
  }

  async #commit(
    queries: Queries,
    blocks: readonly VerifiedBlock[],
    { text, handovers }: CopyCertificate,
    bytesMax: number | null,
  ): Promise<void> {
    await insertRows(queries, blocks);
    for (const each of handovers) await queries.query(insertHandover, [each.number, each.text]);
    const ending = [this.#options.lease.holder, text, bytesMax, blocks[0]!.number];
    const [isDone] = await queries.query(updateLedger, ending);
    if (!isDone) throw new LeaseLost('Another instance took over, or the database was restored.');
  }
}

/** Inserts the blocks and their transactions, deletes their outbox rows, and checks the result. */
async function insertRows(queries: Queries, blocks: readonly VerifiedBlock[]): Promise<void> {
  const bytes = Buffer.concat(blocks.map((block) => block.bytes));
  const numbers = arrayOf(blocks.map(({ number }) => number));
  const { starts, lengths, columns } = computeOffsets(blocks);
  const blockValues = [bytes, numbers, arrayOf(starts), arrayOf(lengths)];
  await queries.query(insertBlocks, blockValues);
  const times = arrayOf(blocks.map(({ timestampMs }) => timestampMs));
  const transactionValues = [bytes, numbers, times, ...columns.map(arrayOf)];
  await queries.query(insertTransactions, transactionValues);
  const range = [blocks[0]!.number, blocks.at(-1)!.number];
  await queries.query(deleteOrderedRows, range);
  const { written, can_change } = await queryOne(queries, countWritten, range);
  const blocked = async (action: string): Promise<PostgresError> => {
    const message = `PostgreSQL silently ${action} for block ${range[0]} or later.`;
    const additions = await describeAdditions(queries);
    return new PostgresError('DATABASE_BLOCKED', `${message}${additions}`, UNAVAILABLE);
  };
  const expected = blocks.length + columns[0]!.length;
  if (Number(written) < expected) throw await blocked('skipped an INSERT or DELETE');
  if (!can_change) return;
  const [block] = await queries.query(findChangedBlock, blockValues);
  const [transaction] = await queries.query(findChangedTransaction, transactionValues);
  if (block ?? transaction) throw await blocked('changed a row');
}

async function explainRejection(database: Database, block: VerifiedBlock, error: unknown) {
  const { code, message } = toPostgresError(error) as PostgresError;
  const ids = block.transactions.map(({ id }) => id);
  const remedy = /^transactions_(pkey|id_key)$/.test(Object(error).constraint)
    ? ' Delete the rows that "cairn verify --postgres" reports as unexpected. Applications must insert into outbox, never into transactions.'
    : await describeAdditions(database);
  const failure = `Cannot copy block ${block.number} (${formatList(ids, 3)}).`;
  return new PostgresError(code, `${failure} ${message}${remedy}`);
}

/** Computes the offsets of the block headers and transactions within the concatenated blocks. */
function computeOffsets(blocks: readonly VerifiedBlock[]) {
  const [starts, lengths]: [number[], number[]] = [[], []];
  /**
   * Five columns with one entry per transaction: block position, index in the block, start offset,
   * payload offset and end offset.
   */
  const columns: number[][] = [[], [], [], [], []];
  let start = 0;
  for (const [at, { kind, bytes, transactions }] of blocks.entries()) {
    starts.push(start);
    lengths.push(kind === 'config' ? bytes.length : HEAD_BYTES);
    for (const [index, { id, payload, author }] of kind === 'data' ? transactions.entries() : []) {
      const end = start + payload.byteOffset - bytes.byteOffset + payload.length;
      const before =
        TRANSACTION_FIXED_BYTES + id.length + (author === undefined ? 0 : AUTHORSHIP_BYTES);
      const row = [at + 1, index, end - payload.length - before, end - payload.length, end];
      for (const [column, value] of row.entries()) columns[column]!.push(value);
    }
    start += bytes.length;
  }
  return { starts, lengths, columns };
}
