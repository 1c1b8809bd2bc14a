import { expect, test } from 'vitest';
import { runLivenessMode } from './liveness-mode.ts';

test.each([
  ['a stream leaves a follower that its leader cannot hear', 1_026_000_056],
  [
    'an update of many keys widens the read window, although members differ in latency',
    1_029_000_665,
  ],
  ['a light client waits for a checkpoint that only a cut-off member has', 1_132_000_125],
])('%s', async (_, seed) => {
  const { failure } = await runLivenessMode({ seed, profile: 'liveness', safetyMs: 10_000 });
  expect(failure).toBeNull();
});
