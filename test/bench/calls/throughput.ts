/** The `write` part of `calls`: throughput, latency and CPU time under each load. */
import { setTimeout as sleep } from 'node:timers/promises';
import { say } from '../bench.ts';
import { startCpuMeter } from '../support/cpu-time.ts';
import { settleDisk } from '../support/machine.ts';
import type { Figures, Series } from '../support/report.ts';
import { runRounds } from '../support/rounds.ts';
import { sum } from '../support/statistics.ts';
import type { CallsOptions } from './flags.ts';
import { formatLoad, type Load, loadOf } from './loads.ts';
import type { Target } from './targets.ts';

export const CALL_RATE = 'Calls/s';

const WARM_UP_CALLERS = 64;
/** Work that the servers finish after the last response still counts toward their CPU time. */
const DRAIN_MS = 100;

export async function measureLoads(
  targets: readonly Target[],
  options: CallsOptions,
): Promise<Series[]> {
  const results: Series[] = [];
  // The rounds of one load run together, so that its channels do not become idle in between.
  for (const load of options.loads) {
    const trials = targets
      .filter((target) => target.loads.includes(load))
      .map((target) => ({
        system: target.system,
        load: formatLoad(load),
        measure: () => measure(target, load, options.seconds),
      }));
    results.push(...(await runRounds(trials, options.rounds)));
  }
  return results;
}

export async function warmUp(targets: readonly Target[], options: CallsOptions): Promise<void> {
  const { 'warm-up': seconds, 'lone-warm-up': loneCalls } = options;
  for (const { system, loads, generator } of seconds > 0 ? targets : []) {
    const processes = Math.max(...loads.map((load) => load.processes));
    const kinds = loads.map(({ channels, certified, consumer }) =>
      loadOf({ callers: WARM_UP_CALLERS, channels, processes, certified, consumer }),
    );
    for (const [name, load] of new Map(kinds.map((load) => [formatLoad(load), load]))) {
      say(`Warming up: ${name}, ${system}`);
      await generator(load, seconds);
    }
  }
  // Concurrent calls share commits, so they rarely run the code that dominates a lone call.
  await Promise.all(
    targets.map(async ({ system, loads, generator }) => {
      if (!loads.some(({ callers }) => callers === 1)) return;
      say(`Warming up: callers=1, ${system}`);
      for (let calls = 0; calls < loneCalls;) {
        calls += (await generator(loadOf({ callers: 1 }), 1)).calls;
      }
    }),
  );
}

async function measure(target: Target, load: Load, durationSeconds: number): Promise<Figures> {
  settleDisk();
  const before = await target.readCounters();
  const readCpuUs = startCpuMeter(target.servers);
  const { calls, seconds, p50, p99, cpuUs, observed } = await target.generator(
    load,
    durationSeconds,
  );
  await sleep(DRAIN_MS);
  const serverCpuUs = Object.entries(readCpuUs(calls));
  const after = await target.readCounters();
  const blocks = (after.blocks ?? 0) - (before.blocks ?? 0);
  const observer = load.certified ? 'Certified receipt' : 'Delivery';
  return {
    [CALL_RATE]: calls / seconds,
    'p50, ms': p50,
    'p99, ms': p99,
    ...(observed && {
      [`${observer} p50, ms`]: observed.p50,
      [`${observer} p99, ms`]: observed.p99,
    }),
    'Server CPU, µs/call': sum(serverCpuUs.map(([, us]) => us)),
    ...(serverCpuUs.length > 1 &&
      Object.fromEntries(serverCpuUs.map(([kind, us]) => [`CPU of ${kind}`, us]))),
    ...(cpuUs !== undefined && { 'Client CPU, µs/call': cpuUs / calls }),
    ...(blocks > 0 && { 'Calls per block': calls / blocks }),
    'Leader changes': after.leaderChanges - before.leaderChanges,
  };
}
