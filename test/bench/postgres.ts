/**
 * `postgres`: measures rows traveling from the outbox through the ledger into the tables of `cairn
 * postgres`, compared with a plain INSERT. It then measures an initial copy of the whole channel,
 * and its verification.
 *
 * All data is stored in `TMPDIR`, which must be on a disk.
 */
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { nodeCrypto } from '@cairn/platform';
import { Database, tablesStatus, verifyTables } from '@cairn/postgres';
import { startCluster, type TestCluster } from '../support/cluster.ts';
import { cairnProgram, environmentWithoutSettings } from '../support/command.ts';
import { type GuardedProcess, startGuarded } from '../support/guarded-process.ts';
import { type PostgresServer, startPostgres } from '../support/postgres-server.ts';
import { type Bench, say } from './bench.ts';
import { readFlags, type Values } from './options.ts';
import { describeMachine } from './support/machine.ts';
import { formatSpread, latencyReportOf, spreadOf } from './support/statistics.ts';

const flags = {
  rounds: { value: 5, meaning: 'rounds of plain rows and of rows for the ledger, in turn' },
  rows: { value: 50_000, meaning: 'rows of each in a round' },
  lone: { value: 300, meaning: 'rows that are committed one after the other' },
  copied: { value: 1_000_000, meaning: 'transactions in the channel when it is copied at once' },
  size: { value: 256, meaning: 'bytes of a payload' },
};

export const postgresBench: Bench = {
  name: 'postgres',
  summary: 'rows through the outbox into the tables, beside a plain INSERT; a first copy, verified',
  flags,
  run: async (words) => runPostgresBench(readFlags(flags, words)),
};

/** The number of rows per INSERT, each of which is one database transaction. */
const ROWS_AT_ONCE = 1_000;
const POLL_MS = 5;

interface Setting {
  readonly server: PostgresServer;
  readonly cluster: TestCluster;
}

async function runPostgresBench(values: Values<typeof flags>): Promise<void> {
  for (const line of describeMachine(tmpdir())) say(line);
  const server = await startPostgres({ settings: ['fsync = on', 'max_wal_size = 4GB'] });
  const cluster = await startCluster({ orderers: 3 }).catch(async (error) => {
    await server.close();
    throw error;
  });
  try {
    say(`PostgreSQL ${server.sql('SHOW server_version')}`);
    const setting = { server, cluster };
    await withTables(setting, 'cairn', async (database) => {
      await measureRows(database, values);
      await measureLone(database, values);
    });
    await measureCopy(setting, values);
  } finally {
    await cluster.close();
    await server.close();
  }
}

/** Runs the callback while `cairn postgres` copies the channel into this schema. */
async function withTables(
  { server, cluster }: Setting,
  schema: string,
  work: (database: Database) => Promise<void>,
): Promise<void> {
  const { directory } = cluster;
  const address = server.address();
  const words = ['postgres', address, '-c', 'mychannel', '--schema', schema, '--dir', directory];
  const command: GuardedProcess = await startGuarded({
    command: process.execPath,
    parameters: [cairnProgram, ...words],
    outputFile: join(directory, `${schema}.log`),
    environment: environmentWithoutSettings(),
  });
  const database = new Database(address, schema);
  try {
    const isKept = (): Promise<boolean> =>
      tablesStatus(database).then(
        ({ height }) => height > 0,
        () => false,
      );
    while (!(await isKept())) {
      if (!command.isRunning()) throw new Error(`cairn postgres has ended: ${directory}`);
      await sleep(POLL_MS);
    }
    await work(database);
  } finally {
    await database.close();
    command.signal('SIGTERM');
    await command.ended;
  }
}

const payloadOf = (sizeBytes: number, number: number): string => {
  const start = `{"pay": ${number}, "to": "alice", "note": "`;
  return `${start.padEnd(sizeBytes - 2, 'x')}"}`;
};

/** Resolves when the last row is committed. */
async function insert(
  database: Database,
  table: string,
  { name, rows, size }: { readonly name: string; readonly rows: number; readonly size: number },
): Promise<void> {
  const statement = `INSERT INTO ${table} (id, payload) SELECT * FROM unnest($1::text[], $2::text[])`;
  for (let first = 0; first < rows; first += ROWS_AT_ONCE) {
    const count = Math.min(ROWS_AT_ONCE, rows - first);
    const numbers = Array.from({ length: count }, (_, at) => first + at);
    const ids = numbers.map((number) => `${name}-${number}`);
    await database.query(statement, [ids, numbers.map((number) => payloadOf(size, number))]);
  }
}

