/** Runs `promtool`, which comes with Prometheus. Without it, its tests are skipped and reported. */
import { spawnSync } from 'node:child_process';
import { hasProgram } from '../support/programs.ts';

export const hasPromtool = hasProgram('Prometheus');

/** Returns promtool's output, and whether it succeeded. */
export function promtool(words: readonly string[], directory: string) {
  const { status, stdout, stderr } = spawnSync('promtool', words, {
    cwd: directory,
    timeout: 600_000,
  });
  return { isContent: status === 0, text: `${stdout}${stderr}` };
}
