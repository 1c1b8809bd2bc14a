/** Runs steps that build on each other, such as those of a guide, as a single test. */
import { test } from 'vitest';

/** Only a bound against hangs. It applies to each step, because a long story is not a hung one. */
const STEP_TIMEOUT_MS = 600_000;

export interface Step {
  readonly name: string;
  readonly run: () => unknown;
}

/** Runs the steps in order. The first failure ends the run, and its error names the step. */
export async function runSteps(
  steps: readonly Step[],
  stepTimeoutMs: number,
  reportProgress: (message: string) => unknown,
): Promise<void> {
  for (const { name, run } of steps) {
    const { promise: expiry, reject } = Promise.withResolvers<never>();
    const timer = setTimeout(reject, stepTimeoutMs, new Error('The step timed out.'));
    try {
      await Promise.race([run(), expiry]);
    } catch (error) {
      if (error instanceof Error) error.message = `In the step "${name}": ${error.message}`;
      throw error;
    } finally {
      clearTimeout(timer);
    }
    await reportProgress(`Passed the step "${name}"`);
  }
}

/** Declares a test, and returns the function that adds a step to it. */
export function story(name: string, { skip = false } = {}) {
  const steps: Step[] = [];
  // A timeout of 0 disables the test's own limit. The annotations tell the supervisor that the file
  // is not stuck.
  test(name, { skip, timeout: 0 }, ({ annotate }) => runSteps(steps, STEP_TIMEOUT_MS, annotate));
  return (name: string, run: () => unknown): void => void steps.push({ name, run });
}
