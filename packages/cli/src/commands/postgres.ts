/**
 * `cairn postgres`: keeps a channel in tables of a PostgreSQL database, and orders what programs insert there. Runs until Ctrl-C.
 *
 * What passes by itself, such as a database that restarts, does not end it: it says so once, and goes on.
 */

import { authorFile } from '@cairn/cluster';
import type { Database, RunOptions } from '@cairn/postgres';
import { describeFailure, formatCount, interrupted } from '@cairn/toolkit';
import { z } from 'zod';
import { type CommandSession, defineCommand, type Result, type Session } from '../command.ts';
import { withConnection } from '../connection.ts';
import {
  channelOption,
  connectionOptions,
  option,
  stateOption,
  text,
  wholeNumber,
} from '../options.ts';
import { schemaOption, withDatabase } from '../postgres.ts';
import { type OperationsOptions, startOperations } from '../postgres-operations.ts';
import { urlOf } from '../present.ts';
import { namingState, stateIn } from '../verify/given-file.ts';

const schema = z.object({
  database: option(
    z
      .string()
      .regex(/^postgres(ql)?:\/\//, 'must be an address like postgres://shop@127.0.0.1/shop'),
    'Address of the database; the password comes from PGPASSWORD or ~/.pgpass',
    { positional: true },
  ),
  channel: channelOption,
  schema: schemaOption,
  author: text('Sign as this author: a file with a signing seed, or a user in --dir'),
  state: stateOption,
  operationsHost: option(
    z.string().min(1).default('127.0.0.1'),
    'Address to listen on for --operations-port',
    { variables: ['CAIRN_OPERATIONS_HOST'] },
  ),
  operationsPort: option(
    wholeNumber(0, 65_535).optional(),
    'Port of /metrics, /readyz and /livez; 0 = any free; default: none',
    { variables: ['CAIRN_OPERATIONS_PORT'] },
  ),
  ...connectionOptions,
});

type Input = z.output<typeof schema>;

/** Says each state of the work once. */
function tellingOf(input: Input, { terminal }: Session): Pick<RunOptions, 'onWork' | 'onProblem'> {
  const { channel, json } = input;
  let said = '';
  const say = (event: string, sentence: string, more: object = {}): void => {
    if (said === event) return;
    said = event;
    terminal.print(json ? JSON.stringify({ event, channel, ...more }) : sentence);
  };
  return {
    onWork: (blocks) => {
      if (blocks === null) {
        say(
          'waiting',
          `Another command keeps ${channel} in this schema. This one takes over when it ends.`,
        );
      } else {
        const sentence = `${channel}: ${formatCount(blocks, 'block')} in the schema ${input.schema}; new ones follow, and the outbox is ordered, until Ctrl-C.`;
        say('working', sentence, { blocks });
      }
    },
    onProblem: (error) => {
      if (error === null) return;
      const { code, message } = describeFailure(error);
      if (said !== code) terminal.note(`cairn: ${message} The command tries again.`);
      said = code;
    },
  };
}

async function keep(input: Input, session: CommandSession, database: Database): Promise<Result> {
  const { runPostgres } = await import('@cairn/postgres');
  const { signal } = session;
  const author =
    input.author === undefined ? undefined : authorFile(session.clusterDir, input.author);
  const state = stateIn(input.state);
  await withConnection(input, session, async ({ client }) => {
    const channel = client.channel(input.channel, { author, ...(state && { state }) });
    const isSigned = author !== undefined;
    const operations = await listen(input, session, { database, client });
    const work = { channel, database, isSigned, signal, ...tellingOf(input, session) };
    await runPostgres(work).finally(() => operations?.close());
  });
  return {};
}

async function listen(
  { channel, json, operationsHost: host, operationsPort }: Input,
  { terminal }: Session,
  parts: Pick<OperationsOptions, 'database' | 'client'>,
) {
  if (operationsPort === undefined) return null;
  const operations = await startOperations({ ...parts, channel, host, port: operationsPort });
  const { port } = operations;
  const url = `${urlOf(host, port)}/metrics`;
  terminal.print(json ? JSON.stringify({ event: 'listening', url }) : `Metrics: ${url}`);
  return operations;
}

export const postgresCommand = defineCommand({
  name: 'postgres',
  summary: 'Keep a channel in tables of PostgreSQL; order what is inserted',
  examples: [
    [
      'cairn postgres postgres://shop@127.0.0.1/shop -c mychannel',
      'makes the schema cairn, and goes on until Ctrl-C',
    ],
    [
      'cairn postgres postgres://shop@127.0.0.1/shop -c mychannel --author shop',
      'signs what is inserted into the outbox as the user shop',
    ],
    [
      'cairn verify --postgres postgres://shop@127.0.0.1/shop --genesis mychannel.genesis',
      'anyone verifies the rows, without a connection to the cluster',
    ],
  ],
  handlesInterrupt: true,
  schema,
  run: async (input, session) => {
    const { database: address, schema } = input;
    try {
      return await withDatabase({ address, schema }, (database) => keep(input, session, database));
    } catch (error) {
      throw session.signal.aborted ? interrupted() : namingState(error, input.state);
    }
  },
});
