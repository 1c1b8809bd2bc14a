/**
 * `consumers`: measures what consumers cost a writer, and how soon they receive its transactions.
 * All clusters stay up throughout, and take turns under load. The orderer that leads the channel
 * serves the event streams, which is the worst case for writes.
 */
import { setTimeout as sleep } from 'node:timers/promises';
import type { Bench } from '../bench.ts';
import { dataFolder, type Flags, readFlags, UsageError, type Values } from '../options.ts';
import { startCairn } from '../support/cairn-cluster.ts';
import { checkoutsOf, otherCheckout } from '../support/checkout.ts';
import { startCpuMeter } from '../support/cpu-time.ts';
import { startJetStream } from '../support/jetstream-cluster.ts';
import { CHANNEL } from '../support/load.ts';
import { settleDisk } from '../support/machine.ts';
import { type Figures, report, reportLoadRatios, systemOf } from '../support/report.ts';
import { waitUntilQuiet } from '../support/resources.ts';
import { runRounds } from '../support/rounds.ts';
import { latencyReportOf } from '../support/statistics.ts';
import { startWorker, type Worker } from '../support/worker.ts';
import { type Workspace, withWorkspace } from '../support/workspace.ts';
import type { WorkerPlan, WorkerReport, WorkerRequest } from './worker-process.ts';

