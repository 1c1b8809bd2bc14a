/** Runs steps that build on each other, such as those of a guide, as a single test. */
import { test } from 'vitest';

/** Only a bound against hangs. */
const STORY_TIMEOUT_MS = 600_000;

/**
 * Declares a test, and returns the function that adds a step to it. The first step that fails ends
 * the test, and the error starts with the step's name.
 */
export function story(name: string, { skip = false } = {}) {
  const steps: { readonly name: string; readonly run: () => unknown }[] = [];
  test(name, { skip, timeout: STORY_TIMEOUT_MS }, async () => {
    for (const step of steps) {
      try {
        await step.run();
      } catch (error) {
        if (error instanceof Error) error.message = `In the step "${step.name}": ${error.message}`;
        throw error;
      }
    }
  });
  return (name: string, run: () => unknown): void => void steps.push({ name, run });
}
