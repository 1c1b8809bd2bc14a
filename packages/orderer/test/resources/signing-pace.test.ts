/** Tests how the signing window follows the number of busy channels. */
import { expect, test } from 'vitest';
import { createSigningPaces, type SigningPace } from '../../src/resources/signing-pace.ts';

/** Signs once per window in each channel, and returns the signatures of the last ten seconds. */
function signUntil(pace: SigningPace, channels: number, fromMs: number, toMs: number): number {
  let count = 0;
  for (let nowMs = fromMs; nowMs < toMs; nowMs += 50) {
    for (let channel = 0; channel < channels && pace.startsWindow(nowMs, nowMs - 50); channel++) {
      pace.signed(nowMs);
      if (nowMs >= toMs - 10_000) count += 1;
    }
  }
  return count;
}

test.each([
  ['routine', 100],
  ['expedited', 400],
] as const)('32 busy channels keep the %s pace within %i signatures per second', (name, budget) => {
  const perSecond = signUntil(createSigningPaces()[name], 32, 0, 20_000) / 10;
  expect(perSecond).toBeLessThanOrEqual(budget);
  expect(perSecond).toBeGreaterThan(budget / 4);
});

test('the window shrinks again when only one channel stays busy', () => {
  const { routine } = createSigningPaces();
  signUntil(routine, 32, 0, 10_000);
  expect(routine.windowMs).toBeGreaterThanOrEqual(400);
  signUntil(routine, 1, 10_000, 20_000);
  expect(routine.windowMs).toBe(50);
});

test('a burst of signatures is forgotten after a pause', () => {
  const { routine } = createSigningPaces();
  for (let channel = 0; channel < 1_050; channel++) routine.signed(0);
  expect(routine.windowMs).toBe(3_200);
  routine.signed(10_000);
  expect(routine.windowMs).toBe(50);
});
