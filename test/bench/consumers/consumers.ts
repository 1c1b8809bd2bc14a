/**
 * `consumers`: measures what consumers cost a writer, and how soon they receive its transactions.
 * All clusters stay up throughout, and take turns under load. The orderer that leads the channel
 * serves the event streams, which is the worst case for writes.
 */
import { type ChildProcess, fork } from 'node:child_process';
import { join, resolve } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { fileURLToPath } from 'node:url';
import { type Bench, say } from '../bench.ts';
import { nextMessage } from '../calls/load.ts';
import { formatTable } from '../calls/report.ts';
import { findOrderer } from '../calls/targets.ts';
import { dataFolder, type Flags, readFlags, UsageError, type Values } from '../options.ts';
import { CHANNEL, thisCheckout } from '../peers/cairn-cluster.ts';
import { startJetStream } from '../peers/jetstream-cluster.ts';
import { ScaleCluster } from '../scale/cluster.ts';
import { addChannel, alternate, format } from '../scale/load.ts';
import { sum, waitUntilQuiet } from '../scale/resources.ts';
import { cpuSecondsOf, type NamedProcess } from '../support/cpu-time.ts';
import { makeFolder } from '../support/folder.ts';
import { describeMachine, settleDisk } from '../support/machine.ts';
import { formatSpread, latencyReportOf, spreadOf } from '../support/statistics.ts';
import type { WorkerPlan, WorkerReport, WorkerRequest } from './worker-process.ts';

const flags = {
  library: { value: '0,50,50/10', meaning: 'library consumers, as COUNT or COUNT/PROCESSES' },
  events: { value: '0,200,2000', meaning: 'event streams, as COUNT or COUNT/PROCESSES' },
  'library-rate': { value: 100, meaning: 'writes per second with library consumers' },
  'events-rate': { value: 50, meaning: 'writes per second with event streams' },
  against: { value: '', meaning: 'another built checkout of Cairn, measured in the same rounds' },
  'no-jetstream': { value: false, meaning: 'do not measure the ordered consumers of JetStream' },
  rounds: { value: 5, meaning: 'measurements of each cell' },
  seconds: { value: 2, meaning: 'duration of one measurement' },
  'warm-up': { value: 3, meaning: 'unmeasured seconds of each kind of load, at 4 times the rate' },
  size: { value: 256, meaning: 'payload size in bytes' },
  folder: dataFolder,
} as const satisfies Flags;

type Options = Values<typeof flags>;

/** Lets new consumers open their streams before the writes begin. */
const SETTLE_MS = 250;
/** Deliveries that take longer than this after the last write are reported as missing. */
const DRAIN_MS = 2_000;
const WARM_UP_CONSUMERS = 10;
const STREAMS_MAX = 100_000;

interface Load {
  readonly kind: 'library' | 'events';
  readonly consumers: number;
  readonly processes: number;
  readonly rate: number;
}

interface Target {
  readonly name: string;
  readonly servers: readonly NamedProcess[];
  readonly writer: ChildProcess;
  readonly readers: readonly ChildProcess[];
  /** Absent for JetStream. */
  readonly findEventsUrl?: () => Promise<string>;
  readonly waitUntilQuiet?: () => Promise<unknown>;
}

/** CPU times are per write. */
const COLUMNS = {
  writeP50Ms: 'Write p50, ms',
  writeP99Ms: 'Write p99, ms',
  deliveryP50Ms: 'Delivery p50, ms',
  deliveryP99Ms: 'Delivery p99, ms',
  serverCpuMs: 'Server CPU, ms',
  consumerCpuMs: 'Consumer CPU, ms',
  missingPercent: 'Missing, %',
} as const;

type Figures = Readonly<Record<keyof typeof COLUMNS, number>>;

interface Cell {
  readonly target: Target;
  readonly load: Load;
  readonly rounds: Figures[];
}

export const consumersBench: Bench = {
  name: 'consumers',
  summary: 'write and delivery latency with library consumers and event streams, and JetStream',
  flags,
  async run(words) {
    const options = readFlags(flags, words);
    const loads = [...parseLoads('library', options), ...parseLoads('events', options)];
    for (const line of describeMachine(options.folder)) say(line);
    const folder = makeFolder(options.folder);
    const stops: (() => unknown)[] = [() => folder.remove()];
    try {
      const processes = Math.max(...loads.map((load) => load.processes));
      const targets = await startTargets(folder.path, options, processes, stops);
      for (const line of describe(await runRounds(targets, loads, options))) say(line);
    } finally {
      for (const stop of stops.toReversed()) await stop();
    }
  },
};

