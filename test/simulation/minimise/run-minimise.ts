/** `npm run sim -- --minimise S`: shrinks a failing seed's plan and saves the result. */
import { mkdirSync } from 'node:fs';
import { basename, join } from 'node:path';
import { stderr } from 'node:process';
import { describeAction, type Plan } from '../faults/plan.ts';
import { planOf } from '../faults/planner.ts';
import { profileOf } from '../faults/profile.ts';
import type { SimulationOptions } from '../runs/options.ts';
import { plansDirectory, type SavedPlan, writePlan } from '../runs/plan-file.ts';
import { run } from '../runs/run.ts';
import { type Minimised, type MinimiseOptions, minimise } from './minimise.ts';
import { wholePlan } from './shrink-steps.ts';

export function runMinimise(
  seed: number,
  options: SimulationOptions,
  say: (line: string) => void,
): number {
  const { profile: name, safetyMs, budgetMs } = options;
  const profile = profileOf(name, seed);
  const plan = wholePlan(planOf(profile, seed, safetyMs), profile);
  const before = process.cpuUsage();
  const spentMs = () => {
    const { user, system } = process.cpuUsage(before);
    return (user + system) / 1_000;
  };
  const minimised = minimise(
    plan,
    minimiseOptions(() => spentMs() > budgetMs),
  );
  if (minimised === null) {
    say(`seed ${seed} does not fail: there is nothing to minimize`);
    return 1;
  }
  const file = savePlan(minimised, options, seed);
  for (const [timeMs, action] of minimised.plan.actions) {
    say(`  ${String(timeMs).padStart(6)} ms  ${describeAction(action)}`);
  }
  say(summaryOf(plan, minimised, spentMs()));
  say(`reproduce with: npm run sim -- ${mutantFlag(options)}--plan ${file}`);
  return 0;
}

const mutantFlag = ({ mutant }: SimulationOptions): string =>
  mutant === null ? '' : `--mutant '${mutant}' `;

function minimiseOptions(isTimeUp: () => boolean): MinimiseOptions {
  return {
    run: (plan) => run({ ...plan, plan, recordsMessageFaults: true }),
    isTimeUp,
    progress: (line) => stderr.write(`${line}\n`),
  };
}

function summaryOf(before: Plan, { plan, failure, runs }: Minimised, spentMs: number): string {
  const { actions, change, messageFaults = [], safetyMs } = plan;
  const size = `${before.actions.length} actions are ${actions.length}, ${messageFaults.length} messages`;
  const length = `${before.safetyMs} ms are ${safetyMs}, ${change?.orderers} orderers`;
  const effort = `${runs} runs, ${Math.round(spentMs / 1_000)} s of CPU`;
  return `${failure.invariant}: ${size}; ${length}; ${effort}`;
}

/** Saves the plan to `--out`, or else to the directory of regression plans. */
function savePlan({ plan, failure }: Minimised, options: SimulationOptions, seed: number): string {
  const { mutant, profile, out } = options;
  const words = [failure.invariant, mutant ?? profile, seed].join(' ').toLowerCase();
  const name = words.replaceAll(/[^a-z0-9]+/g, '-');
  const file = out ?? join(plansDirectory, `${name}.json`);
  mkdirSync(plansDirectory, { recursive: true });
  const { invariant, sentence } = failure;
  const kept: SavedPlan = {
    name: basename(file, '.json'),
    showed: { invariant, sentence, mutant },
    plan,
  };
  writePlan(file, kept);
  return file;
}
