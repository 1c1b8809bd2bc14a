/**
 * `light`: compares Cairn with etcd under light load: sequential transactions, a hundred per
 * second, and idle. Both systems sync before they acknowledge.
 */
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { type Bench, say, sayMeanwhile } from '../bench.ts';
import { dataFolder, type Flags, readFlags, type Values } from '../options.ts';
import { payloadOf } from '../peers/payload.ts';
import { cpuSecondsOf, type NamedProcess } from '../support/cpu-time.ts';
import { makeFolder } from '../support/folder.ts';
import { describeMachine, isMemory, settleDisk } from '../support/machine.ts';
import { formatSpread, latencyReportOf, spreadOf } from '../support/statistics.ts';
import { etcdVersion } from './etcd-cluster.ts';
import { bare, cairnOf, etcd, jetStream, type LightClient, type LightSystem } from './systems.ts';

const flags = {
  rounds: { value: 5, meaning: 'rounds of each system, one after the other in turn' },
  lone: { value: 1_000, meaning: 'measured transactions, each when the one before is answered' },
  'warm-up': { value: 10_000, meaning: 'transactions before that: V8 compiles while they run' },
  rate: { value: 100, meaning: 'transactions a second, for what one costs the servers' },
  seconds: { value: 10, meaning: 'measured seconds at that rate' },
  idle: { value: 10, meaning: 'measured seconds without a transaction' },
  size: { value: 256, meaning: 'bytes of a payload' },
  jetstream: { value: false, meaning: 'JetStream R3 too, which acknowledges before it syncs' },
  bare: { value: false, meaning: 'the messages and syncs of a transaction alone, without Cairn' },
  against: { value: '', meaning: 'another built checkout of Cairn, measured in the same rounds' },
  folder: dataFolder,
} as const satisfies Flags;

type LightFlags = Values<typeof flags>;

/**
 * How long to wait before measuring an idle cluster. During the wait, pending writes finish and the
 * orderers start to wake less often.
 */
const SETTLE_MS = 10_000;
const TITLE_WIDTH = 34;
const CELL_WIDTH = 26;

export const lightBench: Bench = {
  name: 'light',
  summary: 'Cairn and etcd side by side: one transaction, a hundred a second, and none',
  flags,
  run: async (words) => runLight(readFlags(flags, words)),
};

/** Keyed by row title. */
type Figures = ReadonlyMap<string, number>;

async function runLight(values: LightFlags): Promise<void> {
  for (const line of describeMachine('.')) say(line);
  if (isMemory(values.folder)) say('WARNING: this folder is in memory, not on a disk.');
  const systems = await systemsFor(values);
  const rounds = systems.map((): Figures[] => []);
  for (let number = 1; number <= values.rounds; number++) {
    for (const [i, system] of systems.entries()) {
      const figures = await measure(system, values);
      rounds[i]!.push(figures);
      const cells = [...figures].map(([title, value]) => `${title} ${value.toFixed(2)}`);
      say(`round ${number} of ${values.rounds}  ${system.name}: ${cells.join('; ')}`);
    }
  }
  for (const line of describe(systems, rounds)) say(line);
}

async function systemsFor(values: LightFlags): Promise<LightSystem[]> {
  const { against, jetstream } = values;
  const systems = [await cairnOf('Cairn')];
  if (against !== '') systems.push(await cairnOf('the other Cairn', against));
  const version = etcdVersion();
  if (version === null)
    say('etcd is not installed, so Cairn has no rival: apt-get install etcd-server');
  else {
    say(version);
    systems.push(etcd);
  }
  if (jetstream) systems.push(jetStream);
  if (values.bare) systems.push(bare);
  return systems;
}

/** Runs on a new cluster in a new directory. */
async function measure(system: LightSystem, values: LightFlags): Promise<Figures> {
  settleDisk();
  const folder = makeFolder(values.folder);
  try {
    sayMeanwhile(`${system.name}: starting`);
    const cluster = await system.start(join(folder.path, 'cluster'));
    try {
      const client = await system.connect(cluster.url);
      const figures = await measureCluster(client, cluster.processes, values);
      await client.close();
      return figures;
    } finally {
      await cluster.stop();
    }
  } finally {
    await folder.remove();
  }
}