function parseLoads(kind: Load['kind'], options: Options): Load[] {
  const texts = options[kind] === '' ? [] : options[kind].split(',');
  return texts.map((text) => {
    const [, consumers, processes = 1] = /^(\d+)(?:\/([1-9]\d*))?$/.exec(text) ?? [];
    if (consumers === undefined) throw new UsageError(`--${kind} takes counts, not "${text}".`);
    return { kind, consumers: +consumers, processes: +processes, rate: options[`${kind}-rate`] };
  });
}

/** Adds a function to `stops` for everything that it starts. */
async function startTargets(
  folder: string,
  options: Options,
  processes: number,
  stops: (() => unknown)[],
): Promise<Target[]> {
  const startWorkers = async (url: string, checkout: string | null) => {
    const script = fileURLToPath(new URL('./worker-process.js', import.meta.url));
    const plan = JSON.stringify({ url, checkout, sizeBytes: options.size } satisfies WorkerPlan);
    const workers = Array.from({ length: 1 + processes }, () =>
      fork(script, [plan], { serialization: 'advanced' }),
    );
    stops.push(...workers.map((worker) => () => worker.kill()));
    await Promise.all(workers.map(nextMessage));
    return { writer: workers[0]!, readers: workers.slice(1) };
  };
  const targets: Target[] = [];
  const checkouts = { Cairn: thisCheckout, other: options.against && resolve(options.against) };
  for (const [name, checkout] of Object.entries(checkouts).filter(([, path]) => path !== '')) {
    const limits = { deliverStreamsMax: STREAMS_MAX };
    const cluster = await ScaleCluster.start({ folder: join(folder, name), checkout, limits });
    stops.push(() => cluster.close());
    await addChannel(cluster, CHANNEL);
    targets.push({
      name,
      servers: [...cluster.orderers, { name: 'NATS', pid: cluster.broker.pid }],
      findEventsUrl: async () =>
        `${await findOrderer(cluster, CHANNEL, 'leader')}/v1/channels/${CHANNEL}/events`,
      waitUntilQuiet: () => waitUntilQuiet(cluster.orderers),
      ...(await startWorkers(cluster.broker.url, checkout)),
    });
  }
  if (options['no-jetstream'] || options.library === '') return targets;
  const cluster = await startJetStream({ folder: join(folder, 'js'), garbagePercent: 0 });
  stops.push(() => cluster.stop());
  const workers = await startWorkers(cluster.url, null);
  return [...targets, { name: 'JetStream', servers: cluster.processes, ...workers }];
}

async function runRounds(targets: readonly Target[], loads: readonly Load[], options: Options) {
  const cellsOf = (load: Load): Cell[] =>
    targets
      .filter(({ findEventsUrl }) => load.kind === 'library' || findEventsUrl !== undefined)
      .map((target) => ({ target, load, rounds: [] }));
  for (const kind of ['library', 'events'] as const) {
    const widest = loads.findLast((load) => load.kind === kind);
    if (widest === undefined || options['warm-up'] === 0) continue;
    const load = { ...widest, consumers: WARM_UP_CONSUMERS, rate: 4 * widest.rate };
    for (const cell of cellsOf(load)) await measure(cell, options['warm-up']);
  }
  const cells = loads.flatMap(cellsOf);
  for (let round = 1; round <= options.rounds; round++) {
    for (const cell of alternate(cells, round)) {
      const figures = await measure(cell, options.seconds);
      cell.rounds.push(figures);
      const latencies = `write ${format(figures.writeP50Ms, 1)}, delivery ${format(figures.deliveryP50Ms, 1)}`;
      say(
        `round ${round}/${options.rounds}, ${labelsOf(cell).join(', ')}: p50 in ms: ${latencies}`,
      );
    }
  }
  return cells;
}

function ask(worker: ChildProcess, request: WorkerRequest): Promise<WorkerReport> {
  const report = nextMessage<WorkerReport>(worker);
  worker.send(request);
  return report;
}

