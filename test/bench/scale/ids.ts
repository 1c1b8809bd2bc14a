/**
 * Measures throughput and cost as the id index grows. Each kind of id has its own channel in one
 * cluster, and the channels take turns. Background work that continues after a step is charged to
 * that step, so that it does not slow down the next kind.
 */
import { randomUUID } from 'node:crypto';
import type { Client } from '@cairn/client';
import type { Samples } from '../../support/metrics.ts';
import { say } from '../bench.ts';
import { parseChoice, UsageError } from '../options.ts';
import type { CairnCluster } from '../support/cairn-cluster.ts';
import { submitAll, timeSeconds } from '../support/load.ts';
import { format } from '../support/report.ts';
import {
  cpuSeconds,
  deviceBytesWritten,
  diskBytes,
  evictFromCache,
  ownMemoryMiB,
  waitUntilQuiet,
} from '../support/resources.ts';
import { alternate } from '../support/rounds.ts';
import { sum } from '../support/statistics.ts';
import type { ScaleOptions } from './flags.ts';

const KINDS = ['ascending', 'uuid', 'customer'] as const;
type Kind = (typeof KINDS)[number];

const CUSTOMERS = 1_000_003;
const MEMORY_SAMPLE_MS = 500;
const COLUMNS = [
  'kind     ',
  '  ids held',
  '   tx/s',
  'settle s',
  'CPU µs/tx',
  'written B/tx',
  'leader changes',
  'stall ms',
  'own memory MiB',
];

interface Step {
  readonly held: number;
  readonly transactions: number;
  readonly seconds: number;
  readonly settleSeconds: number;
  /** CPU time and bytes written are averaged over the orderers. */
  readonly cpuSeconds: number;
  readonly writtenBytes: number;
  readonly leaderChanges: number;
  readonly stallMs: number;
  /** The peak memory use of each orderer. */
  readonly memoryMiB: readonly number[];
}

interface Series {
  readonly kind: Kind;
  readonly stepSize: number;
  readonly nextId: (() => string) | undefined;
  readonly steps: Step[];
}

function idGenerator(kind: Kind): Series['nextId'] {
  if (kind === 'ascending') return undefined;
  if (kind === 'uuid') return () => randomUUID();
  let count = 0;
  return () => `customer-${(++count * 7_919) % CUSTOMERS}/${count}`;
}

function parseKinds({ kinds, ids, steps }: ScaleOptions): Series[] {
  return kinds.split(',').map((text) => {
    const [name = '', total = ids] = text.split('=');
    const kind = parseChoice('kinds', name, KINDS);
    const stepSize = Math.ceil(Number(total) / steps);
    if (!Number.isInteger(stepSize) || stepSize < 1) {
      throw new UsageError(`Cannot divide ${total} ids into ${steps} steps. Use positive numbers.`);
    }
    return { kind, stepSize, nextId: idGenerator(kind), steps: [] };
  });
}

export async function measureIds(cluster: CairnCluster, options: ScaleOptions): Promise<void> {
  const all = parseKinds(options);
  say('\nids: CPU and bytes are per orderer, and include background work after the step (settle).');
  for (const name of ['warm-up', ...all.map(({ kind }) => kind)]) await cluster.addChannel(name);
  const runSteps = async (client: Client, round: number) => {
    for (const series of alternate(all, round)) {
      const step = await measureStep(cluster, client, series, options.size);
      series.steps.push(step);
      printStep(series.kind, step);
    }
  };
  const client = await cluster.connect();
  await submitAll(client.channel('warm-up'), options['warm-up'], options.size);
  say(COLUMNS.join('  '));
  for (let round = 1; round <= options.steps; round++) await runSteps(client, round);
  printSummary(all, options.steps);

  say('\nCold cache: all orderers were restarted, with their data evicted from the page cache.');
  await cluster.stopAll();
  for (const { directory } of cluster.orderers) evictFromCache(directory);
  await cluster.startAll();
  await submitAll(client.channel('warm-up'), options['warm-up'], options.size);
  await runSteps(client, 1);
  await client.close();
  say(`Data directory of orderer1: ${format(diskBytes(cluster.orderers[0]!.directory) / 1e6)} MB`);
}

function countLeaderChanges(samples: Samples): number {
  const counters = [...samples].filter(([key]) => key.startsWith('cairn_raft_leader_changes_'));
  return sum(counters.map(([, value]) => value));
}

