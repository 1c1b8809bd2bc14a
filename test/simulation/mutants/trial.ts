/**
 * One seed or one scenario, and what was found in it. Loaded once for each mutant, with that mutant in the code.
 */
import { run } from '../runs/run.ts';
import { scenarioNamed } from '../scenarios/all.ts';
import { play } from '../scenarios/run-scenario.ts';
import type { ClusterOptions } from '../world/cluster.ts';

export type Trial =
  | {
      readonly kind: 'seed';
      readonly seed: number;
      readonly profile: string;
      readonly safetyMs: number;
    }
  | { readonly kind: 'scenario'; readonly scenario: string; readonly seed: number };

/** Null: nothing was found. */
export interface Detection {
  readonly by: string;
  readonly sentence: string;
}

/** `todaysCode`: only orderers of the next release have the mutant. */
export function runTrial(
  order: Trial,
  todaysCode?: ClusterOptions['todaysCode'],
): Detection | null {
  const failure =
    order.kind === 'seed'
      ? run({ ...order, todaysCode }).failure
      : play(scenarioNamed(order.scenario), order.seed, todaysCode).failure;
  return failure && { by: failure.invariant, sentence: failure.sentence };
}
