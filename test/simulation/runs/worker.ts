/** A worker process that receives seeds and returns their results. It exits with its parent. */
import type { RunResult } from './run.ts';
import { simulate, simulateTwice } from './simulate.ts';

/** One seed in a hundred runs twice, and both runs must have the same hash (I-22). */
const TWICE_EVERY = 100;

export interface SeedJob {
  readonly seed: number;
  readonly profile: string;
  readonly safetyMs: number;
}

export interface Outcome {
  readonly result: RunResult;
  /** The CPU time for this seed, including any second run. */
  readonly cpuMs: number;
  readonly runs: number;
}

export async function runJob(job: SeedJob): Promise<Outcome> {
  const before = process.cpuUsage();
  const isTwice = job.seed % TWICE_EVERY === 0;
  const result = await (isTwice ? simulateTwice(job) : simulate(job));
  const { user, system } = process.cpuUsage(before);
  return { result, cpuMs: (user + system) / 1_000, runs: isTwice ? 2 : 1 };
}

if (process.send !== undefined && process.argv[2] === 'worker') {
  process.on('disconnect', () => process.exit(0));
  // The parent handles these signals, and lets the worker finish its seed.
  process.on('SIGINT', () => {}).on('SIGTERM', () => {});
  process.on('message', async (job) => {
    process.send!(await runJob(job as SeedJob));
  });
}
