/**
 * Measures the simulator's speed in simulated seconds per CPU second, with all checkers enabled.
 * Both workloads run five orderers with the same faults and submission rate. One submits mostly
 * batches, and the other mostly single transactions.
 *
 * One process runs the seeds in sequence, as in a long campaign. The first seeds are a warm-up. The
 * CPU time of the others includes the compiler and garbage collector threads.
 */

import type { MeasuredProfile } from '../faults/profile.ts';
import type { Outcome, SeedJob } from './worker.ts';
import { runInPool } from './worker-pool.ts';

interface Measurement {
  readonly profile: MeasuredProfile;
  readonly from: number;
  readonly seeds: number;
}

/** After these seeds, V8 has compiled nearly all the hot code. */
const warmUp: Measurement = { profile: 'standard', from: 1, seeds: 40 };
const counted: readonly Measurement[] = [
  { profile: 'standard', from: 41, seeds: 20 },
  { profile: 'singles', from: 41, seeds: 10 },
];

export async function runBench(safetyMs: number, say: (line: string) => void): Promise<number> {
  const outcomes: (Outcome & { readonly job: SeedJob })[] = [];
  let isBroken = false;
  await runInPool({
    workers: 1,
    jobs: [warmUp, ...counted].flatMap((each) => jobsOf(each, safetyMs)),
    done: (job, outcome) => {
      if (outcome === 'died' || outcome.result.failure !== null) isBroken = true;
      if (outcome === 'died') return;
      outcomes.push({ ...outcome, job });
      say(`${job.profile} ${job.seed}: ${speedOf([outcome])} simulated seconds per CPU second`);
    },
  });
  for (const { profile, from } of counted) {
    say(
      report(
        profile,
        outcomes.filter(({ job }) => job.profile === profile && job.seed >= from),
      ),
    );
  }
  return isBroken ? 1 : 0;
}

function jobsOf({ profile, from, seeds }: Measurement, safetyMs: number): SeedJob[] {
  return Array.from({ length: seeds }, (_, at) => ({ seed: from + at, profile, safetyMs }));
}

function report(profile: MeasuredProfile, outcomes: readonly Outcome[]): string {
  const simulatedSeconds = sum(outcomes, ({ result }) => result.simulatedMs) / 1_000;
  const rateOf = (of: 'submitted' | 'blocks' | 'events') =>
    Math.round(sum(outcomes, ({ result }) => result[of]) / simulatedSeconds);
  const load = `${rateOf('submitted')} submissions, ${rateOf('blocks')} blocks and ${rateOf('events')} events`;
  const middle = median(outcomes.map((each) => speedOf([each])));
  return `${profile}: ${speedOf(outcomes)} simulated seconds per CPU second (median seed ${middle}); in each ${load}`;
}

function median(values: readonly number[]): number {
  return values.toSorted((left, right) => left - right)[values.length >> 1] ?? 0;
}

function speedOf(outcomes: readonly Outcome[]): number {
  const simulatedMs = sum(outcomes, ({ result, runs }) => result.simulatedMs * runs);
  return Math.round(simulatedMs / sum(outcomes, ({ cpuMs }) => cpuMs));
}

function sum(outcomes: readonly Outcome[], of: (outcome: Outcome) => number): number {
  return outcomes.reduce((total, each) => total + of(each), 0);
}
