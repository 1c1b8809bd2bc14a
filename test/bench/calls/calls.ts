/**
 * `calls`: measures callers that each make one call and wait for it, as applications do. All
 * clusters stay up throughout, and take turns under load.
 */
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { type Bench, say } from '../bench.ts';
import { etcdVersion } from '../light/etcd-cluster.ts';
import { alternate, format } from '../scale/load.ts';
import { sum } from '../scale/resources.ts';
import { cpuSecondsOf } from '../support/cpu-time.ts';
import { makeFolder } from '../support/folder.ts';
import { describeMachine, isMemory, settleDisk } from '../support/machine.ts';
import { drawChart } from './chart.ts';
import { type CallsOptions, flags, parseOptions, type System } from './flags.ts';
import type { Load } from './load.ts';
import { describeMeasurement, describeResults } from './report.ts';
import { type Cell, type Figures, type Results, titleOf } from './results.ts';
import {
  type Provider,
  provideCairn,
  provideEtcd,
  provideJetStream,
  type Target,
} from './targets.ts';
import { wrkVersion } from './wrk.ts';

const WARM_UP_CALLERS = 64;
const LONE_WARM_UP_STEP: Load = { callers: 1, processes: 1, seconds: 3 };
/** Work that the servers finish after the last response still counts toward their CPU time. */
const DRAIN_MS = 100;

export const callsBench: Bench = {
  name: 'calls',
  summary: 'one call per transaction: the library, REST, etcd and JetStream; and reading blocks',
  flags,
  async run(words) {
    const options = parseOptions(words);
    const results: Results =
      options.from === ''
        ? await measureAll(options)
        : JSON.parse(readFileSync(options.from, 'utf8'));
    for (const line of describeResults(results)) say(line);
    if (options.json !== '') writeFileSync(options.json, `${JSON.stringify(results, null, 2)}\n`);
    if (options.chart !== '') writeFileSync(options.chart, drawChart(results));
  },
};

async function measureAll(requested: CallsOptions): Promise<Results> {
  const { systems, versions } = findInstalled(requested.systems);
  const options = { ...requested, systems };
  const folder = makeFolder(options.folder);
  try {
    if (isMemory(folder.path)) say('WARNING: this folder is in memory, not on a disk.');
    const providers = providersFor(folder.path, options);
    if (providers.length === 0) throw new Error('Nothing to measure. Check --systems and --parts.');
    const setup = [...describeMachine(options.folder), ...versions, describeSettings(options)];
    let cells: Cell[] = [];
    await withTargets(providers, [], async (targets) => {
      await warmUp(targets, options);
      cells = await runRounds(targets, options);
    });
    return { setup, sizeBytes: options.size, cells };
  } finally {
    await folder.remove();
  }
}

function findInstalled(requested: readonly System[]) {
  const tools = [
    { system: 'rest', name: 'wrk', find: wrkVersion, install: 'apt-get install wrk' },
    { system: 'etcd', name: 'etcd', find: etcdVersion, install: 'apt-get install etcd-server' },
  ] as const;
  const systems = new Set(requested);
  const versions: string[] = [];
  for (const { system, name, find, install } of tools) {
    if (!requested.includes(system)) continue;
    const version = find();
    if (version !== null) versions.push(version);
    else {
      say(`Skipping ${system}, because ${name} is not installed. To install it: ${install}`);
      systems.delete(system);
    }
  }
  return { systems: [...systems], versions };
}

function describeSettings(options: CallsOptions): string {
  const { rounds, seconds, size, blocks, token, against } = options;
  return [
    `${rounds} rounds of ${seconds} s after ${options['warm-up']} s of warm-up`,
    ...(options.callers.includes(1)
      ? [`${format(options['lone-warm-up'])} lone warm-up calls`]
      : []),
    `${size}-byte payloads`,
    `${format(blocks)} small blocks`,
    `REST through the ${options['rest-server']}, ${token ? 'with' : 'without'} a token`,
    ...(against === '' ? [] : [`other: ${against}`]),
  ].join('; ');
}

function providersFor(folder: string, options: CallsOptions): Provider[] {
  const { systems, parts, against } = options;
  const providers: Provider[] = [];
  if (systems.includes('library') || systems.includes('rest')) {
    providers.push(provideCairn(join(folder, 'this'), options, false));
    if (against !== '') providers.push(provideCairn(join(folder, 'other'), options, true));
  }
  if (parts.includes('write') && systems.includes('etcd')) {
    providers.push(provideEtcd(join(folder, 'etcd'), options));
  }
  if (systems.includes('jetstream')) providers.push(provideJetStream(join(folder, 'js'), options));
  return providers;
}

