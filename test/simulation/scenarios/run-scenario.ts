/**
 * Runs one scenario. The script is fixed, and the seed determines latencies and election timeouts.
 */
import type { Failure, RunOptions } from '../runs/run.ts';
import { Harness, ScenarioAborted } from './harness.ts';
import type { Scenario } from './scenario.ts';

export interface ScenarioResult {
  readonly failure: Failure | null;
  readonly harness: Harness;
}

export function play(
  scenario: Scenario,
  seed: number,
  { currentCode, onlyInvariant }: Pick<RunOptions, 'currentCode' | 'onlyInvariant'> = {},
): ScenarioResult {
  const harness = new Harness(seed, { ...scenario.options, currentCode }, onlyInvariant);
  let thrown: Failure | null = null;
  try {
    scenario.play(harness);
  } catch (error) {
    if (!(error instanceof ScenarioAborted)) thrown = crashOf(error, harness);
  }
  return { failure: harness.failure ?? thrown, harness };
}

function crashOf(error: unknown, { cluster }: Harness): Failure {
  const sentence = error instanceof Error ? (error.stack ?? error.message) : String(error);
  return { invariant: 'crash', sentence, atMs: cluster.world.nowMs };
}