async function measure({ target, load }: Cell, seconds: number): Promise<Figures> {
  const { writer, servers } = target;
  const { consumers, processes, rate } = load;
  const readers = target.readers.slice(0, processes);
  const readCpuMs = (): number[] =>
    [servers, readers.map(({ pid }) => ({ name: `${pid}`, pid: pid! }))].map(
      (group) => sum([...cpuSecondsOf(group).values()]) * 1_000,
    );
  settleDisk();
  const [after = 0] = (await ask(writer, { step: 'write', rate, seconds: 0 })).positions;
  const events = load.kind === 'events' && { eventsUrl: await target.findEventsUrl!() };
  // JetStream can time out when consumers are created concurrently.
  for (const [at, reader] of readers.entries()) {
    const count = Math.floor((consumers + at) / processes);
    await ask(reader, { step: 'follow', count, after, ...events });
  }
  await sleep(SETTLE_MS);
  const cpuBeforeMs = readCpuMs();
  const writes = await ask(writer, { step: 'write', rate, seconds });
  const drain = { step: 'drain', last: Math.max(...writes.positions), waitMs: DRAIN_MS } as const;
  await Promise.all(readers.map((reader) => ask(reader, drain)));
  const [serverCpuMs, consumerCpuMs] = readCpuMs().map(
    (cpuMs, at) => (cpuMs - cpuBeforeMs[at]!) / (rate * seconds),
  );
  const reports = await Promise.all(readers.map((reader) => ask(reader, { step: 'stop' })));
  // Closing thousands of streams must not slow down the next cell.
  if (consumers > 1_000) await target.waitUntilQuiet?.();
  const writeMs = writes.endsMs.map((endMs, at) => endMs - writes.startsMs[at]!);
  const deliveryMs = deliveryLatenciesOf(writes, reports);
  const write = latencyReportOf(Float64Array.from(writeMs));
  const delivery = latencyReportOf(Float64Array.from(deliveryMs));
  const expected = rate * seconds * (1 + consumers);
  return {
    writeP50Ms: write.p50,
    writeP99Ms: write.p99,
    deliveryP50Ms: delivery.p50,
    deliveryP99Ms: delivery.p99,
    serverCpuMs: serverCpuMs!,
    consumerCpuMs: consumerCpuMs!,
    missingPercent: 100 * (1 - (writeMs.length + deliveryMs.length) / expected),
  };
}

/** Returns the time from the start of each write to its arrival at each consumer. */
function deliveryLatenciesOf(writes: WorkerReport, reports: readonly WorkerReport[]): number[] {
  const startsMs = new Map<number, number[]>();
  for (const [at, position] of writes.positions.entries()) {
    startsMs.set(position, [...(startsMs.get(position) ?? []), writes.startsMs[at]!]);
  }
  return reports.flatMap(({ positions, endsMs }) =>
    positions.flatMap(
      (position, at) => startsMs.get(position)?.map((ms) => endsMs[at]! - ms) ?? [],
    ),
  );
}

const labelsOf = ({ target, load }: Cell): string[] => [
  target.name,
  `${load.kind} at ${load.rate}/s`,
  `${load.consumers} in ${load.processes}`,
];

function describe(cells: readonly Cell[]): string[] {
  const labels = ['System', 'Load', 'Consumers in processes'];
  const names = Object.keys(COLUMNS) as (keyof Figures)[];
  const spread = (values: number[], digits: number) =>
    values.some(Number.isFinite)
      ? formatSpread(spreadOf(values.filter(Number.isFinite)), digits)
      : '';
  const rows = cells.map((cell) => [
    ...labelsOf(cell),
    ...names.map((name) =>
      spread(
        cell.rounds.map((figures) => figures[name]),
        1,
      ),
    ),
  ]);
  const ratioOf = (cell: Cell, name: keyof Figures, isBaseline: (other: Cell) => boolean) => {
    const baseline = cells.find(isBaseline);
    if (baseline === undefined || baseline === cell) return '';
    const ratios = cell.rounds.map((figures, at) => figures[name] / baseline.rounds[at]![name]);
    return spread(ratios, 2);
  };
  const ratios = cells.map((cell) => {
    const isUnread = ({ target, load }: Cell) =>
      target === cell.target && load.kind === cell.load.kind && load.consumers === 0;
    const isOther = ({ target, load }: Cell) => target.name === 'other' && load === cell.load;
    return [
      ...labelsOf(cell),
      ratioOf(cell, 'writeP50Ms', isUnread),
      ratioOf(cell, 'writeP50Ms', isOther),
      ratioOf(cell, 'deliveryP50Ms', isOther),
    ];
  });
  const ratioTitles = ['Write / no consumers', 'Write / other', 'Delivery / other'];
  return [
    ...formatTable('Per write: median (min..max)', [...labels, ...Object.values(COLUMNS)], rows),
    ...formatTable('Paired ratios of the medians', [...labels, ...ratioTitles], ratios),
  ];
}
