import { setTimeout as sleep } from 'node:timers/promises';
import { expect, test } from 'vitest';
import { realClock } from '../src/clock.ts';

test('a timer longer than Node.js allows does not fire immediately', async () => {
  let hasFired = false;
  const timer = realClock.after(Number.MAX_SAFE_INTEGER, () => {
    hasFired = true;
  });
  await sleep(20);
  timer.cancel();
  expect(hasFired).toBe(false);
});
