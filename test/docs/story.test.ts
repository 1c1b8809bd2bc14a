import { afterEach, beforeEach, expect, test, vi } from 'vitest';
import { runSteps, type Step } from './story.ts';

const STEP_TIMEOUT_MS = 1_000;

beforeEach(() => void vi.useFakeTimers());
afterEach(() => void vi.useRealTimers());

const stepTaking = (name: string, durationMs: number): Step => ({
  name,
  run: () => new Promise((resolve) => setTimeout(resolve, durationMs)),
});

/** Runs the steps in virtual time, and returns the progress messages followed by any error. */
async function transcriptOf(...steps: Step[]): Promise<string[]> {
  const lines: string[] = [];
  const record = (line: string) => lines.push(line);
  const ended = runSteps(steps, STEP_TIMEOUT_MS, record).catch(({ message }: Error) =>
    record(message),
  );
  await vi.runAllTimersAsync();
  await ended;
  return lines;
}

test('slow steps pass, even if their total exceeds the timeout', async () => {
  const slowMs = STEP_TIMEOUT_MS - 1;
  expect(await transcriptOf(stepTaking('first', slowMs), stepTaking('second', slowMs))).toEqual([
    'Passed the step "first"',
    'Passed the step "second"',
  ]);
});

test('a step that hangs ends the story, and is named in the error', async () => {
  const hung = { name: 'second', run: () => new Promise(() => {}) };
  expect(await transcriptOf(stepTaking('first', 1), hung, stepTaking('third', 1))).toEqual([
    'Passed the step "first"',
    'In the step "second": The step timed out.',
  ]);
});

test('a step that throws ends the story, and is named in the error', async () => {
  const failing = { name: 'first', run: () => expect.unreachable('No leader') };
  expect(await transcriptOf(failing, stepTaking('second', 1))).toEqual([
    expect.stringMatching(/^In the step "first": .*No leader/),
  ]);
});
