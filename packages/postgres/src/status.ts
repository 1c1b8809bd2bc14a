/** Reads the status of the tables for operators. */
import type { Client } from '@cairn/client';
import { type Database, queryOne, type Row } from './database.ts';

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
}

/** The counts are cast to float8, because `pg` returns a bigint as a string. */
const readStatus = `
SELECT channel, channel_id AS "channelId", (lease_until > clock_timestamp()) IS TRUE AS "isWorking",
  waiting::float8, refused::float8,
  coalesce(extract(epoch FROM clock_timestamp() - oldest), 0)::float8 AS "waitingSeconds",
  (SELECT coalesce(max(number) + 1, 0) FROM "SCHEMA".blocks)::float8 AS height
FROM "SCHEMA".ledger, (SELECT count(*) - count(refused) AS waiting, count(refused) AS refused,
  min(created_at) FILTER (WHERE refused IS NULL) AS oldest FROM "SCHEMA".outbox) AS outbox`;

export const tablesStatus = async (database: Database): Promise<TablesStatus> =>
  (await queryOne(database, readStatus)) as Row & TablesStatus;

/** Reads the channel's height after `status` was read, so that the tables never appear ahead. */
export async function blocksBehind(status: TablesStatus, client: Client): Promise<number> {
  const { height, channelId } = await client.info(status.channel);
  return channelId === status.channelId ? Math.max(0, height - status.height) : height;
}