function withTargets(
  [provider, ...remaining]: readonly Provider[],
  started: readonly Target[],
  use: (targets: readonly Target[]) => Promise<void>,
): Promise<void> {
  if (provider === undefined) return use(started);
  return provider((targets) => withTargets(remaining, [...started, ...targets], use));
}

async function warmUp(targets: readonly Target[], options: CallsOptions): Promise<void> {
  const { 'warm-up': seconds, 'lone-warm-up': loneCalls } = options;
  const processes = Math.max(...options.processes);
  for (const target of seconds > 0 ? targets : []) {
    say(`Warming up: ${target.part}, ${titleOf(target)}`);
    for (const channels of channelCountsOf(target, options)) {
      await target.generator.run({ callers: WARM_UP_CALLERS, channels, processes, seconds });
    }
  }
  if (!options.callers.includes(1)) return;
  // Concurrent calls share commits, so they rarely run the code that dominates a lone call.
  const writers = targets.filter(({ part }) => part === 'write');
  await Promise.all(
    writers.map(async (target) => {
      for (let calls = 0; calls < loneCalls; ) {
        say(`Warming up: ${titleOf(target)}, ${format(calls)} of ${format(loneCalls)} lone calls`);
        calls += (await target.generator.run(LONE_WARM_UP_STEP)).calls;
      }
    }),
  );
}

async function runRounds(targets: readonly Target[], options: CallsOptions): Promise<Cell[]> {
  const { rounds, seconds } = options;
  const turns = planTurns(targets, options);
  for (let round = 1; round <= rounds; round++) {
    for (const [at, { target, cell }] of alternate(turns, round).entries()) {
      const figures = await measure(target, { ...cell, seconds });
      cell.rounds.push(figures);
      const progress = `round ${round}/${rounds}, cell ${at + 1}/${turns.length}`;
      say(`${progress}: ${describeMeasurement(cell, figures)}`);
    }
  }
  return turns.map(({ cell }) => cell);
}

function channelCountsOf({ part, system }: Target, { channels }: CallsOptions): number[] {
  return part === 'write' && (system === 'library' || system === 'jetstream') ? channels : [1];
}

/** Orders the cells so that the two sides of each paired ratio run one after the other. */
function planTurns(targets: readonly Target[], options: CallsOptions) {
  const turns = targets.flatMap((target) => {
    const { part, system, isOther } = target;
    return (part === 'write' ? options.callers : options.readers).flatMap((callers) => {
      const counts = system === 'rest' ? [1] : options.processes;
      const capped = (all: number[]) => [...new Set(all.map((count) => Math.min(count, callers)))];
      return capped(channelCountsOf(target, options)).flatMap((channels) =>
        capped(counts).map((processes) => {
          const cell: Cell = { part, system, isOther, callers, channels, processes, rounds: [] };
          return { target, cell };
        }),
      );
    });
  });
  return turns.sort(
    ({ cell: left }, { cell: right }) =>
      options.parts.indexOf(left.part) - options.parts.indexOf(right.part) ||
      left.callers - right.callers ||
      left.channels - right.channels ||
      left.processes - right.processes ||
      options.systems.indexOf(left.system) - options.systems.indexOf(right.system),
  );
}

async function measure(target: Target, load: Load): Promise<Figures> {
  const servers = Object.entries(target.servers);
  const readCpuUs = () => servers.map(([, each]) => sum([...cpuSecondsOf(each).values()]) * 1e6);
  settleDisk();
  const changesBefore = await target.countLeaderChanges();
  const blocksBefore = (await target.countBlocks?.()) ?? 0;
  const before = readCpuUs();
  const { calls, seconds, p50Ms, p99Ms, cpuUs } = await target.generator.run(load);
  await sleep(DRAIN_MS);
  const after = readCpuUs();
  const blocks = ((await target.countBlocks?.()) ?? 0) - blocksBefore;
  return {
    callsPerSecond: calls / seconds,
    p50Ms,
    p99Ms,
    serverCpuUs: Object.fromEntries(
      servers.map(([kind], at) => [kind, (after[at]! - before[at]!) / calls]),
    ),
    clientCpuUs: cpuUs === null ? null : cpuUs / calls,
    leaderChanges: (await target.countLeaderChanges()) - changesBefore,
    ...(blocks > 0 && { transactionsPerBlock: calls / blocks }),
  };
}
