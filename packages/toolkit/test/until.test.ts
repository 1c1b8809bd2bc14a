import { expect, onTestFinished, test, vi } from 'vitest';
import { until } from '../src/until.ts';

test.each([
  ['continues while there is progress', [1, 2, 3, 4, 5, 6], 'done'],
  ['times out if the progress only fluctuates', [2, 1, 2, 1, 2, 1], null],
])('polling %s', async (_name, steps, expected) => {
  let polls = 0;
  const now = vi.spyOn(performance, 'now').mockImplementation(() => 600 * polls);
  onTestFinished(() => now.mockRestore());
  const look = async () => (++polls === steps.length ? 'done' : null);
  expect(await until(1_000, look, { everyMs: 0, progress: () => steps[polls - 1]! })).toBe(
    expected,
  );
});
