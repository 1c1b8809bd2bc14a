/**
 * `merchant`: customers pay one merchant. It compares `update` with one atomic batch per payment,
 * and with PostgreSQL and a synchronous replica. The systems take turns within each round.
 *
 * All data is stored in `TMPDIR`, which must be on a disk.
 */
import { type ChildProcess, fork } from 'node:child_process';
import { tmpdir } from 'node:os';
import { join, resolve } from 'node:path';
import { fileURLToPath } from 'node:url';
import { isReceipt, type Submission } from '@cairn/client';
import { makeGuardedDirectory } from '../../support/guarded-directory.ts';
import { startPostgres } from '../../support/postgres-server.ts';
import { type Bench, say } from '../bench.ts';
import { readFlags, UsageError, type Values } from '../options.ts';
import { ScaleCluster, thisCheckout } from '../scale/cluster.ts';
import { addChannel, alternate } from '../scale/load.ts';
import { cpuSeconds, sum, waitUntilQuiet } from '../scale/resources.ts';
import { describeMachine } from '../support/machine.ts';
import { formatSpread, latencyReportOf, spreadOf } from '../support/statistics.ts';
import type { CustomerReport, CustomerRequest } from './customer-process.ts';
import {
  balanceOf,
  CHANNEL,
  customerOf,
  MERCHANT,
  OPENING_BALANCE,
  SCHEMA,
  type WalletPlan,
} from './wallets.ts';

const flags = {
  against: { value: '', meaning: 'another built checkout, which runs the design with retries' },
  systems: { value: 'update,retries,postgres', meaning: 'the systems to measure' },
  loads: { value: '32x1,1x1,32x4', meaning: 'customers in total x processes' },
  history: { value: 30_000, meaning: 'earlier payments to the merchant' },
  rounds: { value: 5, meaning: 'measured rounds, after one round of warm-up' },
  seconds: { value: 3, meaning: 'the duration of each measurement' },
};
type Options = Values<typeof flags>;

export const merchantBench: Bench = {
  name: 'merchant',
  summary: 'customers pay one merchant, beside PostgreSQL with a synchronous replica',
  flags,
  run: async (words) => runMerchant(readFlags(flags, words)),
};

const CUSTOMERS_MAX = 1_000;

interface Load {
  readonly customers: number;
  readonly processes: number;
}

interface System {
  readonly plan: WalletPlan;
  merchantBalance(): Promise<number>;
  /** The CPU time of the orderers so far. It is not measured for PostgreSQL. */
  serverCpuSeconds(): number;
}

type Closers = (() => unknown)[];

const starters: Record<string, (options: Options, closers: Closers) => Promise<System>> = {
  update: (options, closers) => startCairn('update', thisCheckout, options, closers),
  retries: (options, closers) =>
    startCairn('retries', resolve(options.against || thisCheckout), options, closers),
  postgres: startReplicatedPostgres,
};

function parseLoad(text: string): Load {
  const [customers = 0, processes = 0] = /^(\d+)x(\d+)$/.exec(text)?.slice(1).map(Number) ?? [];
  if (processes >= 1 && processes <= customers && customers <= CUSTOMERS_MAX) {
    return { customers, processes };
  }
  throw new UsageError(`A load such as 32x4 has up to ${CUSTOMERS_MAX} customers, not "${text}".`);
}

async function runMerchant(options: Options): Promise<void> {
  const loads = options.loads.split(',').map(parseLoad);
  const names = options.systems.split(',');
  const unknown = names.find((name) => !Object.hasOwn(starters, name));
  if (unknown !== undefined) throw new UsageError(`There is no system "${unknown}".`);
  for (const line of describeMachine(tmpdir())) say(line);
  const closers: Closers = [];
  try {
    const script = fileURLToPath(new URL('./customer-process.js', import.meta.url));
    const length = Math.max(...loads.map(({ processes }) => processes));
    const targets = [];
    for (const name of names) {
      const system = await starters[name]!(options, closers);
      const children = Array.from({ length }, () => fork(script, [JSON.stringify(system.plan)]));
      closers.push(...children.map((child) => () => child.kill()));
      targets.push({ name, system, children, samples: loads.map((): Sample[] => []) });
    }
    for (let round = 0; round <= options.rounds; round++) {
      for (const [at, load] of loads.entries()) {
        for (const { system, children, samples } of alternate(targets, round)) {
          const sample = await measure(system, children, load, options.seconds);
          if (round > 0) samples[at]!.push(sample);
        }
      }
      say(round === 0 ? 'warmed up' : `round ${round} of ${options.rounds}`);
    }
    for (const [at, load] of loads.entries()) {
      report(load, new Map(targets.map(({ name, samples }) => [name, samples[at]!])));
    }
  } finally {
    for (const close of closers.reverse()) await close();
  }
}

/** Each payment is a record and two versions. All balances end at `OPENING_BALANCE`. */
function* historyOf(payments: number): Generator<Submission> {
  const payload = JSON.stringify({ payment: 'earlier', amount: 0, balance: OPENING_BALANCE });
  for (let at = 0; at < Math.max(payments, CUSTOMERS_MAX); at++) {
    const version = 1 + Math.floor(at / CUSTOMERS_MAX);
    yield { id: `earlier-${at}`, payload };
    yield { id: `${customerOf(at % CUSTOMERS_MAX)}@${version}`, payload };
    yield { id: `${MERCHANT}@${at + 1}`, payload };
  }
}

