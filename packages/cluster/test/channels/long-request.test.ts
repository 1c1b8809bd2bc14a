/** The pings that accompany a long request, in virtual time. */
import type { Bus, RequestOutcome } from '@cairn/transport';
import { expect, onTestFinished, test, vi } from 'vitest';
import { untilSilent } from '../../src/channels/long-request.ts';
import type { Connection } from '../../src/connection.ts';

test('a distant orderer counts as alive until it stops responding', async () => {
  vi.useFakeTimers();
  onTestFinished(() => void vi.useRealTimers());
  let roundTripMs = 1_200;
  const request = (...[, , { timeoutMs }, done]: Parameters<Bus['request']>): void => {
    const outcome = { kind: roundTripMs < timeoutMs ? 'reply' : 'timeout' } as RequestOutcome;
    setTimeout(done, Math.min(roundTripMs, timeoutMs), outcome);
  };
  const connection = { bus: { request, flush: () => {} }, patient: { timeoutMs: 10_000 } };
  const onSilent = vi.fn();
  const { signal } = new AbortController();
  void untilSilent('id', connection as unknown as Connection, signal).then(onSilent);
  await vi.advanceTimersByTimeAsync(60_000);
  expect(onSilent).not.toHaveBeenCalled();
  roundTripMs = Number.POSITIVE_INFINITY;
  await vi.advanceTimersByTimeAsync(12_000);
  expect(onSilent).toHaveBeenCalled();
});
