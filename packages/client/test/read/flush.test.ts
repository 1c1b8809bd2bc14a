import type { Bus } from '@cairn/transport';
import { expect, test } from 'vitest';
import { flushSoon } from '../../src/request/retry.ts';

test('requests in the same tick are flushed once, and later ones are flushed again', async () => {
  let flushed = 0;
  const bus = { flush: () => void flushed++ } as Bus;
  for (let i = 0; i < 5; i++) flushSoon(bus);
  expect(flushed).toBe(0);
  await Promise.resolve();
  expect(flushed).toBe(1);
  flushSoon(bus);
  await Promise.resolve();
  expect(flushed).toBe(2);
});
