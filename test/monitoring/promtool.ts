/** Runs `promtool`, which comes with Prometheus. Without it, its tests are skipped and reported. */
import { spawnSync } from 'node:child_process';
import { hasProgram } from '../support/programs.ts';

export const hasPromtool = hasProgram('Prometheus');

/**
 * Only a bound against hangs. Use it as the timeout of a test that evaluates rules, because vitest
 * cannot interrupt promtool, and a shorter timeout would only fail a test that has already finished.
 */
export const PROMTOOL_TIMEOUT_MS = 600_000;

/** Returns promtool's output, and whether it succeeded. */
export function promtool(words: readonly string[], directory: string) {
  const { status, stdout, stderr } = spawnSync('promtool', words, {
    cwd: directory,
    timeout: PROMTOOL_TIMEOUT_MS,
  });
  return { isContent: status === 0, text: `${stdout}${stderr}` };
}
