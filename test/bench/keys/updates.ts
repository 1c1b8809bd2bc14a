/**
 * The `updates` part of `keys`: customers pay one merchant, through `update` and in PostgreSQL with
 * a synchronous replica. PostgreSQL stores its data in `TMPDIR`, which must be on a disk.
 */
import { isReceipt, type Submission } from '@cairn/client';
import { startPostgres } from '../../support/postgres-server.ts';
import { say } from '../bench.ts';
import { UsageError } from '../options.ts';
import { startCairn } from '../support/cairn-cluster.ts';
import { type Checkout, checkoutsOf } from '../support/checkout.ts';
import { CHANNEL } from '../support/load.ts';
import { type Figures, report, systemOf } from '../support/report.ts';
import { cpuSeconds, waitUntilQuiet } from '../support/resources.ts';
import { runRounds } from '../support/rounds.ts';
import { latencyReportOf, sum } from '../support/statistics.ts';
import { startWorker, type Worker } from '../support/worker.ts';
import { type Workspace, withWorkspace } from '../support/workspace.ts';
import type { CustomerReport, CustomerRequest } from './customer-process.ts';
import type { KeysOptions } from './flags.ts';
import {
  balanceOf,
  customerOf,
  MERCHANT,
  OPENING_BALANCE,
  SCHEMA,
  type WalletPlan,
} from './wallets.ts';

const CUSTOMERS_MAX = 1_000;

interface Load {
  readonly customers: number;
  readonly processes: number;
}

interface System {
  readonly name: string;
  readonly plan: WalletPlan;
  merchantBalance(): Promise<number>;
  /** The CPU time of the orderers so far. It is not measured for PostgreSQL. */
  serverCpuSeconds(): number;
}

type Customers = Worker<CustomerRequest, CustomerReport>;

function parseLoad(text: string): Load {
  const [customers = 0, processes = 0] = /^(\d+)x(\d+)$/.exec(text)?.slice(1).map(Number) ?? [];
  if (processes >= 1 && processes <= customers && customers <= CUSTOMERS_MAX) {
    return { customers, processes };
  }
  throw new UsageError(`A load such as 32x4 has up to ${CUSTOMERS_MAX} customers, not "${text}".`);
}

export function measureUpdates(options: KeysOptions): Promise<void> {
  const loads = options.loads.split(',').map(parseLoad);
  const checkouts = checkoutsOf(options.against);
  return withWorkspace(options.folder, async (workspace) => {
    const systems: System[] = [];
    for (const checkout of checkouts) systems.push(await startLedger(workspace, checkout, options));
    if (!options['no-postgres']) systems.push(await startReplicatedPostgres(workspace, options));
    const script = new URL('./customer-process.js', import.meta.url);
    const length = Math.max(...loads.map(({ processes }) => processes));
    const workers: Customers[][] = [];
    for (const { plan } of systems) {
      const start = (): Promise<Customers> => startWorker(workspace, script, plan);
      workers.push(await Promise.all(Array.from({ length }, start)));
    }
    const trials = loads.flatMap((load) =>
      systems.map((system, at) => ({
        system: system.name,
        load: `${load.customers}x${load.processes}`,
        measure: () => measure(system, workers[at]!, load, options.seconds),
      })),
    );
    for (const trial of trials) await trial.measure();
    report('Payments to one merchant', await runRounds(trials, options.rounds));
  });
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

async function startLedger(
  workspace: Workspace,
  checkout: Checkout,
  { payments }: KeysOptions,
): Promise<System> {
  const cluster = await startCairn(workspace, checkout);
  await cluster.addChannel(CHANNEL);
  const client = await cluster.connect();
  workspace.defer(() => client.close());
  const channel = client.channel(CHANNEL);
  const submitted = channel.submitMany(historyOf(payments), {
    untilCommitted: true,
    concurrency: 300,
  });
  for await (const { outcome } of submitted) {
    if (!isReceipt(outcome)) throw new Error(outcome.error.message);
  }
  await waitUntilQuiet(cluster.orderers);
  return {
    name: systemOf('Cairn', checkout),
    plan: { design: 'update', url: cluster.broker.url, checkout: checkout.path },
    merchantBalance: async () => balanceOf((await channel.key(MERCHANT).newest())!),
    serverCpuSeconds: () => cpuSeconds(cluster.orderers),
  };
}

async function startReplicatedPostgres(
  workspace: Workspace,
  { payments }: KeysOptions,
): Promise<System> {
  const server = await startPostgres({ settings: ['fsync = on'] });
  workspace.defer(() => server.close());
  server.sql(`${SCHEMA}
    INSERT INTO payments SELECT 'earlier-' || n, 'customer-' || n % ${CUSTOMERS_MAX}, '${MERCHANT}', 0
      FROM generate_series(0, ${Math.max(payments, CUSTOMERS_MAX)} - 1) n;
    INSERT INTO events SELECT account, row_number() OVER (PARTITION BY account), id, 0, ${OPENING_BALANCE}
      FROM payments, unnest(ARRAY[source, target]) account;
    INSERT INTO accounts SELECT account, max(version), ${OPENING_BALANCE} FROM events GROUP BY account;
    VACUUM ANALYZE;`);
  await server.startSynchronousReplica();
  say(`PostgreSQL ${server.sql('SHOW server_version')}, with a synchronous replica`);
  return {
    name: 'PostgreSQL',
    plan: { design: 'sql', url: server.address() },
    merchantBalance: async () =>
      Number(server.sql(`SELECT balance FROM accounts WHERE id = '${MERCHANT}'`)),
    serverCpuSeconds: () => Number.NaN,
  };
}

async function measure(
  system: System,
  workers: readonly Customers[],
  load: Load,
  seconds: number,
): Promise<Figures> {
  const balance = await system.merchantBalance();
  const serverSeconds = system.serverCpuSeconds();
  const all = Array.from({ length: load.customers }, (_, at) => at);
  const reports = await Promise.all(
    workers.slice(0, load.processes).map((worker, at) => {
      const customers = all.filter((customer) => customer % load.processes === at);
      return worker.request({ customers, seconds });
    }),
  );
  const serverMs = 1_000 * (system.serverCpuSeconds() - serverSeconds);
  const latenciesMs = Float64Array.from(reports.flatMap((each) => each.latenciesMs));
  const [paid, received] = [latenciesMs.length, (await system.merchantBalance()) - balance];
  if (paid !== received) throw new Error(`The merchant received ${received} of ${paid} payments.`);
  const { p50, p99 } = latencyReportOf(latenciesMs);
  return {
    'Payments/s': sum(reports.map(({ paidInTime }) => paidInTime)) / seconds,
    'p50, ms': p50,
    'p99, ms': p99,
    'Client CPU, ms/payment': sum(reports.map(({ cpuUs }) => cpuUs)) / 1_000 / paid,
    'Orderer CPU, ms/payment': serverMs / paid,
  };
}
