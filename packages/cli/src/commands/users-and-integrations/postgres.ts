/**
 * `cairn postgres`: mirrors a channel into PostgreSQL tables, and submits the rows that
 * applications insert into the outbox. Runs until Ctrl-C.
 *
 * Transient errors, such as a database restart, are reported once and then retried.
 */

import { authorFile } from '@cairn/cluster';
import type { Database, RunOptions } from '@cairn/postgres';
import { formatCount, interrupted, WaitState } from '@cairn/toolkit';
import { z } from 'zod';
import {
  type CommandSession,
  defineCommand,
  type Result,
  type Session,
} from '../../framework/command.ts';
import { withConnection } from '../../framework/connection.ts';
import {
  argument,
  channelOption,
  connectionOptions,
  hostsOption,
  operationsHostOption,
  option,
  stateOption,
  text,
  wholeNumber,
} from '../../framework/options.ts';
import { readStateFile, withStateFileName } from '../../given-file.ts';
import { urlOf } from '../../terminal/present.ts';
import { type ProgressBar, progressBar } from '../../terminal/progress.ts';
import { terminalWaitLog } from '../../terminal/wait-log.ts';
import { schemaOption, withDatabase } from './postgres-tables.ts';

const schema = z.object({
  database: argument(
    z.string(),
    'Database URL, as for psql; the password is read from PGPASSWORD or ~/.pgpass',
  ),
  channel: channelOption,
  schema: schemaOption,
  author: text('Sign as this author: a signing seed file, or a user in --dir'),
  state: stateOption,
  operationsHost: operationsHostOption,
  operationsPort: option(
    wholeNumber(0, 65_535).optional(),
    'Port for /metrics, /readyz and /livez; 0 picks a free port; default: disabled',
    { variables: ['CAIRN_OPERATIONS_PORT'] },
  ),
  hosts: hostsOption,
  ...connectionOptions,
});

type Input = z.output<typeof schema>;

/** Reports each change of state once, and the progress of a long copy. */
function createReporter(input: Input, { terminal }: Session) {
  const { channel, json } = input;
  let lastReported = '';
  let height: number | null | undefined;
  let bar: ProgressBar | null = null;
  const stopProgress = (): void => {
    bar?.stop();
    bar = null;
  };
  const reportState = (): void => {
    const event = height === null ? 'waiting' : 'working';
    if (height === undefined || waits.problem !== null || lastReported === event) return;
    lastReported = event;
    const sentence =
      height === null
        ? `Another process is mirroring ${channel} into this schema. This one will take over when it stops.`
        : `${channel}: ${formatCount(height, 'block')} in the schema ${input.schema}; mirroring new blocks and submitting the outbox until Ctrl-C.`;
    terminal.print(
      json ? JSON.stringify({ event, channel, blocks: height ?? undefined }) : sentence,
    );
  };
  const onWork: RunOptions['onWork'] = (blocks, target = 0) => {
    height = blocks;
    if (blocks === null || blocks >= target) stopProgress();
    reportState();
    if (blocks === null || blocks >= target) return;
    bar ??= progressBar(terminal, `copying the blocks of ${channel}`, target);
    bar.update(blocks);
  };
  const log = terminalWaitLog(terminal);
  const waits = new WaitState({
    waiting: (problem) => {
      stopProgress();
      lastReported = '';
      log.waiting(problem);
    },
    resumed: () => {
      log.resumed();
      reportState();
    },
  });
  return { onWork, waits, stopProgress };
}

const SHUTDOWN_GRACE_MS = 3_000;

async function runConnector(
  input: Input,
  session: CommandSession,
  database: Database,
): Promise<Result> {
  const { runPostgres, startOperations } = await import('@cairn/postgres');
  const { signal, terminal } = session;
  // Queries get some time to finish, and the lease to be released, before they are cut off.
  const interruptSoon = () => setInterval(() => database.interrupt(), SHUTDOWN_GRACE_MS).unref();
  signal.addEventListener('abort', interruptSoon);
  const author =
    input.author === undefined ? undefined : authorFile(session.clusterDir, input.author);
  const state = readStateFile(input.state);
  await withConnection(input, session, async ({ client, bus }) => {
    const channel = client.channel(input.channel, { author, ...(state && { state }) });
    const isSigned = author !== undefined;
    const { operationsHost: host, operationsPort: port } = input;
    const { stopProgress, onWork, waits } = createReporter(input, session);
    const listener = port === undefined ? null : { ...input, host, port, database, client, waits };
    const operations = listener && (await startOperations(listener));
    if (operations !== null) {
      const url = `${urlOf(host, operations.port)}/metrics`;
      terminal.print(input.json ? JSON.stringify({ event: 'listening', url }) : `Metrics: ${url}`);
    }
    waits.watchConnection(bus);
    // A standby has no stream. The polls use their own channel client, because a mismatch would
    // otherwise move the connector's client to another ledger of the same name.
    waits.watchLeader(client.channel(input.channel, { verify: false }));
    await runPostgres({ channel, database, isSigned, signal, onWork, waits })
      .finally(() => waits.close())
      .finally(stopProgress)
      .finally(() => operations?.close());
  });
  return {};
}

export const postgresCommand = defineCommand({
  name: 'postgres',
  summary: 'Mirror a channel into PostgreSQL and submit outbox rows',
  examples: {
    'cairn postgres postgres://shop@127.0.0.1/shop -c mychannel':
      'create the schema cairn and keep it up to date until Ctrl-C',
    'cairn postgres postgres://shop@127.0.0.1/shop -c mychannel --author shop':
      'sign outbox rows as the user shop',
    'cairn verify --postgres postgres://shop@127.0.0.1/shop --genesis mychannel.genesis':
      'verify the rows without connecting to the cluster',
  },
  handlesInterrupt: true,
  schema,
  modes: {
    '--operations-port': ['operationsHost', 'hosts'],
    '': [],
  },
  run: async (input, session) => {
    try {
      const where = { address: input.database, schema: input.schema };
      return await withDatabase(where, (database) => runConnector(input, session, database));
    } catch (error) {
      throw session.signal.aborted ? interrupted() : withStateFileName(error, input.state);
    }
  },
});
