/** The pacer limits background work by time, and by a count where the clock stands still. */
import { expect, test, vi } from 'vitest';
import { SLICE_MS, SLICE_STEPS_MAX } from '../../src/resources/pacer.ts';
import { sleep, type Task } from '../../src/resources/task.ts';
import { PacedClock, runUnguarded } from '../support/paced-clock.ts';

function* repeat(step: () => void): Task {
  for (;;) {
    step();
    yield;
  }
}

test('tasks share half of the time equally, in short slices', () => {
  const clock = new PacedClock();
  const spentMs = [0, 0, 0, 0, 0];
  for (const at of spentMs.keys()) {
    const step = (): void => {
      clock.nowMs += 1;
      spentMs[at]! += 1;
    };
    clock.pacer.run(repeat(step), runUnguarded);
  }
  clock.runFor(999);
  expect(Math.max(...clock.turnsMs)).toBe(SLICE_MS);
  expect(spentMs).toEqual([100, 100, 100, 100, 100]);
});

test.each([
  ['never waits', undefined],
  ['is always resumed immediately', (resume: () => void) => resume()],
])('a slice ends although the clock stands still, for a task that %s', (_, wait) => {
  const clock = new PacedClock();
  let steps = 0;
  function* spin(): Task {
    for (steps = 1; ; steps += 1) yield wait;
  }
  clock.pacer.run(spin(), runUnguarded);
  expect(steps).toBe(0);
  clock.runFor(0);
  expect(steps).toBe(SLICE_STEPS_MAX);
  clock.runFor(1);
  expect(steps).toBe(2 * SLICE_STEPS_MAX);
});

test('a task is abandoned once its channel fails, and the other tasks continue', () => {
  const clock = new PacedClock();
  const [resumed, ended] = [vi.fn(), vi.fn()];
  function* wait(name: string): Task {
    yield sleep(clock, 50);
    resumed(name);
  }
  clock.pacer.run(wait('closed'), (work) => clock.nowMs < 50 && runUnguarded(work), ended);
  clock.pacer.run(wait('open'), runUnguarded, ended);
  clock.runFor(100);
  expect(resumed.mock.calls).toEqual([['open']]);
  expect(ended.mock.calls).toEqual([[false], [true]]);
});

test('work continues soon after the process was suspended during a slice, until the pacer is closed', () => {
  const clock = new PacedClock();
  const step = vi.fn(() => (clock.nowMs += 3_600_000));
  clock.pacer.run(repeat(step), runUnguarded);
  clock.runFor(0);
  clock.runFor(1_000);
  expect(step).toHaveBeenCalledTimes(2);
  clock.pacer.close();
  clock.runFor(1_000);
  expect(step).toHaveBeenCalledTimes(2);
});
