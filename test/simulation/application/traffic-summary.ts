/** Compares the results of many loads with the targets. */
import { GOODPUT_MIN, isExtreme } from './overload-targets.ts';
import type { Traffic } from './traffic-plan.ts';
import type { TrafficResult } from './traffic-run.ts';

export type TrafficRun = Traffic & { readonly result: TrafficResult };

const sumOf = (runs: readonly TrafficRun[], field: 'calls' | 'failures' | 'goodput'): number =>
  runs.reduce((sum, { result }) => sum + (result[field] ?? 0), 0);
const seedsOf = (runs: readonly TrafficRun[]): number[] => runs.map(({ seed }) => seed);

export function summarize(runs: readonly TrafficRun[]) {
  const overloads = runs.filter(
    ({ result, callsPerSecond, hasSignal, tries }) =>
      result.goodput !== null && !isExtreme(callsPerSecond, hasSignal, tries),
  );
  return {
    calls: sumOf(runs, 'calls'),
    failures: sumOf(runs, 'failures'),
    unrecoveredSeeds: seedsOf(runs.filter(({ result }) => !result.hasRecovered)),
    /** The number of overloads whose goodput counts. */
    overloads: overloads.length,
    meanGoodput: sumOf(overloads, 'goodput') / overloads.length,
    outlierSeeds: seedsOf(overloads.filter(({ result }) => result.goodput! < GOODPUT_MIN)),
  };
}