const isEmpty = async (database: Database): Promise<boolean> =>
  (await database.query('SELECT 1 FROM "SCHEMA".outbox LIMIT 1')).length === 0;

async function measureRows(
  database: Database,
  { rounds, rows, size }: Values<typeof flags>,
): Promise<void> {
  await database.query('CREATE TABLE plain (id text PRIMARY KEY, payload text NOT NULL)');
  const rates: Record<string, number[]> = { plain: [], outbox: [], tables: [] };
  for (let round = 0; round <= rounds; round++) {
    const load = { name: `r${round}`, rows, size };
    const startMs = performance.now();
    await insert(database, 'plain', load);
    const plainMs = performance.now();
    await insert(database, '"SCHEMA".outbox', load);
    const insertedMs = performance.now();
    while (!(await isEmpty(database))) await sleep(POLL_MS);
    const [endMs, perSecond] = [performance.now(), rows * 1_000];
    // The first round is a warm-up.
    if (round === 0) continue;
    rates.plain!.push(perSecond / (plainMs - startMs));
    rates.outbox!.push(perSecond / (insertedMs - plainMs));
    rates.tables!.push(perSecond / (endMs - plainMs));
  }
  const { plain = [], outbox = [], tables = [] } = rates;
  say(`plain INSERT                      ${formatSpread(spreadOf(plain), 0)} rows/s`);
  say(`INSERT into the outbox            ${formatSpread(spreadOf(outbox), 0)} rows/s`);
  say(`through the ledger into the table ${formatSpread(spreadOf(tables), 0)} rows/s`);
  const shares = tables.map((rate, at) => rate / plain[at]!);
  say(`of the plain rate                 ${formatSpread(spreadOf(shares), 3)}`);
}

async function measureLone(
  database: Database,
  { lone, size }: Values<typeof flags>,
): Promise<void> {
  const latenciesMs = new Float64Array(lone);
  for (let number = 0; number < lone; number++) {
    await insert(database, '"SCHEMA".outbox', { name: `lone${number}`, rows: 1, size });
    const committedMs = performance.now();
    const found = 'SELECT 1 FROM "SCHEMA".transactions WHERE id = $1';
    while ((await database.query(found, [`lone${number}-0`])).length === 0) await sleep(1);
    latenciesMs[number] = performance.now() - committedMs;
    // Without jitter, every row would arrive at the same point in the command's polling interval.
    await sleep(Math.random() * 100);
  }
  const { p50, p99 } = latencyReportOf(latenciesMs);
  say(`from COMMIT to the row            p50 ${p50.toFixed(0)} ms, p99 ${p99.toFixed(0)} ms`);
}

async function measureCopy(
  setting: Setting,
  { copied, size }: Values<typeof flags>,
): Promise<void> {
  const { server, cluster } = setting;
  const channel = (await cluster.sdk()).channel('mychannel');
  const missing = copied - Number(server.sql('SELECT count(*) FROM cairn.transactions'));
  const submissions = function* () {
    for (let number = 0; number < missing; number++) yield { payload: payloadOf(size, number) };
  };
  for await (const _ of channel.submitMany(submissions()));
  const { height } = await channel.info();
  const startMs = performance.now();
  await withTables(setting, 'copied', async (database) => {
    while ((await tablesStatus(database)).height < height) await sleep(100);
    const copiedMs = performance.now();
    const { signal } = new AbortController();
    const audit = await verifyTables({
      database,
      genesis: cluster.genesis(),
      crypto: nodeCrypto,
      signal,
      onProgress: () => {},
    });
    const endMs = performance.now();
    if (audit.certified === null || audit.faults.length > 0) {
      throw new Error(`The copy does not verify: ${JSON.stringify(audit.faults)}`);
    }
    const count = audit.transactions.toLocaleString('en-US');
    const rate = (ms: number): string => {
      const perSecond = Math.round((audit.transactions * 1_000) / ms).toLocaleString('en-US');
      return `${(ms / 1_000).toFixed(1)} s, ${perSecond} rows/s`;
    };
    say(`${count} transactions copied: ${rate(copiedMs - startMs)}`);
    say(`${count} transactions verified: ${rate(endMs - copiedMs)}`);
  });
}