async function measureStep(
  { orderers, folder }: CairnCluster,
  client: Client,
  { kind, stepSize, nextId, steps }: Series,
  sizeBytes: number,
): Promise<Step> {
  // A scrape resets the event-loop histogram, so the second scrape covers exactly this step.
  const scrape = () => Promise.all(orderers.map((orderer) => orderer.metrics()));
  const before = await scrape();
  const cpuBefore = cpuSeconds(orderers);
  const writtenBefore = deviceBytesWritten(folder);
  let memoryMiB = orderers.map(() => 0);
  const sampleMemory = () => {
    memoryMiB = orderers.map(({ pid }, at) => Math.max(memoryMiB[at]!, ownMemoryMiB(pid)));
  };
  const sampler = setInterval(sampleMemory, MEMORY_SAMPLE_MS).unref();
  const submit = () => submitAll(client.channel(kind), stepSize, sizeBytes, nextId);
  const seconds = await timeSeconds(submit).finally(() => clearInterval(sampler));
  sampleMemory();
  const settleSeconds = await waitUntilQuiet(orderers);
  const after = await scrape();
  const stalls = after.map((each) => each.get('nodejs_eventloop_lag_max_seconds') ?? Number.NaN);
  return {
    held: (steps.length + 1) * stepSize,
    transactions: stepSize,
    seconds,
    settleSeconds,
    cpuSeconds: (cpuSeconds(orderers) - cpuBefore) / orderers.length,
    writtenBytes: (deviceBytesWritten(folder) - writtenBefore) / orderers.length,
    leaderChanges: Math.max(
      ...after.map((each, at) => countLeaderChanges(each) - countLeaderChanges(before[at]!)),
    ),
    stallMs: Math.max(...stalls) * 1_000,
    memoryMiB,
  };
}

const rateOf = ({ transactions, seconds }: Step): number => transactions / seconds;
const bytesOf = ({ transactions, writtenBytes }: Step): number => writtenBytes / transactions;

function printStep(kind: Kind, step: Step): void {
  const cells = [
    kind.padEnd(COLUMNS[0]!.length),
    format(step.held),
    format(rateOf(step)),
    format(step.settleSeconds, 1),
    format((step.cpuSeconds * 1e6) / step.transactions, 1),
    format(bytesOf(step)),
    format(step.leaderChanges),
    format(step.stallMs),
    step.memoryMiB.map((peak) => format(peak)).join(' '),
  ];
  say(cells.map((cell, at) => cell.padStart(COLUMNS[at]!.length)).join('  '));
}

function combine(steps: readonly Step[]): Step {
  const total = (key: Exclude<keyof Step, 'memoryMiB'>) => sum(steps.map((step) => step[key]));
  const last = steps.at(-1)!;
  return {
    held: last.held,
    transactions: total('transactions'),
    seconds: total('seconds'),
    settleSeconds: total('settleSeconds'),
    cpuSeconds: total('cpuSeconds'),
    writtenBytes: total('writtenBytes'),
    leaderChanges: total('leaderChanges'),
    stallMs: Math.max(...steps.map(({ stallMs }) => stallMs)),
    memoryMiB: last.memoryMiB.map((_, at) => Math.max(...steps.map((s) => s.memoryMiB[at]!))),
  };
}

/**
 * Compares the first fifth of the steps with the last fifth. A single step would be misleading,
 * because index merges come in bursts.
 */
function printSummary(all: readonly Series[], stepCount: number): void {
  const width = Math.ceil(stepCount / 5);
  const baseline = all.find(({ kind }) => kind === 'ascending');
  const ranges = [
    ['All steps', 0, stepCount],
    [`First ${width} of ${stepCount} steps`, 0, width],
    [`Last ${width} of ${stepCount} steps`, stepCount - width, stepCount],
  ] as const;
  for (const [title, from, to] of ranges) {
    say(`\n${title}:`);
    for (const { kind, steps } of all) printStep(kind, combine(steps.slice(from, to)));
    if (baseline === undefined) continue;
    const ascending = combine(baseline.steps.slice(from, to));
    for (const { kind, steps } of all.filter((series) => series !== baseline)) {
      const own = combine(steps.slice(from, to));
      const rate = format(rateOf(own) / rateOf(ascending), 2);
      const bytes = format(bytesOf(own) / bytesOf(ascending), 2);
      say(`${kind} / ascending: throughput ${rate}, bytes written ${bytes}`);
    }
  }
  for (const { kind, steps } of all) {
    const ratio = rateOf(combine(steps.slice(-width))) / rateOf(combine(steps.slice(0, width)));
    say(`${kind}, throughput of the last steps / the first steps: ${format(ratio, 2)}`);
  }
}
