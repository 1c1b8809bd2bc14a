/**
 * Plays one scenario with one seed: the script is fixed, latencies and election time-outs are not.
 */
import type { Failure } from '../runs/run.ts';
import type { ClusterOptions } from '../world/cluster.ts';
import { Harness, ScenarioAborted } from './harness.ts';
import type { Scenario } from './scenario.ts';

export interface ScenarioResult {
  readonly failure: Failure | null;
  readonly stage: Harness;
}

export function play(
  scenario: Scenario,
  seed: number,
  todaysCode?: ClusterOptions['todaysCode'],
): ScenarioResult {
  const stage = new Harness(seed, { ...scenario.options, todaysCode });
  let thrown: Failure | null = null;
  try {
    scenario.play(stage);
  } catch (error) {
    if (!(error instanceof ScenarioAborted)) thrown = crashOf(error, stage);
  }
  return { failure: stage.failure ?? thrown, stage };
}

function crashOf(error: unknown, { cluster }: Harness): Failure {
  const sentence = error instanceof Error ? (error.stack ?? error.message) : String(error);
  return { invariant: 'crash', sentence, atMs: cluster.world.nowMs };
}
