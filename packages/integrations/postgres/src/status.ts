/** Reads the status of the tables for operators. */
import type { Client } from '@cairn/client';
import { type Database, queryOne, type Row } from './database.ts';
import { describeAdditions, requireNoInterference } from './interference.ts';

export interface TablesStatus {
  readonly channel: string;
  readonly channelId: string;
  /** The number of blocks in the tables. */
  readonly height: number;
  /** The number of outbox rows that are not yet ordered, or whose block has not been copied. */
  readonly waiting: number;
  /** The age of the oldest pending row, or 0 if there is none. */
  readonly waitingSeconds: number;
  readonly refused: number;
  /** True if an instance holds the lease. */
  readonly isWorking: boolean;
  /** The reason why rows or blocks are stuck, or null if they are moving. */
  readonly problem: string | null;
}

/** A row that is older than this is reported as stuck, even if no instance has seen an error. */
const STUCK_AFTER_SECONDS = 30;

/**
 * The counts are cast to float8, because `pg` returns a bigint as a string. Schema version 1 has no
 * `problem` column.
 */
const readStatus = `
SELECT channel, channel_id AS "channelId", (lease_until > clock_timestamp()) IS TRUE AS "isWorking",
  waiting::float8, refused::float8, to_jsonb(ledger)->>'problem' AS problem,
  coalesce(extract(epoch FROM clock_timestamp() - oldest), 0)::float8 AS "waitingSeconds",
  (SELECT coalesce(max(number) + 1, 0) FROM "SCHEMA".blocks)::float8 AS height
FROM "SCHEMA".ledger, (SELECT count(*) - count(refused) AS waiting, count(refused) AS refused,
  min(created_at) FILTER (WHERE refused IS NULL) AS oldest FROM "SCHEMA".outbox) AS outbox`;

export async function tablesStatus(database: Database): Promise<TablesStatus> {
  await requireNoInterference(database, 'read');
  const status = (await queryOne(database, readStatus)) as Row & TablesStatus;
  return { ...status, problem: await problemOf(status, database) };
}

async function problemOf(status: TablesStatus, database: Database): Promise<string | null> {
  const { isWorking, problem, waitingSeconds } = status;
  const last = problem === null ? '' : ` Last error: ${problem}`;
  if (!isWorking) return `No instance of "cairn postgres" is active.${last}`;
  if (problem !== null || waitingSeconds <= STUCK_AFTER_SECONDS) return problem;
  return `The oldest outbox row has been waiting for ${Math.round(waitingSeconds)} s.${await describeAdditions(database)}`;
}

/**
 * Reads the channel's height after `status` was read, so that the tables never appear ahead.
 * Returns null if the channel has no leader, because its height is then unknown, or if the tables
 * have blocks that the channel has lost.
 */
export async function blocksBehind(status: TablesStatus, client: Client): Promise<number | null> {
  const { height, channelId, leader } = await client.info(status.channel);
  if (leader === null) return null;
  if (channelId !== status.channelId) return height;
  return height < status.height ? null : height - status.height;
}