async function measureCluster(
  client: LightClient,
  processes: readonly NamedProcess[],
  values: LightFlags,
): Promise<Figures> {
  const payload = payloadOf(values.size);
  const { rate, seconds } = values;
  await submitInTurn(client, payload, values['warm-up']);
  const beforeLone = cpuMsOf(processes);
  const lone = latencyReportOf(await submitInTurn(client, payload, values.lone));
  const loneMs = cpuMsOf(processes) - beforeLone;
  await submitAtRate(client, payload, { rate, seconds: 1 });
  const beforeLoad = cpuMsOf(processes);
  const even = latencyReportOf(await submitAtRate(client, payload, { rate, seconds }));
  const loadMs = cpuMsOf(processes) - beforeLoad;
  await sleep(SETTLE_MS);
  const beforeIdle = cpuMsOf(processes);
  await sleep(values.idle * 1000);
  const idleMs = cpuMsOf(processes) - beforeIdle;
  return new Map([
    ['lone tx p50, ms', lone.p50],
    ['lone tx p99, ms', lone.p99],
    ['CPU ms of a lone tx', loneMs / values.lone],
    [`tx at ${rate} a second p50, ms`, even.p50],
    [`tx at ${rate} a second p99, ms`, even.p99],
    [`CPU ms of one at ${rate} a second`, loadMs / (rate * seconds)],
    ['CPU ms of an idle second', idleMs / values.idle],
  ]);
}

/** Sums the CPU time of all servers, excluding the client. */
function cpuMsOf(processes: readonly NamedProcess[]): number {
  return [...cpuSecondsOf(processes).values()].reduce((sum, seconds) => sum + seconds * 1000, 0);
}

async function submitInTurn(
  client: LightClient,
  payload: Uint8Array,
  transactions: number,
): Promise<Float64Array> {
  const latenciesMs = new Float64Array(transactions);
  for (let i = 0; i < transactions; i++) {
    const startMs = performance.now();
    await client.submit(payload);
    latenciesMs[i] = performance.now() - startMs;
  }
  return latenciesMs;
}

/** Submits on schedule, regardless of earlier replies. */
async function submitAtRate(
  client: LightClient,
  payload: Uint8Array,
  { rate, seconds }: { readonly rate: number; readonly seconds: number },
): Promise<Float64Array> {
  const submissions: Promise<number>[] = [];
  const beginMs = performance.now();
  for (let i = 0; i < rate * seconds; i++) {
    const startMs = beginMs + (i * 1000) / rate;
    await sleep(Math.max(0, startMs - performance.now()));
    const sentMs = performance.now();
    submissions.push(client.submit(payload).then(() => performance.now() - sentMs));
  }
  return Float64Array.from(await Promise.all(submissions));
}

function* describe(
  systems: readonly LightSystem[],
  rounds: readonly (readonly Figures[])[],
): Generator<string> {
  const names = systems.map(({ name }) => name.padStart(CELL_WIDTH)).join('');
  yield `\n${'median (min..max)'.padEnd(TITLE_WIDTH)}${names}`;
  const titles = [...(rounds[0]?.[0]?.keys() ?? [])];
  const valuesOf = (title: string, system: number) =>
    rounds[system]!.map((figures) => figures.get(title) ?? Number.NaN);
  for (const title of titles) {
    const cells = systems.map((_, i) => formatSpread(spreadOf(valuesOf(title, i)), 2));
    yield title.padEnd(TITLE_WIDTH) + cells.map((cell) => cell.padStart(CELL_WIDTH)).join('');
  }
  for (const [i, { name }] of systems.entries()) {
    if (i === 0) continue;
    yield `\nCairn / ${name}, round by round`;
    for (const title of titles) {
      const theirs = valuesOf(title, i);
      const ratios = valuesOf(title, 0).map((value, round) => value / theirs[round]!);
      yield title.padEnd(TITLE_WIDTH) + formatSpread(spreadOf(ratios), 2).padStart(CELL_WIDTH);
    }
  }
}