const flags = {
  library: { value: '0,50,50/10', meaning: 'library consumers, as COUNT or COUNT/PROCESSES' },
  events: { value: '0,200,2000', meaning: 'event streams, as COUNT or COUNT/PROCESSES' },
  'library-rate': { value: 100, meaning: 'writes per second with library consumers' },
  'events-rate': { value: 50, meaning: 'writes per second with event streams' },
  against: otherCheckout,
  'no-jetstream': { value: false, meaning: 'do not measure the ordered consumers of JetStream' },
  rounds: { value: 5, meaning: 'measurements of each load on each system' },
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
const WRITE_LATENCY = 'Write p50, ms';

interface Load {
  readonly kind: 'library' | 'events';
  readonly consumers: number;
  readonly processes: number;
  readonly rate: number;
}

interface Target {
  readonly system: string;
  readonly servers: readonly { readonly pid: number }[];
  readonly writer: Worker<WorkerRequest, WorkerReport>;
  readonly readers: readonly Worker<WorkerRequest, WorkerReport>[];
  /** Absent for JetStream. */
  readonly findEventsUrl?: () => Promise<string>;
  readonly waitUntilQuiet?: () => Promise<unknown>;
}

export const consumersBench: Bench = {
  name: 'consumers',
  summary: 'write and delivery latency with library consumers and event streams, and JetStream',
  flags,
  async run(words) {
    const options = readFlags(flags, words);
    const loads = [...parseLoads('library', options), ...parseLoads('events', options)];
    await withWorkspace(options.folder, async (workspace) => {
      const processes = Math.max(...loads.map((load) => load.processes));
      await compare(await startTargets(workspace, options, processes), loads, options);
    });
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

async function startTargets(
  workspace: Workspace,
  options: Options,
  processes: number,
): Promise<Target[]> {
  const startWorkers = async (url: string, checkout: string | null) => {
    const script = new URL('./worker-process.js', import.meta.url);
    const plan: WorkerPlan = { url, checkout, sizeBytes: options.size };
    const start = () => startWorker<WorkerRequest, WorkerReport>(workspace, script, plan);
    const [writer, ...readers] = await Promise.all(Array.from({ length: 1 + processes }, start));
    return { writer: writer!, readers };
  };
  const targets: Target[] = [];
  for (const checkout of checkoutsOf(options.against)) {
    const limits = { deliverStreamsMax: STREAMS_MAX };
    const cluster = await startCairn(workspace, checkout, { limits });
    await cluster.addChannel(CHANNEL);
    targets.push({
      system: systemOf('Cairn', checkout),
      servers: [...cluster.orderers, cluster.broker],
      findEventsUrl: async () =>
        `${(await cluster.findRoles(CHANNEL)).leader[0].http}/v1/channels/${CHANNEL}/events`,
      waitUntilQuiet: () => waitUntilQuiet(cluster.orderers),
      ...(await startWorkers(cluster.broker.url, checkout.path)),
    });
  }
  if (options['no-jetstream'] || options.library === '') return targets;
  const { url, roles } = await startJetStream(workspace);
  const servers = Object.values(roles).flat();
  return [...targets, { system: 'JetStream', servers, ...(await startWorkers(url, null)) }];
}

const nameOf = ({ kind, consumers, processes, rate }: Load): string =>
  `${kind} at ${rate}/s, ${consumers} in ${processes}`;

async function compare(targets: readonly Target[], loads: readonly Load[], options: Options) {
  const trialsOf = (load: Load, seconds: number) =>
    targets
      .filter(({ findEventsUrl }) => load.kind === 'library' || findEventsUrl !== undefined)
      .map((target) => ({
        system: target.system,
        load: nameOf(load),
        measure: () => measure(target, load, seconds),
      }));
  for (const kind of ['library', 'events'] as const) {
    const widest = loads.findLast((load) => load.kind === kind);
    if (widest === undefined || options['warm-up'] === 0) continue;
    const load = { ...widest, consumers: WARM_UP_CONSUMERS, rate: 4 * widest.rate };
    for (const trial of trialsOf(load, options['warm-up'])) await trial.measure();
  }
  const trials = loads.flatMap((load) => trialsOf(load, options.seconds));
  const results = await runRounds(trials, options.rounds);
  report('Consumers', results);
  reportLoadRatios('With / without consumers', results, WRITE_LATENCY, (name) =>
    nameOf({ ...loads.find((load) => nameOf(load) === name)!, consumers: 0, processes: 1 }),
  );
}

async function measure(target: Target, load: Load, seconds: number): Promise<Figures> {
  const { writer, servers } = target;
  const { consumers, processes, rate } = load;
  const readers = target.readers.slice(0, processes);
  settleDisk();
  const [after = 0] = (await writer.request({ step: 'write', rate, seconds: 0 })).positions;
  const events = load.kind === 'events' && { eventsUrl: await target.findEventsUrl!() };
  // JetStream can time out when consumers are created concurrently.
  for (const [at, reader] of readers.entries()) {
    const count = Math.floor((consumers + at) / processes);
    await reader.request({ step: 'follow', count, after, ...events });
  }
  await sleep(SETTLE_MS);
  const readCpuUs = startCpuMeter({ servers, readers });
  const writes = await writer.request({ step: 'write', rate, seconds });
  const drain = { step: 'drain', last: Math.max(...writes.positions), waitMs: DRAIN_MS } as const;
  await Promise.all(readers.map((reader) => reader.request(drain)));
  const cpuUs = readCpuUs(rate * seconds);
  const reports = await Promise.all(readers.map((reader) => reader.request({ step: 'stop' })));
  // Closing thousands of streams must not slow down the next measurement.
  if (consumers > 1_000) await target.waitUntilQuiet?.();
  const writeMs = writes.endsMs.map((endMs, at) => endMs - writes.startsMs[at]!);
  const deliveryMs = deliveryLatenciesOf(writes, reports);
  const write = latencyReportOf(Float64Array.from(writeMs));
  const delivery = latencyReportOf(Float64Array.from(deliveryMs));
  const expected = rate * seconds * (1 + consumers);
  return {
    [WRITE_LATENCY]: write.p50,
    'Write p99, ms': write.p99,
    'Delivery p50, ms': delivery.p50,
    'Delivery p99, ms': delivery.p99,
    'Server CPU, µs/write': cpuUs.servers!,
    'Consumer CPU, µs/write': cpuUs.readers!,
    'Missing, %': 100 * (1 - (writeMs.length + deliveryMs.length) / expected),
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
