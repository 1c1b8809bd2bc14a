/** What the commands that read a channel in PostgreSQL share. */
import { userInfo } from 'node:os';
import type { Client } from '@cairn/client';
import { nodeCrypto } from '@cairn/platform';
import type { Database, TablesFault, TablesStatus } from '@cairn/postgres';
import { formatCount, usageError, verificationFailed } from '@cairn/toolkit';
import { z } from 'zod';
import type { Result, Session } from './command.ts';
import { option } from './options.ts';
import { firstOf, tick } from './present.ts';
import { withProgress } from './progress.ts';
import { paint } from './terminal.ts';
import { namingState, readGenesis, stateIn } from './verify/given-file.ts';

export const schemaOption = option(
  z.string().min(1).default('cairn'),
  'Schema with the tables of "cairn postgres"',
);

/** The user that psql takes where no variable names one. In a container the process may have none: then the address names it. */
function userOfMachine(): string {
  try {
    return userInfo().username;
  } catch {
    return '';
  }
}

/** Gives `work` the database, and closes it afterwards. No other command waits for the library of PostgreSQL. */
export async function withDatabase<T>(
  { address, schema }: { readonly address: string; readonly schema: string },
  work: (database: Database) => Promise<T>,
): Promise<T> {
  process.env.USER ??= userOfMachine();
  const { checkSchemaName, Database: Opened, explained } = await import('@cairn/postgres');
  const database = new Opened(address, checkSchemaName(schema));
  try {
    return await work(database);
  } catch (error) {
    throw explained(error);
  } finally {
    await database.close();
  }
}

export interface TablesInput {
  readonly schema: string;
  readonly genesis?: string | undefined;
  readonly state?: string | undefined;
}

/** `cairn verify --postgres`: what the tables show to anyone who has block 0. */
export async function judgeTables(
  address: string,
  input: TablesInput,
  { terminal, signal }: Session,
): Promise<Result> {
  if (input.genesis === undefined) {
    throw usageError('--genesis is missing: the tables are verified from block 0.');
  }
  const genesis = readGenesis(input.genesis);
  const state = stateIn(input.state);
  const { schema } = input;
  const audit = await withDatabase({ address, schema }, async (database) => {
    const { verifyTables } = await import('@cairn/postgres');
    return await withProgress(terminal, `verifying ${genesis.channel}`, 0, (onProgress) =>
      verifyTables({
        ...{ database, genesis: genesis.bytes, state, crypto: nodeCrypto, signal, onProgress },
      }),
    );
  }).catch((error: unknown) => {
    throw namingState(error, input.state);
  });
  const { certified, transactions, faults } = audit;
  if (certified === null || faults.length > 0) {
    return { json: audit, failure: verificationFailed(firstOf(faults.map(sentenceOf))) };
  }
  const rows = `${formatCount(transactions, 'transaction')} in ${formatCount(certified.blocks, 'block')}`;
  const signedAt = new Date(certified.signedAtMs).toISOString();
  const text = [
    `${tick} ${genesis.channel}: ${rows} verified from the rows.`,
    `- A majority of the voters signed them at ${signedAt}. Rows that were removed since then, with their checkpoint, are not noticed: compare the number of blocks with "cairn status".`,
  ];
  return { json: audit, text };
}

/** How far the tables are behind the channel, and what their outbox holds. */
export interface TablesState extends TablesStatus {
  readonly blocksBehind: number;
}

/** Asks the orderers for the height after the tables, so that they are never ahead. */
export async function tablesState(database: Database, client: Client): Promise<TablesState> {
  const { tablesStatus } = await import('@cairn/postgres');
  const status = await tablesStatus(database);
  return { ...status, blocksBehind: await blocksBehind(status, client) };
}

export async function blocksBehind(status: TablesStatus, client: Client): Promise<number> {
  const { height, channelId } = await client.info(status.channel);
  return channelId === status.channelId ? Math.max(0, height - status.height) : height;
}

export function tablesView({
  channel,
  blocksBehind: behind,
  waiting,
  refused,
  isWorking,
}: TablesState): string {
  const facts = [
    behind === 0 ? 'has all blocks' : `${formatCount(behind, 'block')} behind`,
    `${formatCount(waiting, 'row')} waiting`,
    ...(refused > 0 ? [paint('yellow', `${formatCount(refused, 'row')} refused`)] : []),
    ...(isWorking ? [] : [paint('red', 'no "cairn postgres" works')]),
  ];
  return `${paint('bold', channel)} in PostgreSQL  ${facts.join('  ')}`;
}

const sentenceOf = ({ block, message }: TablesFault): string => {
  const sentence = `${message.replace(/\.$/, '')}.`;
  return block === null ? sentence : `Block ${block}: ${sentence}`;
};
