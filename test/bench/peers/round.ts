/** Runs one round of one system on a new cluster: single transactions first, and then load. */
import { mkdirSync } from 'node:fs';
import { join } from 'node:path';
import { sayMeanwhile } from '../bench.ts';
import { type CpuSeconds, cpuSecondsOf, spentBetween } from '../support/cpu-time.ts';
import { makeFolder } from '../support/folder.ts';
import { loadAverage, settleDisk } from '../support/machine.ts';
import { type CairnOptions, CHANNEL, type Cluster, startCairn } from './cairn-cluster.ts';
import { SUBJECT, startJetStream } from './jetstream-cluster.ts';
import { type ClientProgram, type LoadPlan, type LoadReport, runClient } from './protocol.ts';

/** `bare` is Cairn with a plain NATS client that sends one request per transaction. */
export type SystemName = 'Cairn' | 'JetStream' | 'bare';

export interface RoundPlan extends Omit<LoadPlan, 'url' | 'subject'> {
  /** The parent of the round's temporary directory. */
  readonly parent: string;
  /** The `GOGC` of JetStream's servers, or 0 for Go's default. */
  readonly peerGarbagePercent?: number;
}

/** The flags that configure a benchmark's rounds. */
export interface RoundFlags {
  readonly folder: string;
  readonly open: number;
  readonly seconds: number;
  readonly 'warm-up': number;
}

/** Builds a load plan for Cairn, with this payload size and number of single transactions. */
export const planOf = (
  { folder, open, seconds, 'warm-up': warmUpSeconds }: RoundFlags,
  sizeBytes: number,
  loneTransactions = 20,
): RoundPlan => ({
  parent: folder,
  sizeBytes,
  windowSize: open,
  packedTransactions: 1,
  loneTransactions,
  warmUpMs: warmUpSeconds * 1000,
  measureMs: seconds * 1000,
});

export interface Round {
  readonly system: SystemName;
  readonly report: LoadReport;
  readonly transactionsPerSecond: number;
  /** CPU time per 1,000 transactions for each process, including the client. */
  readonly cpuSeconds: CpuSeconds;
  /** The load average before the round, which shows other activity. */
  readonly loadAverage: number;
}

export interface RoundOptions {
  /** Overrides the default block limits. */
  readonly batch?: CairnOptions['batch'];
  readonly policies?: CairnOptions['policies'];
  /** The built checkout that runs the orderers and the client. Defaults to this one. */
  readonly checkout?: string;
  /** The round-trip time between orderers. Defaults to 0. */
  readonly apartMs?: number;
  /** Used for profiling. */
  readonly ordererNodeOptions?: CairnOptions['nodeOptions'];
  readonly clientNodeOptions?: ClientProgram['nodeOptions'];
}

const clientPrograms = {
  Cairn: 'cairn-client',
  JetStream: 'bare-client',
  bare: 'bare-client',
} as const;

export async function runRound(
  system: SystemName,
  plan: RoundPlan,
  options: RoundOptions = {},
): Promise<Round> {
  settleDisk();
  const load = loadAverage();
  const folder = makeFolder(plan.parent);
  let cluster: Cluster | null = null;
  try {
    sayMeanwhile(`${system}: starting`);
    cluster = await start(system, join(folder.path, 'cluster'), plan, options);
    const round = await measure(system, cluster, plan, options);
    return { ...round, loadAverage: load };
  } finally {
    await cluster?.stop(options.ordererNodeOptions !== undefined);
    await folder.remove();
  }
}

function start(
  system: SystemName,
  folder: string,
  { peerGarbagePercent: garbagePercent = 0 }: RoundPlan,
  options: RoundOptions,
): Promise<Cluster> {
  mkdirSync(folder, { recursive: true });
  if (system === 'JetStream') return startJetStream({ folder, garbagePercent });
  const { ordererNodeOptions: nodeOptions, apartMs = 0, batch = {}, policies = {} } = options;
  const { checkout } = options;
  return startCairn({
    folder,
    apartMs,
    batch,
    policies,
    ...(checkout !== undefined && { checkout }),
    ...(nodeOptions !== undefined && { nodeOptions }),
  });
}

async function measure(
  system: SystemName,
  cluster: Cluster,
  plan: RoundPlan,
  { clientNodeOptions: nodeOptions, checkout }: RoundOptions,
): Promise<Omit<Round, 'loadAverage'>> {
  const processes = [...cluster.processes];
  let before: CpuSeconds = new Map();
  const program = {
    name: clientPrograms[system],
    ...(nodeOptions !== undefined && { nodeOptions }),
    ...(checkout !== undefined && { checkout }),
  };
  const { report, after } = await runClient(
    program,
    {
      ...plan,
      url: cluster.url,
      subject: system === 'JetStream' ? SUBJECT : `cairn.${CHANNEL}.submit`,
    },
    {
      pid: (pid) => processes.push({ name: 'client', pid }),
      measuring: () => {
        before = cpuSecondsOf(processes);
      },
      progress: (transactions) =>
        sayMeanwhile(`${system}: ${transactions.toLocaleString('en-US')}`),
      measured: () => cpuSecondsOf(processes),
    },
  );
  const perThousand = [...spentBetween(before, after)].map(
    ([name, seconds]) => [roleOf(name), (seconds * 1000) / report.transactions] as const,
  );
  return {
    system,
    report,
    transactionsPerSecond: (report.transactions * 1000) / report.elapsedMs,
    cpuSeconds: summed(perThousand),
  };
}

/** The leader differs between rounds, so results are compared by role. */
function roleOf(name: string): string {
  return name.split(' ')[0]!;
}

function summed(entries: readonly (readonly [string, number])[]): CpuSeconds {
  const sums = new Map<string, number>();
  for (const [name, seconds] of entries) sums.set(name, (sums.get(name) ?? 0) + seconds);
  return sums;
}
