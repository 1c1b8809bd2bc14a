import type { ChannelClient, Configuration } from '@cairn/client';
import { expect, test, vi } from 'vitest';
import { waitForMembership } from '../../src/channels/change.ts';

test('a slow membership change prints a hint to run cairn status for details', async () => {
  const looks = [[1], [1], [1], []];
  const configuration = async () =>
    ({
      block: 7,
      config: { members: [], nodes: [], outgoing: looks.shift() },
    }) as unknown as Configuration;
  const channel = { name: 'audit', configuration } as unknown as ChannelClient;
  const notes: string[] = [];
  const keep = (message: string): void => void notes.push(message);
  let nowMs = 0;
  const clock = vi.spyOn(performance, 'now').mockImplementation(() => (nowMs += 15_000));
  const { signal } = new AbortController();
  await waitForMembership(channel, { signal, onProgress: keep, onWarning: keep }, 7);
  clock.mockRestore();
  expect(notes).toEqual([
    'audit: this is taking longer than usual; run "cairn status -c audit" for details',
  ]);
});
