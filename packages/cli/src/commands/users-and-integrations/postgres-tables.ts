/** Helpers shared by the commands that read a channel from PostgreSQL. */
import { userInfo } from 'node:os';
import type { Client } from '@cairn/client';
import { nodeCrypto } from '@cairn/platform';
import type { Database, TablesFault, TablesStatus } from '@cairn/postgres';
import { formatCount, verificationFailed } from '@cairn/toolkit';
import { z } from 'zod';
import type { Result, Session } from '../../framework/command.ts';
import { option } from '../../framework/options.ts';
import { readTrust, type TrustInput } from '../../given-file.ts';
import { recoveryLines, summarizeErrors, tick } from '../../terminal/present.ts';
import { withProgress } from '../../terminal/progress.ts';
import { paint } from '../../terminal/terminal.ts';

export const schemaOption = option(
  z.string().min(1).default('cairn'),
  'Schema that holds the "cairn postgres" tables',
);

/**
 * Returns the OS user name, which psql uses by default. A container process may have no user name,
 * in which case the URL must include one.
 */
function osUserName(): string {
  try {
    return userInfo().username;
  } catch {
    return '';
  }
}

/**
 * Runs `work` with the database and closes it afterward. The PostgreSQL driver is loaded lazily.
 */
export async function withDatabase<T>(
  { address, schema }: { readonly address: string; readonly schema: string },
  work: (database: Database) => Promise<T>,
): Promise<T> {
  process.env.USER ??= osUserName();
  const { checkSchemaName, Database: Opened, toPostgresError } = await import('@cairn/postgres');
  const database = new Opened(address, checkSchemaName(schema));
  try {
    return await work(database);
  } catch (error) {
    throw toPostgresError(error);
  } finally {
    await database.close();
  }
}

/** `cairn verify --postgres`: verifies the tables against the genesis block. */
export async function verifyMirror(
  address: string,
  input: TrustInput & { readonly schema: string },
  { terminal, signal }: Session,
): Promise<Result> {
  const reason = 'The tables are verified against the genesis block.';
  const { genesis, state } = readTrust(input, reason);
  const options = { genesis: genesis.bytes, state, crypto: nodeCrypto, signal };
  const audit = await withDatabase({ address, schema: input.schema }, async (database) => {
    const { verifyTables } = await import('@cairn/postgres');
    return await withProgress(terminal, `verifying ${genesis.channel}`, 0, (onProgress) =>
      verifyTables({ ...options, database, onProgress }),
    );
  });
  const { certified, transactions, withoutData, faults } = audit;
  if (certified === null || faults.length > 0) {
    return { json: audit, failure: verificationFailed(summarizeErrors(faults.map(sentenceOf))) };
  }
  const rows = `${formatCount(transactions, 'transaction')} in ${formatCount(certified.blocks, 'block')}`;
  const signedAt = new Date(certified.signedAtMs).toISOString();
  const text = [
    `${tick} ${genesis.channel}: ${rows} verified from the rows.`,
    ...recoveryLines(audit.recoveries),
    `- A majority of the voters signed them at ${signedAt}. This check cannot detect later rows that were deleted along with their checkpoint, so compare the block count with "cairn status".`,
  ];
  if (withoutData > 0) {
    text.push(
      `- The data column has no usable JSON for ${formatCount(withoutData, 'transaction')}, so reports on that column are incomplete. Find the rows with "WHERE data IS NULL".`,
    );
  }
  return { json: audit, text };
}

/** How far the tables lag behind the channel, and the state of the outbox. */
export interface TablesState extends TablesStatus {
  /** Null if the channel has no leader. */
  readonly blocksBehind: number | null;
}

/** Reads the tables before the channel height, so that the tables never appear to be ahead. */
export async function tablesState(database: Database, client: Client): Promise<TablesState> {
  const { blocksBehind, tablesStatus } = await import('@cairn/postgres');
  const status = await tablesStatus(database);
  return { ...status, blocksBehind: await blocksBehind(status, client) };
}

/**
 * Rejected rows also make the tables unhealthy: the rows were committed in the database, but will
 * never be ordered.
 */
export const areTablesHealthy = ({ problem, refused }: TablesState): boolean =>
  problem === null && refused === 0;

export function tablesView(state: TablesState): string {
  const { channel, blocksBehind: behind, waiting, refused, problem } = state;
  const lag = behind === null ? 'lag unknown' : `${formatCount(behind, 'block')} behind`;
  const facts = [
    behind === 0 ? 'has all blocks' : lag,
    `${formatCount(waiting, 'row')} waiting`,
    ...(refused > 0 ? [paint('yellow', `${formatCount(refused, 'row')} rejected`)] : []),
  ];
  const line = `${paint('bold', channel)} in PostgreSQL  ${facts.join('  ')}`;
  return problem === null ? line : `${line}\n${paint('red', `  ! ${problem}`)}`;
}

const sentenceOf = ({ block, message }: TablesFault): string => {
  const sentence = `${message.replace(/\.$/, '')}.`;
  return block === null ? sentence : `Block ${block}: ${sentence}`;
};