async function startCairn(
  design: 'update' | 'retries',
  checkout: string,
  { history }: Options,
  closers: Closers,
): Promise<System> {
  say(`${design}: Cairn in ${checkout}, with three orderers`);
  const directory = makeGuardedDirectory('cairn-merchant-');
  closers.push(directory.remove);
  const cluster = await ScaleCluster.start({ folder: join(directory.path, 'cluster'), checkout });
  closers.push(() => cluster.close());
  await addChannel(cluster, CHANNEL);
  const client = await cluster.connect();
  closers.push(() => client.close());
  const channel = client.channel(CHANNEL);
  const submitted = channel.submitMany(historyOf(history), {
    untilCommitted: true,
    concurrency: 300,
  });
  for await (const { outcome } of submitted) {
    if (!isReceipt(outcome)) throw new Error(outcome.error.message);
  }
  await waitUntilQuiet(cluster.orderers);
  return {
    plan: { design, url: cluster.broker.url, checkout },
    merchantBalance: async () => balanceOf((await channel.key(MERCHANT).newest())!),
    serverCpuSeconds: () => cpuSeconds(cluster.orderers),
  };
}

async function startReplicatedPostgres({ history }: Options, closers: Closers): Promise<System> {
  const server = await startPostgres({ settings: ['fsync = on'] });
  closers.push(() => server.close());
  server.sql(`${SCHEMA}
    INSERT INTO payments SELECT 'earlier-' || n, 'customer-' || n % ${CUSTOMERS_MAX}, '${MERCHANT}', 0
      FROM generate_series(0, ${Math.max(history, CUSTOMERS_MAX)} - 1) n;
    INSERT INTO events SELECT account, row_number() OVER (PARTITION BY account), id, 0, ${OPENING_BALANCE}
      FROM payments, unnest(ARRAY[source, target]) account;
    INSERT INTO accounts SELECT account, max(version), ${OPENING_BALANCE} FROM events GROUP BY account;
    VACUUM ANALYZE;`);
  await server.startSynchronousReplica();
  say(`postgres: PostgreSQL ${server.sql('SHOW server_version')}, with a synchronous replica`);
  return {
    plan: { design: 'sql', url: server.address() },
    merchantBalance: async () =>
      Number(server.sql(`SELECT balance FROM accounts WHERE id = '${MERCHANT}'`)),
    serverCpuSeconds: () => Number.NaN,
  };
}

type Sample = Awaited<ReturnType<typeof measure>>;

async function measure(system: System, children: ChildProcess[], load: Load, seconds: number) {
  const balance = await system.merchantBalance();
  const serverSeconds = system.serverCpuSeconds();
  const all = Array.from({ length: load.customers }, (_, at) => at);
  const reports = await Promise.all(
    children.slice(0, load.processes).map((child, at) => {
      const customers = all.filter((customer) => customer % load.processes === at);
      return ask(child, { customers, seconds });
    }),
  );
  const serverMs = 1_000 * (system.serverCpuSeconds() - serverSeconds);
  const latenciesMs = Float64Array.from(reports.flatMap((each) => each.latenciesMs));
  const [paid, received] = [latenciesMs.length, (await system.merchantBalance()) - balance];
  if (paid !== received) throw new Error(`The merchant received ${received} of ${paid} payments.`);
  return {
    perSecond: sum(reports.map(({ paidInTime }) => paidInTime)) / seconds,
    ...latencyReportOf(latenciesMs),
    clientMs: sum(reports.map(({ cpuUs }) => cpuUs)) / 1_000 / paid,
    serverMs: serverMs / paid,
  };
}

function ask(child: ChildProcess, request: CustomerRequest): Promise<CustomerReport> {
  return new Promise((resolve, reject) => {
    const fail = () => reject(new Error('A customer process failed. Its error is printed above.'));
    child.once('exit', fail);
    child.once('message', (report: CustomerReport) => {
      child.off('exit', fail);
      resolve(report);
    });
    child.send(request);
  });
}

function report({ customers, processes }: Load, systems: ReadonlyMap<string, Sample[]>): void {
  say(`\nCustomers: ${customers}. Processes: ${processes}. CPU times are per payment.\n`);
  say('| System | Payments/s | p50 (ms) | p99 (ms) | Client CPU (ms) | Orderer CPU (ms) |');
  say('|---|---|---|---|---|---|');
  const digits = { perSecond: 0, p50: 1, p99: 1, clientMs: 2, serverMs: 2 };
  for (const [name, samples] of systems) {
    const cells = Object.entries(digits).map(([field, count]) => {
      const spread = spreadOf(samples.map((sample) => sample[field as keyof Sample]));
      return Number.isNaN(spread.median) ? '' : formatSpread(spread, count);
    });
    say(`| ${[name, ...cells].join(' | ')} |`);
  }
  const [[first, own] = ['', []], ...others] = systems;
  for (const [name, samples] of others) {
    const ratios = own.map(({ perSecond }, round) => perSecond / samples[round]!.perSecond);
    say(`${first} / ${name}, by round: ${formatSpread(spreadOf(ratios), 2)}`);
  }
}
