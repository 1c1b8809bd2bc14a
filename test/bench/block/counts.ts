/** Counts the functions and calls of one block on each role, from V8's precise coverage. */
import type { Profiler } from 'node:inspector';
import { Session } from 'node:inspector/promises';
import { register } from 'node:module';
import { setFlagsFromString } from 'node:v8';
import { say } from '../bench.ts';
import type { Checkout } from '../support/checkout.ts';
import { format, report, type Series, systemOf } from '../support/report.ts';
import { sum } from '../support/statistics.ts';
import { startVirtualCluster } from './virtual-cluster.ts';

/** The signing pace adapts during these blocks. */
const WARM_UP_BLOCKS = 1_000;
/** A multiple of the blocks in a batch of the id index, so that the count includes whole batches. */
const COUNTED_BLOCKS = 2_000;
/** A function is part of a block's path if it runs at least this often per block. */
const PATH_CALLS_MIN = 0.5;

interface FunctionCount {
  readonly name: string;
  readonly callsPerBlock: number;
}

export interface CountPlan {
  readonly pausesMs: readonly number[];
  /** How many of the most frequently called functions to list. */
  readonly top: number;
}

function countFunctions(scripts: Profiler.ScriptCoverage[], query: string): FunctionCount[] {
  return scripts
    .filter(({ url }) => url.endsWith(query))
    .flatMap(({ url, functions }) => {
      const file = url.slice(0, -query.length).replace(/.*\/(packages|node_modules)\//, '');
      return functions.map(({ functionName, ranges }) => ({
        name: `${file} ${functionName || '(anonymous)'}`,
        callsPerBlock: ranges[0]!.count / COUNTED_BLOCKS,
      }));
    })
    .sort((left, right) => right.callsPerBlock - left.callsPerBlock);
}

export async function reportCounts(checkouts: readonly Checkout[], plan: CountPlan): Promise<void> {
  // Optimized code does not count all calls, and the moment of its compilation varies.
  setFlagsFromString('--max-optimized-bytecode-size=0');
  setFlagsFromString('--no-maglev');
  register('./module-copies.js', import.meta.url);
  const session = new Session();
  session.connect();
  await session.post('Profiler.enable');
  await session.post('Profiler.startPreciseCoverage', { callCount: true });
  const takeCoverage = async () => (await session.post('Profiler.takePreciseCoverage')).result;
  const series: Series[] = [];
  for (const checkout of checkouts) {
    const system = systemOf('Cairn', checkout);
    const cluster = await startVirtualCluster(checkout.path);
    for (const pauseMs of plan.pausesMs) {
      say(`${system}: counting ${format(COUNTED_BLOCKS)} blocks with pauses of ${pauseMs} ms`);
      cluster.write(WARM_UP_BLOCKS, pauseMs);
      // Taking the coverage resets its counters.
      await takeCoverage();
      cluster.write(COUNTED_BLOCKS, pauseMs);
      const scripts = await takeCoverage();
      for (const [role, query] of Object.entries(cluster.queries)) {
        const counts = countFunctions(scripts, query);
        const calls = counts.map(({ callsPerBlock }) => callsPerBlock);
        const functions = calls.filter((count) => count >= PATH_CALLS_MIN).length;
        const load = `${role}, pause ${pauseMs} ms`;
        series.push({ system, load, rounds: [{ functions, calls: sum(calls) }] });
        for (const { name, callsPerBlock } of counts.slice(0, plan.top))
          say(`  ${role} ${format(callsPerBlock, 1).padStart(7)}  ${name}`);
      }
    }
  }
  session.disconnect();
  report('Work per block', series);
}
