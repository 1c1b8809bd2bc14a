/** Runs one seed or scenario. This module is loaded once per mutant, with that mutant applied. */
import type { RunOptions } from '../runs/run.ts';
import { simulate, simulateTwice } from '../runs/simulate.ts';
import { scenarioNamed } from '../scenarios/all.ts';
import { play } from '../scenarios/run-scenario.ts';
import type { ClusterOptions } from '../world/cluster.ts';

export type Trial = Pick<RunOptions, 'onlyInvariant'> &
  (
    | {
        readonly kind: 'seed';
        readonly seed: number;
        readonly profile: string;
        readonly safetyMs: number;
      }
    | { readonly kind: 'scenario'; readonly scenario: string; readonly seed: number }
  );

/** The check that failed in a trial, and its message. */
export interface Detection {
  readonly by: string;
  readonly sentence: string;
}

/** Returns null if the trial passes. With `currentCode`, only the next release has the mutant. */
export async function runTrial(
  trial: Trial,
  currentCode?: ClusterOptions['currentCode'],
): Promise<Detection | null> {
  const { onlyInvariant } = trial;
  const runSeed = onlyInvariant === 'I-22' ? simulateTwice : simulate;
  const failure =
    trial.kind === 'seed'
      ? (await runSeed({ ...trial, currentCode })).failure
      : play(scenarioNamed(trial.scenario), trial.seed, { currentCode, onlyInvariant }).failure;
  return failure && { by: failure.invariant, sentence: failure.sentence };
}
