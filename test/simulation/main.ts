/**
 * `npm run sim`: runs many seeds on all cores, or prints the trace of one seed or plan.
 *
 * Exits with 0 if all seeds pass, 1 if a seed fails, and 2 for invalid flags.
 */
import { stderr, stdout } from 'node:process';
import { profileOf } from './faults/profile.ts';
import { runMinimise } from './minimise/run-minimise.ts';
import { importWithMutant, loadedMutant } from './mutants/register.ts';
import { runMutants } from './mutants/run-mutants.ts';
import { runBench } from './runs/bench.ts';
import { runCampaign } from './runs/campaign.ts';
import { readOptions, type SimulationOptions, UsageError, usage } from './runs/options.ts';
import { readPlan } from './runs/plan-file.ts';
import type { RunOptions, RunResult } from './runs/run.ts';
import { reportManyChannels } from './runs/run-many-channels.ts';
import { applicationProfiles, simulate } from './runs/simulate.ts';
import { describeFailure } from './runs/summary.ts';
import { Diagram, isShownInDiagram } from './trace/diagram.ts';

const ORDERERS_MAX = 5;

const say = (line: string): void => {
  stdout.write(`${line}\n`);
};

async function main(words: readonly string[]): Promise<number> {
  if (words.includes('--mutants') && !words.includes('--help')) return runMutants(words);
  const options = readOptions(words);
  if (options === null) {
    say(usage);
    return 0;
  }
  const { seed, profile, safetyMs, planFile, mutant } = options;
  if (mutant !== null && loadedMutant() === null) {
    // Run this command again in the same process, with the mutant loaded.
    await importWithMutant(new URL(import.meta.url), mutant);
    return 0;
  }
  if (planFile !== null) {
    const plan = readPlan(planFile);
    return replay({ ...plan, plan }, options);
  }
  if (options.bench) return runBench(safetyMs, say);
  if (options.channels !== null) {
    return reportManyChannels(options.channels, safetyMs, seed ?? 1, say);
  }
  if (options.minimise !== null) return runMinimise(options.minimise, options, say);
  if (seed !== null) return replay({ seed, profile, safetyMs }, options);
  return runCampaign(options, say);
}

async function replay(wanted: RunOptions, { json, verbose }: SimulationOptions): Promise<number> {
  if (json) {
    const result = await simulate(wanted);
    say(JSON.stringify(result));
    return exitCodeOf(result);
  }
  const nodes = Array.from({ length: countColumns(wanted) }, (_, at) => `orderer${at + 1}`);
  const picture = new Diagram(nodes, say);
  const listener: RunOptions['listener'] = (event) => {
    if (verbose || isShownInDiagram(event)) picture.add(event);
  };
  const result = await simulate({ ...wanted, listener });
  say(
    result.failure === null ? `seed ${result.seed} keeps every promise` : describeFailure(result),
  );
  return exitCodeOf(result);
}

function countColumns({ profile = 'swarm', seed, plan }: RunOptions): number {
  // A recovery run has a spare orderer.
  if (profile === 'recovery') return ORDERERS_MAX + 1;
  if (applicationProfiles.includes(profile)) return ORDERERS_MAX;
  return plan?.change?.orderers ?? profileOf(profile, seed).orderers;
}

const exitCodeOf = ({ failure }: RunResult): number => (failure === null ? 0 : 1);

// The reader has closed the pipe.
stdout.on('error', () => process.exit(1));

main(process.argv.slice(2)).then(
  (exitCode) => {
    process.exitCode ||= exitCode;
  },
  (error: unknown) => {
    stderr.write(`${error instanceof UsageError ? error.message : String(error)}\n`);
    process.exitCode = error instanceof UsageError ? 2 : 1;
  },
);
