import { expect, onTestFinished, test, vi } from 'vitest';
import type { ChannelStatus } from '../../src/model/api.ts';
import { StatusPoller } from '../../src/model/status-poller.ts';

test('a status is withdrawn when a poll fails or hangs', async () => {
  vi.useFakeTimers();
  onTestFinished(() => void vi.useRealTimers());
  const status = { verdict: 'healthy' } as ChannelStatus;
  const load = vi
    .fn(() => new Promise<ChannelStatus>(() => {}))
    .mockResolvedValueOnce(status)
    .mockRejectedValueOnce(new Error('No connection.'))
    .mockResolvedValueOnce(status);
  const poller = new StatusPoller(load);
  onTestFinished(poller.start());
  const shown = [];
  for (const durationMs of [500, 1_000, 1_000, 10_000]) {
    await vi.advanceTimersByTimeAsync(durationMs);
    shown.push(poller.current ?? poller.failure);
  }
  expect(shown).toEqual([status, 'No connection.', status, null]);
});
