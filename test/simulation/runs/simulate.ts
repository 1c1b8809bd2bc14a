/** Runs a seed of any profile, with either the real client library or the protocol's own clients. */
import { runClientMode } from '../application/client-mode.ts';
import { runHealthMode } from '../application/health-mode.ts';
import { runLivenessMode } from '../application/liveness-mode.ts';
import { runOverloadMode } from '../application/overload-mode.ts';
import { runRecoveryMode } from '../recovery/recovery-mode.ts';
import { type RunOptions, type RunResult, run } from './run.ts';

const modes = new Map([
  ['client', runClientMode],
  ['health', runHealthMode],
  ['liveness', runLivenessMode],
  ['overload', runOverloadMode],
  ['recovery', runRecoveryMode],
]);

/** The profiles that have their own script instead of a plan. */
export const applicationProfiles = [...modes.keys()];

export async function simulate(options: RunOptions): Promise<RunResult> {
  return (modes.get(options.profile ?? '') ?? run)(options);
}

/** Runs a seed twice, and fails if the two runs differ (I-22). */
export async function simulateTwice(options: RunOptions): Promise<RunResult> {
  const [first, second] = [await simulate(options), await simulate(options)];
  if (first.hash === second.hash || first.failure !== null) return first;
  const sentence = `two runs of this seed differ: ${first.hash} and ${second.hash}`;
  return { ...first, failure: { invariant: 'I-22', sentence, atMs: first.simulatedMs } };
}
